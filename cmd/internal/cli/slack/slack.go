// Package slack has the command "granary slack".
package slack

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/slackbot"
)

// NewCmd returns the command "granary slack".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "slack",
		Short: "Run a Slack bot that answers mentions and direct messages",
		Long: `Connects to Slack in Socket Mode, and answers until it is stopped. A direct message is answered with
the member's permissions. A channel gets only the unrestricted documents of its knowledge bases.
The credential must be an API key that was created with --act-for-members.`,
		Example: `  granary slack manifest
  granary slack --token-file slack.key --channel C024BE91L=handbook,faq`,
		Args: cobra.NoArgs,
	})
	flags := addBotFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, _ *output.Printer, _ []string) error {
		log := slog.New(slog.NewTextHandler(a.Env.Stderr, nil))
		bot, err := flags.newBot(ctx, a.Env, s, log)
		if err != nil {
			return err
		}

		for _, f := range bot.Check(ctx) {
			if f.Problem != nil && f.IsFatal {
				return fmt.Errorf("%s: %w", f.Subject, f.Problem)
			} else if f.Problem != nil {
				log.Warn("the set-up has a problem", "subject", f.Subject, "error", f.Problem)
			}
		}
		return bot.Run(ctx)
	})

	cmd.AddCommand(newManifestCmd(a), newCheckCmd(a))
	return cmd
}

func newManifestCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "manifest",
		Short:   "Print the manifest from which you create the Slack app",
		Example: "  granary slack manifest >manifest.yaml",
		Args:    cobra.NoArgs,
		RunE: a.RunLocal(func(_ context.Context, out *output.Printer, _ []string) error {
			if a.Flags.JSON {
				return cmdutil.Usagef("the manifest is YAML; omit --json")
			}
			out.Printf("%s", slackbot.Manifest())
			return nil
		}),
	}
}

func newCheckCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check",
		Short:   "Check the bot's tokens, API key and channels",
		Example: "  granary slack check --token-file slack.key --channel C024BE91L=handbook",
		Args:    cobra.NoArgs,
	}
	flags := addBotFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		bot, err := flags.newBot(ctx, a.Env, s, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}

		var failure error
		var rows [][2]string
		results := &structpb.Struct{Fields: make(map[string]*structpb.Value)}
		for _, f := range bot.Check(ctx) {
			result := strings.TrimSuffix("ok: "+f.Note, ": ")
			if f.Problem != nil {
				result = "failed: " + f.Problem.Error()
				failure = errors.New("the bot's set-up has problems")
			}
			rows = append(rows, [2]string{f.Subject, result})
			results.Fields[f.Subject] = structpb.NewStringValue(result)
		}
		return errors.Join(out.Show(results, nil, func() { out.Pairs(nil, rows) }), failure)
	})
	return cmd
}
