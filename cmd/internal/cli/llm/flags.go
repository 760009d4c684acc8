package llm

import (
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// llmFlags are the settings of an LLM on the command line.
type llmFlags struct {
	set     *pflag.FlagSet
	stdin   io.Reader
	passed  granaryv1.Llm
	keyFile string
	noKey   bool
}

func addFlags(cmd *cobra.Command, a *cmdutil.App) *llmFlags {
	f := &llmFlags{set: pflag.NewFlagSet("llm", pflag.ContinueOnError), stdin: a.Env.Stdin}
	f.set.StringVar(
		&f.passed.Provider,
		"provider",
		"",
		"openai (the default, and compatible services), anthropic or ollama",
	)
	f.set.StringVar(&f.passed.Url, "url", "", "base URL, without /chat/completions (default: the provider's usual one)")
	f.set.StringVar(&f.passed.Model, "model", "", "the provider's name of the model")
	f.set.StringVar(&f.keyFile, "api-key-file", "", "read the API key from this `file`, or - for standard input")
	f.set.BoolVar(&f.noKey, "no-api-key", false, "send no API key")
	f.set.Int32Var(&f.passed.MaxTokens, "max-tokens", 0,
		"maximum output tokens, including reasoning (default 2048, for a model that thinks 16384)")
	f.set.Int32Var(&f.passed.MaxPromptBytes, "max-prompt-bytes", 0,
		"budget for the passages and history in a prompt (default 24576, for Ollama 8192)")
	f.set.Int32Var(&f.passed.MaxImages, "max-images", 0,
		"number of figures that a vision model gets as images with a question, up to 10 (default 0)")
	f.set.StringVar(&f.passed.ReasoningEffort, "reasoning-effort", "",
		"none, minimal, low, medium, high, xhigh or max (default: the model's own)")

	cmd.Flags().AddFlagSet(f.set)
	return f
}

func (f *llmFlags) anyPassed() (passed bool) {
	f.set.VisitAll(func(flag *pflag.Flag) { passed = passed || flag.Changed })
	return passed
}

// apply returns the stored settings with the flags applied, and the key to send. A nil key keeps the stored one.
func (f *llmFlags) apply(ctx context.Context, s *cmdutil.Session) (*granaryv1.Llm, *string, error) {
	key, err := f.readKey()
	if err != nil {
		return nil, nil, err
	}

	stored, err := cmdutil.Call(ctx, s, s.LLMs.GetLlm, &granaryv1.GetLlmRequest{})
	if err != nil {
		return nil, nil, err
	}
	llm := stored.GetLlm()
	if llm == nil {
		llm = &granaryv1.Llm{Provider: "openai"}
	}

	if f.set.Changed("provider") && f.passed.GetProvider() != llm.GetProvider() {
		llm.Provider = f.passed.GetProvider()
		llm.Url = "" // it was the previous provider's
	}
	cmdutil.Override(f.set, "url", &llm.Url, f.passed.GetUrl())
	cmdutil.Override(f.set, "model", &llm.Model, f.passed.GetModel())
	cmdutil.Override(f.set, "max-tokens", &llm.MaxTokens, f.passed.GetMaxTokens())
	cmdutil.Override(f.set, "max-prompt-bytes", &llm.MaxPromptBytes, f.passed.GetMaxPromptBytes())
	cmdutil.Override(f.set, "max-images", &llm.MaxImages, f.passed.GetMaxImages())
	cmdutil.Override(f.set, "reasoning-effort", &llm.ReasoningEffort, f.passed.GetReasoningEffort())
	return llm, key, nil
}

// readKey returns the key that the flags name, or nil if they name none.
func (f *llmFlags) readKey() (key *string, err error) {
	switch {
	case f.noKey && f.keyFile != "":
		return nil, cmdutil.Usagef("pass either --api-key-file or --no-api-key")
	case f.noKey:
		key = new("")
	case f.keyFile != "":
		key = new("")
		*key, err = cmdutil.ReadSecret(f.keyFile, f.stdin)
	}
	return key, err
}
