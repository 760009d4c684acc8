package llm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline/service"
)

// Provider is a type of LLM service. It decides which APIs are tried.
type Provider string

// The providers.
const (
	OpenAI    Provider = "openai"    // and any compatible service
	Anthropic Provider = "anthropic" // the Messages API, which Amazon Bedrock serves too
	Ollama    Provider = "ollama"
)

// Providers lists the providers by their configuration names.
func Providers() []Provider { return []Provider{OpenAI, Anthropic, Ollama} }

var defaultURLs = map[Provider]string{
	OpenAI:    "https://api.openai.com/v1",
	Anthropic: "https://api.anthropic.com/v1",
	Ollama:    "http://localhost:11434/v1",
}

// Defaults of [Config].
const (
	// DefaultMaxTokens is for a model that does not think. Nearly all models accept it, and it soon stops one that loops.
	DefaultMaxTokens = 2048

	DefaultResearchSteps  = 12
	DefaultResearchTokens = 100_000
)

// DefaultMaxPrompt returns the default prompt limit of a provider, in bytes. Ollama often runs on a CPU,
// which needs minutes even for this.
func DefaultMaxPrompt(p Provider) int {
	if p == Ollama {
		return 8 << 10
	}
	return 24 << 10
}

const (
	maxTokensLimit = 1 << 17
	maxPromptLimit = 4 << 20
	maxImagesLimit = 10
	maxStepsLimit  = 100
	maxTemperature = 2
)

// MinPromptBytes is the lowest [Config.MaxPrompt].
const MinPromptBytes = 2 << 10

// reasoningEfforts are the values that OpenAI's API defines. Each model takes some of them.
var reasoningEfforts = []string{"none", "minimal", "low", "medium", "high", "xhigh", "max"}

// Operation is the circuit breaker's name for LLM calls.
const Operation = "answers"

// Config describes a language model.
type Config struct {
	Provider    Provider
	BaseURL     string // without "/chat/completions"; "" uses the provider's default
	Model       string // the provider's model name
	APIKey      service.Key
	Timeout     time.Duration // total time limit of an answer
	IdleTimeout time.Duration // idle timeout, including the time to the first token
	MaxTokens   int           // output tokens of a call; the default grows for a model that thinks
	MaxPrompt   int           // maximum bytes of passages, history, style and question
	MaxImages   int           // figures that the model gets as images with a question
	Breakers    *breaker.Set  // nil disables the circuit breaker
	Log         *slog.Logger  // receives retries and fallbacks; may be nil

	// FirstRetryDelay doubles with each retry. Only tests set it.
	FirstRetryDelay time.Duration

	// OnCall receives the tokens of each call that the service accepts, whatever its purpose. It may be nil.
	OnCall func(ctx context.Context, began time.Time, used Usage)

	// TenantTransport is set if a tenant chose the model. It guards the address.
	TenantTransport http.RoundTripper

	Temperature     *float64 // nil chooses one that suits the model
	ReasoningEffort string   // "" leaves it to the model

	RulesOnly      bool          // the model does not rewrite questions
	RewriteTimeout time.Duration // time limit of a rewrite

	// Limits of research. Writing the answer comes on top.
	ResearchSteps   int // tool calls, including the first search
	ResearchTokens  int
	ResearchTimeout time.Duration

	isLocal      bool
	retryTime    time.Duration // within which a call is retried
	mayRaiseRoom bool          // MaxTokens is the default
}

// complete validates c, applies defaults, and removes a trailing slash or endpoint from its URL.
func (c Config) complete() (Config, error) {
	if !slices.Contains(Providers(), c.Provider) {
		return c, fmt.Errorf("unknown provider %q; use %s, %s or %s", c.Provider, OpenAI, Anthropic, Ollama)
	}
	c.BaseURL = cmp.Or(c.BaseURL, defaultURLs[c.Provider])
	c.ResearchSteps = cmp.Or(c.ResearchSteps, DefaultResearchSteps)
	c.ResearchTokens = cmp.Or(c.ResearchTokens, DefaultResearchTokens)
	c.mayRaiseRoom = c.MaxTokens == 0
	c.MaxTokens = cmp.Or(c.MaxTokens, DefaultMaxTokens)
	c.MaxPrompt = cmp.Or(c.MaxPrompt, DefaultMaxPrompt(c.Provider))
	c.FirstRetryDelay = cmp.Or(c.FirstRetryDelay, firstRetryDelay)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))

	u, err := service.Address(c.BaseURL)
	if err == nil {
		err = useAzureV1(u, c.Model)
	}
	switch {
	case err != nil:
		return c, err
	case u.RawQuery != "" || u.Fragment != "":
		return c, errors.New("the URL must not have query parameters or a fragment")
	case c.Model == "":
		return c, errors.New("model is required")
	case c.Timeout < 0 || c.IdleTimeout < 0 || c.RewriteTimeout < 0 || c.ResearchTimeout < 0:
		return c, errors.New("timeouts must not be negative")
	case c.ResearchSteps < 1 || c.ResearchSteps > maxStepsLimit || c.ResearchTokens < 1:
		return c, fmt.Errorf("research needs 1 to %d steps, and a positive number of tokens", maxStepsLimit)
	case c.MaxTokens < 1 || c.MaxTokens > maxTokensLimit:
		return c, fmt.Errorf("the answer limit is %d tokens; it must be between 1 and %d",
			c.MaxTokens, maxTokensLimit)
	case c.MaxPrompt < MinPromptBytes || c.MaxPrompt > maxPromptLimit:
		return c, fmt.Errorf("the prompt limit is %d bytes; it must be between %d and %d",
			c.MaxPrompt, MinPromptBytes, maxPromptLimit)
	case c.MaxImages < 0 || c.MaxImages > maxImagesLimit:
		return c, fmt.Errorf("the image limit is %d; it must be between 0 and %d", c.MaxImages, maxImagesLimit)
	case c.Temperature != nil && !isValidTemperature(*c.Temperature):
		return c, fmt.Errorf("the temperature is %v; it must be between 0 and %d", *c.Temperature, maxTemperature)
	case c.ReasoningEffort != "" && !slices.Contains(reasoningEfforts, c.ReasoningEffort):
		return c, fmt.Errorf("the reasoning effort %q is not one of %s",
			c.ReasoningEffort, strings.Join(reasoningEfforts, ", "))
	}

	c.BaseURL = strings.TrimSuffix(strings.TrimSuffix(u.String(), "/"), "/chat/completions")
	if c.Provider == Anthropic {
		c.BaseURL = messagesBaseURL(c.BaseURL)
	}

	// Ollama is often set up as an OpenAI-compatible service, where it would cut a full prompt without notice.
	if c.Provider == OpenAI && u.Port() == ollamaPort && strings.Trim(u.Path, "/") == "v1" {
		c.Provider = Ollama
	}

	// Ollama prints its address without the path of its OpenAI-compatible API, and people copy it from there.
	if c.Provider == Ollama && u.Port() == ollamaPort && strings.Trim(u.Path, "/") == "" {
		c.BaseURL += "/v1"
	}

	c.isLocal = c.runsLocally(u.Hostname())
	c.defaultTimeouts()
	return c, nil
}

// ollamaPort is Ollama's default port. Another port may be a proxy's, which can serve the API at any path.
const ollamaPort = "11434"

func isValidTemperature(t float64) bool { return t >= 0 && t <= maxTemperature }

// Check validates c.
func (c Config) Check() error {
	_, err := c.complete()
	return err
}

// URL validates c, and returns the base URL that it results in.
func (c Config) URL() (string, error) {
	c, err := c.complete()
	return c.BaseURL, err
}

// settingsPrefix returns what precedes the names of the model's settings in errors.
func (c Config) settingsPrefix() string {
	if c.TenantTransport != nil {
		return "llm"
	}
	return "answers"
}
