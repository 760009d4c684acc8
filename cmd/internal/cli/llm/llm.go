// Package llm implements the commands for a tenant's own LLM.
package llm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary llm".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "llm",
		Short: "Connect the tenant's own LLM",
		Long: `A tenant's own LLM writes all of its answers, in place of the server's LLM. A change applies to the
next question on every node. These commands require the admin role.`,
		Example: `  granary llm set --model gpt-6-luna --api-key-file key.txt
  granary llm test`,
	}))
	cmd.AddCommand(newSetCmd(a), newGetCmd(a), newTestCmd(a), newDeleteCmd(a))
	return cmd
}

func newSetCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Connect an LLM, or change its settings",
		Long: `Changes only the settings that you pass. The API key is stored encrypted and never shown again. To
change the URL or the provider, pass the key again, or --no-api-key.`,
		Example: `  granary llm set --model gpt-6-luna --api-key-file key.txt
  granary llm set --provider anthropic --model claude-sonnet-5-5 --api-key-file key.txt
  granary llm set --provider ollama --url https://ollama.example.com/v1 --model llama3.1 --no-api-key`,
		Args: cobra.NoArgs,
	}
	flags := addFlags(cmd, a)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		if !flags.anyPassed() {
			return cmdutil.Usagef("nothing to change: pass at least one flag")
		}
		llm, key, err := flags.apply(ctx, s)
		if err != nil {
			return err
		}

		req := &granaryv1.SetLlmRequest{Llm: llm, ApiKey: key, RequestId: cmdutil.RequestID()}
		res, err := cmdutil.Call(ctx, s, s.LLMs.SetLlm, req)
		return out.Show(res, err, func() {
			printLLM(out, res.GetLlm())
			out.Notef("check the connection with: granary llm test")
		})
	})
	return cmd
}

func newGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get",
		Short:   "Show which LLM answers",
		Example: "  granary llm get",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.LLMs.GetLlm, &granaryv1.GetLlmRequest{})
			return out.Show(res, err, func() {
				out.Pairs(nil, [][2]string{{"in use", describeChoice(res)}})
				if res.GetLlm() != nil {
					out.Printf("\n")
					printLLM(out, res.GetLlm())
				}
			})
		}),
	}
}

// describeChoice says which LLM answers the tenant's questions.
func describeChoice(res *granaryv1.GetLlmResponse) string {
	fallback := "none"
	if res.GetServerHasLlm() {
		fallback = "the server's LLM"
	}

	switch {
	case res.GetForbidden():
		return fallback + "; the operator forbids tenants' own LLMs"
	case res.GetLlm() == nil:
		return fallback + "; connect your own with: granary llm set"
	}
	return "the tenant's own LLM"
}

func newTestCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test",
		Short: "Ask the LLM for a short answer, and show the provider's error",
		Long: `Tests the connected LLM. The flags change its settings for this test only. The exit code is 1 if the
LLM does not answer. An LLM that cannot call tools gets a warning, because only research mode needs them.
So does one that has --max-images and cannot read an image. For a local LLM, the test also measures how fast
it reads, and recommends a value for --max-prompt-bytes.`,
		Example: `  granary llm test
  granary llm test --model gpt-6-luna --api-key-file key.txt`,
		Args: cobra.NoArgs,
	}
	flags := addFlags(cmd, a)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) (err error) {
		req := &granaryv1.TestLlmRequest{}
		if flags.anyPassed() {
			if req.Llm, req.ApiKey, err = flags.apply(ctx, s); err != nil {
				return err
			}
		}

		if !cmd.Flags().Changed("timeout") {
			s.Timeout = time.Minute // the most that the server allows; a local model may have to load
		}
		res, err := cmdutil.Call(ctx, s, s.LLMs.TestLlm, req)
		if err := out.Show(res, err, func() { printTest(out, res) }); err != nil {
			return err
		}
		if res.GetFailure() != nil {
			return errors.New(describeFailure(res.GetFailure()))
		}
		return nil
	})
	return cmd
}

func printTest(o *output.Printer, res *granaryv1.TestLlmResponse) {
	switch {
	case res.GetFailure() != nil: // the command's error describes it
	case res.GetSpeed().GetChecksSkipped():
		o.Printf("the LLM responded, but is too slow to test a whole answer, tools and images\n")
	case res.GetToolsFailure() != nil:
		o.Printf("the LLM answered\n")
		o.Notef("warning: research mode cannot call tools. %s", describeFailure(res.GetToolsFailure()))
	default:
		o.Printf("the LLM answered, and called a tool\n")
	}

	if advice := res.GetSpeed().GetAdvice(); advice != "" {
		o.Printf("%s\n", output.OneLine(advice))
	}
	if failure := res.GetImagesFailure(); failure != nil {
		o.Notef("warning: the LLM does not read images. %s", describeFailure(failure))
	}
}

func describeFailure(f *granaryv1.LlmFailure) string {
	text := f.GetMessage()
	if status := f.GetProviderStatus(); status != 0 {
		text += fmt.Sprintf(" The provider replied with status %d: %s",
			status, cmp.Or(f.GetProviderMessage(), "no message"))
	} else if f.GetProviderMessage() != "" {
		text += " The provider replied: " + f.GetProviderMessage()
	}
	return output.OneLine(strings.TrimSpace(text))
}

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete",
		Short:   "Disconnect the LLM, so that the server's LLM answers",
		Example: "  granary llm delete",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			req := &granaryv1.DeleteLlmRequest{RequestId: cmdutil.RequestID()}
			res, err := cmdutil.Call(ctx, s, s.LLMs.DeleteLlm, req)
			return out.Show(res, err, func() { out.Printf("disconnected the tenant's LLM\n") })
		}),
	}
}

func printLLM(o *output.Printer, llm *granaryv1.Llm) {
	key := "none"
	if llm.GetHasApiKey() {
		key = "(secret)"
	}

	o.Pairs(nil, [][2]string{
		{"provider", llm.GetProvider()},
		{"url", llm.GetUrl()},
		{"model", llm.GetModel()},
		{"api key", key},
		{"max tokens", unlessDefault(llm.GetMaxTokens())},
		{"max prompt bytes", unlessDefault(llm.GetMaxPromptBytes())},
		{"max images", unlessDefault(llm.GetMaxImages())},
		{"reasoning effort", llm.GetReasoningEffort()},
		{"updated", output.Time(llm.GetUpdateTime())},
	})
}

// unlessDefault formats a limit, or returns "" for 0, which stands for the default.
func unlessDefault(limit int32) string {
	if limit == 0 {
		return ""
	}
	return fmt.Sprint(limit)
}
