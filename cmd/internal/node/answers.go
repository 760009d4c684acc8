package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/answerer"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/service/answers"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline/fetch"
)

// AnswersConfig configures the LLM that writes answers.
type AnswersConfig struct {
	// Provider: openai (and what is compatible with it), anthropic or ollama. Default: none.
	Provider string `yaml:"provider"`
	// URL of the service, up to and without /chat/completions. Default: the provider's usual one.
	URL string `yaml:"url"`
	// Model is required.
	Model string `yaml:"model"`
	// APIKeyFile holds the key; else the environment variable GRANARY_ANSWERS_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// Timeout bounds a whole answer, and IdleTimeout a pause in the stream, including the wait for the first
	// token. Defaults 5m and 1m, for a local model 1h and 30m.
	Timeout     time.Duration `yaml:"timeout"`
	IdleTimeout time.Duration `yaml:"idle_timeout"`
	// MaxTokens limits the output of each call. Default 2048, for a model that thinks 16384.
	MaxTokens int `yaml:"max_tokens"`
	// Temperature is from 0 to 2. Default: 0.2, or the model's own where it needs that.
	Temperature *float64 `yaml:"temperature"`
	// ReasoningEffort is none, minimal, low, medium, high, xhigh or max. Default: the model's own.
	ReasoningEffort string `yaml:"reasoning_effort"`
	// MaxPromptBytes limits the passages and history in a prompt. Default 24 KiB, for Ollama 8 KiB.
	MaxPromptBytes int `yaml:"max_prompt_bytes"`
	// MaxImages is how many figures the model gets as images with a question, up to 10. Default 0, which suits a
	// model without vision.
	MaxImages int `yaml:"max_images"`
	// Rewrite says what turns follow-ups into standalone queries: model (the default) or rules.
	Rewrite string `yaml:"rewrite"`
	// RewriteTimeout is how long the model may take for that before the rules take over. Default 20s, for a local
	// model 3m.
	RewriteTimeout time.Duration `yaml:"rewrite_timeout"`
	// The limits of research mode for one question. Defaults 12, 100,000 and 2m, for a local model 30m.
	ResearchSteps   int           `yaml:"research_steps"`
	ResearchTokens  int           `yaml:"research_tokens"`
	ResearchTimeout time.Duration `yaml:"research_timeout"`
	// Concurrency limits the answers in flight on this node, and PerTenant those of one tenant. Defaults 16
	// and 4.
	Concurrency int `yaml:"concurrency"`
	PerTenant   int `yaml:"per_tenant"`
	// ForbidTenantLLMs keeps tenants from connecting their own LLM, and ignores those that they have connected.
	ForbidTenantLLMs bool `yaml:"forbid_tenant_llms"`
}

// The values of answers.rewrite.
const (
	rewriteByModel = "model"
	rewriteByRules = "rules"
)

// answerWait is how long a question waits for a free slot.
const answerWait = 10 * time.Second

// defaultAnswers leaves the timeouts and max_tokens unset. Their defaults depend on the model, which may be a tenant's.
func (c *Completed) defaultAnswers() {
	a := &c.Answers
	a.MaxPromptBytes = cmp.Or(a.MaxPromptBytes, llm.DefaultMaxPrompt(llm.Provider(a.Provider)))
	a.Rewrite = cmp.Or(a.Rewrite, rewriteByModel)
	a.ResearchSteps = cmp.Or(a.ResearchSteps, llm.DefaultResearchSteps)
	a.ResearchTokens = cmp.Or(a.ResearchTokens, llm.DefaultResearchTokens)
	a.Concurrency = cmp.Or(a.Concurrency, 16)
	a.PerTenant = cmp.Or(a.PerTenant, 4)
}

func (c *Completed) checkAnswers() (err error) {
	a := c.Answers
	if a.Concurrency < 0 || a.PerTenant < 0 {
		return configErrorf("answers: values must not be negative")
	}
	if a.Rewrite != rewriteByModel && a.Rewrite != rewriteByRules {
		return configErrorf("answers.rewrite: %q is not one of %s, %s", a.Rewrite, rewriteByModel, rewriteByRules)
	}
	if a.Provider == "" {
		if a.URL != "" || a.Model != "" {
			return configErrorf("answers.provider is required: use one of %s", joinNames(llm.Providers()))
		}
		return nil
	}
	if !slices.Contains(llm.Providers(), llm.Provider(a.Provider)) {
		return configErrorf("answers.provider: %q is not one of %s", a.Provider, joinNames(llm.Providers()))
	}
	if c.answerKey, err = c.readSecret("answers.api_key_file", a.APIKeyFile, "GRANARY_ANSWERS_API_KEY"); err != nil {
		return err
	}
	if err := c.llmConfig().Check(); err != nil {
		return configErrorf("answers: %w", err)
	}
	return nil
}

// llmConfig returns the configuration of the LLM client.
func (c *Completed) llmConfig() llm.Config {
	a := c.Answers
	return llm.Config{
		Provider:        llm.Provider(a.Provider),
		BaseURL:         a.URL,
		Model:           a.Model,
		APIKey:          c.answerKey,
		Timeout:         a.Timeout,
		IdleTimeout:     a.IdleTimeout,
		MaxTokens:       a.MaxTokens,
		MaxPrompt:       a.MaxPromptBytes,
		MaxImages:       a.MaxImages,
		Temperature:     a.Temperature,
		ReasoningEffort: a.ReasoningEffort,
		RulesOnly:       a.Rewrite == rewriteByRules,
		RewriteTimeout:  a.RewriteTimeout,
		ResearchSteps:   a.ResearchSteps,
		ResearchTokens:  a.ResearchTokens,
		ResearchTimeout: a.ResearchTimeout,
	}
}

// breakerSettings fills in the concurrency limit of the LLM's circuit breaker, unless breakers sets one.
func (a AnswersConfig) breakerSettings(set breaker.Settings) breaker.Settings {
	set.AtOnce, set.Wait = cmp.Or(set.AtOnce, a.Concurrency), cmp.Or(set.Wait, answerWait)
	return set
}

// llms are the clients of the LLMs, which answers and ingestion share.
type llms struct {
	server  *llm.Client       // nil: none is configured
	tenants *answerer.Tenants // nil: the operator forbids tenants' own LLMs
}

// openLLMs creates the clients of the server's LLM and of the tenants' own.
func (n *Node) openLLMs(context.Context) error {
	config := n.cfg.llmConfig()
	config.Log = n.log

	if !n.cfg.Answers.ForbidTenantLLMs {
		// The guard is that of connectors, but a model may take longer to respond than a source.
		guard := n.cfg.fetchConfig()
		guard.Timeout = cmp.Or(n.cfg.Answers.Timeout, llm.LongestDefaultTimeout)

		n.llms.tenants = answerer.NewTenants(config, fetch.New(guard), n.billing.Record)
		n.push("language models of tenants", func(context.Context) error {
			n.llms.tenants.Close()
			return nil
		})
	}

	if n.cfg.Answers.Provider == "" {
		return nil
	}
	config.Breakers = n.breakers
	config.OnCall = answerer.BillServerLLM(n.billing.Record)
	server, err := llm.New(config)
	if err != nil {
		return err
	}

	n.llms.server = server
	n.push("language model", func(context.Context) error {
		server.Close()
		return nil
	})
	return nil
}

// newAnswers returns the answer generator, or nil if no LLM is configured.
func (n *Node) newAnswers() *answering.LLM {
	if n.llms.server == nil {
		return nil
	}
	return answering.NewLLM(n.llms.server, n.metrics.Answers)
}

// tenantLLMs returns the clients of tenants' own LLMs, or nil if the operator forbids them.
func (n *Node) tenantLLMs() answers.TenantLLMs {
	if n.llms.tenants == nil {
		return nil
	}
	return n.llms.tenants
}

// newDescriber returns what describes figures at ingestion.
func (n *Node) newDescriber() *answerer.Describer {
	return answerer.NewDescriber(answerer.DescriberConfig{
		Server:      n.llms.server,
		Concurrency: n.cfg.Answers.Concurrency,
		Tenants:     n.llms.tenants,
		AskTenant:   (&grain.Config{Asker: n.asker}).AskTenant,
		Metrics:     n.metrics.Answers,
		Log:         n.log,
	})
}
