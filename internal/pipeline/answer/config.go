package answer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline/service"
)

// Provider is a kind of service. All speak the protocol of OpenAI's chat completions.
type Provider string

// The providers.
const (
	OpenAI Provider = "openai" // and everything that is compatible with it
	Ollama Provider = "ollama"
)

// Providers are all kinds, as people name them.
func Providers() []Provider { return []Provider{OpenAI, Ollama} }

var addresses = map[Provider]string{
	OpenAI: "https://api.openai.com/v1",
	Ollama: "http://localhost:11434/v1",
}

// Defaults of [Config].
const (
	DefaultTimeout   = 5 * time.Minute
	DefaultSilence   = time.Minute
	DefaultMaxTokens = 2048
	DefaultMaxPrompt = 24 << 10
)

const (
	mostTokens  = 1 << 17
	leastPrompt = 2 << 10
	mostPrompt  = 4 << 20
)

// Operation is what breakers call the model's use.
const Operation = "answers"

// Config describes a language model.
type Config struct {
	Provider  Provider
	BaseURL   string // up to and without "/chat/completions"; "": where the provider is by default
	Model     string // its name there
	APIKey    service.Secret
	Timeout   time.Duration // longest time for an answer
	Silence   time.Duration // longest pause of the model, also before its first word
	MaxTokens int           // longest answer
	MaxPrompt int           // most bytes of passages and conversation that it reads
	Breakers  *breaker.Set  // nil: it is always asked
}

// complete checks c, fills its defaults, and returns the addresses of requests and of the list
// of models.
func (c Config) complete() (full Config, endpoint, models string, err error) {
	if !slices.Contains(Providers(), c.Provider) {
		return c, "", "", fmt.Errorf("unknown provider %q", c.Provider)
	}
	c.BaseURL = cmp.Or(c.BaseURL, addresses[c.Provider])
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Silence = cmp.Or(c.Silence, DefaultSilence)
	c.MaxTokens = cmp.Or(c.MaxTokens, DefaultMaxTokens)
	c.MaxPrompt = cmp.Or(c.MaxPrompt, DefaultMaxPrompt)
	u, err := service.Address(c.BaseURL)
	switch {
	case err != nil:
		return c, "", "", err
	case u.RawQuery != "":
		return c, "", "", errors.New("the URL must not have query parameters")
	case c.Model == "":
		return c, "", "", errors.New("model is required")
	case c.Timeout < 0 || c.Silence < 0:
		return c, "", "", errors.New("timeouts must not be negative")
	case c.MaxTokens < 1 || c.MaxTokens > mostTokens:
		return c, "", "", fmt.Errorf("the answer limit is %d tokens; it must be between 1 and %d", c.MaxTokens, mostTokens)
	case c.MaxPrompt < leastPrompt || c.MaxPrompt > mostPrompt:
		return c, "", "", fmt.Errorf("the prompt limit is %d bytes; it must be between %d and %d", c.MaxPrompt, leastPrompt, mostPrompt)
	}
	base := strings.TrimSuffix(strings.TrimSuffix(u.String(), "/"), "/chat/completions")
	return c, base + "/chat/completions", base + "/models", nil
}

// Check tells what is wrong with c.
func (c Config) Check() error {
	_, _, _, err := c.complete()
	return err
}
