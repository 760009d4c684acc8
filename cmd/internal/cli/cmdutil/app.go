// Package cmdutil holds what commands share: the process environment, credentials, the session with a
// server, retries, common flags and errors. It defines no command.
package cmdutil

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/output"
)

// App is one invocation of the command line: its environment and its shared flags.
type App struct {
	Env      Env
	Flags    Flags
	Warnings *Warnings
}

// NewApp returns the App of one invocation.
func NewApp(env Env) *App {
	env = env.withDefaults()
	return &App{Env: env, Warnings: newWarnings(env.Stderr)}
}

// Flags are the flags all client commands share.
type Flags struct {
	Server    string
	TokenFile string
	DataDir   string
	color     string
	timeout   time.Duration
	JSON      bool
	widen     bool // see [App.AddWideningFlag]
}

// WithClientFlags adds the shared flags to cmd and its subcommands.
func (a *App) WithClientFlags(cmd *cobra.Command) *cobra.Command {
	return a.WithCredentialFlags(cmd, TenantCredential())
}

// WithCredentialFlags is WithClientFlags for commands that use the given credential.
func (a *App) WithCredentialFlags(cmd *cobra.Command, from Credential) *cobra.Command {
	f := cmd.PersistentFlags()
	f.StringVar(
		&a.Flags.Server,
		"server",
		"",
		"server URL (default: $GRANARY_SERVER, then the saved login, then "+DefaultServer+")",
	)
	f.StringVar(
		&a.Flags.TokenFile,
		"token-file",
		"",
		"file with a token or API key (default: $"+from.EnvVar+", then the saved login, then DATA/"+from.file+")",
	)
	f.StringVar(
		&a.Flags.DataDir,
		"data",
		DefaultDataDir,
		"data directory of a development server, to read its "+from.file,
	)
	f.DurationVar(&a.Flags.timeout, "timeout", defaultTimeout, "timeout for each request")
	f.BoolVar(&a.Flags.JSON, "json", false, "print the API response as JSON")
	f.StringVar(&a.Flags.color, "color", "auto", "use colors: auto, always or never")
	return cmd
}

// RunFunc is the body of a client command.
type RunFunc func(ctx context.Context, s *Session, out *output.Printer, args []string) error

// Run adapts a client command to cobra. It connects with a tenant's token, runs body, and turns RPC errors into
// readable ones.
func (a *App) Run(body RunFunc) func(*cobra.Command, []string) error {
	return a.RunWith(TenantCredential(), body)
}

// RunWith is Run with the given credential.
func (a *App) RunWith(from Credential, body RunFunc) func(*cobra.Command, []string) error {
	return a.RunLocal(func(ctx context.Context, out *output.Printer, args []string) error {
		s, err := a.Connect(from)
		if err != nil {
			return err
		}
		defer s.Transport.Close()
		return s.Explain(ctx, body(ctx, s, out, args))
	})
}

// RunLocal is like Run for a command that needs no session, or opens its own.
func (a *App) RunLocal(
	body func(ctx context.Context, out *output.Printer, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		out, err := a.printer()
		if err != nil {
			return err
		}
		return cmp.Or(body(cmd.Context(), out, args), out.WriteErr)
	}
}

// RunAsOperator is Run with the operator's token.
func (a *App) RunAsOperator(body RunFunc) func(*cobra.Command, []string) error {
	return a.RunWith(OperatorCredential(), body)
}

// CanAsk reports whether the command has a terminal for a question that it can also do without.
func (a *App) CanAsk() bool {
	return a.Env.IsTerminal(a.Env.Stdin) && a.Env.IsTerminal(a.Env.Stderr) && !a.Flags.JSON
}

// IsTyped is [App.CanAsk] for a question that must not stop a script, not even one that runs in a terminal.
func (a *App) IsTyped() bool { return a.CanAsk() && !a.Env.IsScripted() }

// Confirm prompts on the terminal, and returns an error unless the user answers yes.
func (a *App) Confirm(ctx context.Context, question string) error {
	if !a.Env.IsTerminal(a.Env.Stdin) {
		return Usagef("cannot ask for confirmation without a terminal: pass --yes")
	}

	yes, err := a.Prompt(ctx, question)
	if err == nil && !yes {
		return &Failure{Message: "not confirmed, nothing was deleted"}
	}
	return err
}

// Prompt asks a question on the terminal, and reports whether the user answers yes.
func (a *App) Prompt(ctx context.Context, question string) (bool, error) {
	answer, err := a.Ask(ctx, question+" [y/N]")
	return answer == "y" || answer == "yes", err
}

// Ask asks a question on the terminal, and returns the answer in lower case.
func (a *App) Ask(ctx context.Context, question string) (string, error) {
	answer, err := a.ReadLine(ctx, question)
	return strings.ToLower(answer), err
}

// ReadLine is [App.Ask] for an answer whose letter case matters.
func (a *App) ReadLine(ctx context.Context, question string) (string, error) {
	_, _ = fmt.Fprintf(a.Env.Stderr, "%s ", question)
	answer, err := Interruptible(ctx, func() (string, error) {
		line, err := bufio.NewReader(a.Env.Stdin).ReadString('\n')
		if errors.Is(err, io.EOF) {
			err = nil // EOF ends the answer, as a newline does
		}
		return line, err
	})
	return strings.TrimSpace(answer), err
}

// printer builds the Printer from the shared flags and the terminal's capabilities.
func (a *App) printer() (*output.Printer, error) {
	o := &output.Printer{
		Out:    a.Env.Stdout,
		Err:    a.Env.Stderr,
		JSON:   a.Flags.JSON,
		TTY:    a.Env.IsTerminal(a.Env.Stdout),
		ErrTTY: a.Env.IsTerminal(a.Env.Stderr) && a.Env.Getenv("TERM") != "dumb",
	}
	if o.TTY {
		o.Width = a.Env.Width()
	}

	switch a.Flags.color {
	case "auto", "":
		o.Color = o.TTY && a.Env.Getenv("NO_COLOR") == "" && a.Env.Getenv("TERM") != "dumb"
	case "always":
		o.Color = true
	case "never":
	default:
		return nil, Usagef("--color must be auto, always or never")
	}

	return o, nil
}

// NameList formats names for a help text: one on each line, indented.
func NameList(names []string) string { return "\n\n  " + strings.Join(names, "\n  ") }

// Group makes cmd a parent of subcommands. Without arguments it prints its help, and an unknown subcommand is a
// usage error.
func Group(cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		if s := cmd.SuggestionsFor(args[0]); len(s) > 0 {
			return Usagef("unknown command %q, did you mean %q?", args[0], s[0])
		}
		return Usagef("unknown command %q", args[0])
	}
	cmd.SuggestionsMinimumDistance = 2
	return cmd
}

// WithJSONFlag adds --json to a command that does not have the client flags.
func WithJSONFlag(a *App, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.Flags.JSON, "json", false, "print JSON")
	return cmd
}
