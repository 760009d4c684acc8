package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Where a client looks when it is told nothing else.
const (
	DefaultServer  = "http://127.0.0.1:8080"
	DefaultDataDir = "./data"
	// DevTokenFile is the file below the data directory that holds the token of
	// a server started with --dev.
	DevTokenFile = "dev-token"
	// DevOperatorTokenFile holds the operator's beside it.
	DevOperatorTokenFile = "dev-operator-token"
)

// Env is what the command line takes from the process around it. Nil functions
// are filled with ones that fit a process without a terminal.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Getenv reads an environment variable.
	Getenv func(string) string
	// IsTerminal reports whether a stream, one of the three above, is a terminal.
	IsTerminal func(stream any) bool
	// Width is the number of columns of the terminal.
	Width func() int
	// BuildInfo is debug.ReadBuildInfo.
	BuildInfo func() (*debug.BuildInfo, bool)
	// ConfigDir is the user's folder for configuration, where logins are kept.
	ConfigDir func() (string, error)
	// ReadHidden reads a line from the terminal without showing it.
	ReadHidden func(ctx context.Context) (string, error)
	// Sleep waits for d, or fails when ctx ends first.
	Sleep func(ctx context.Context, d time.Duration) error
	// ExtraCommands stand beside the client commands, for example serve.
	ExtraCommands []*cobra.Command

	completeTime time.Duration // replaces the constant in tests
}

// OSEnv is the Env of this process.
func OSEnv() Env {
	return Env{
		Stdin:  os.Stdin,
		Stdout: os.Stdout,
		Stderr: os.Stderr,
		Getenv: os.Getenv,
		IsTerminal: func(stream any) bool {
			f, ok := stream.(*os.File)
			return ok && term.IsTerminal(int(f.Fd()))
		},
		Width: func() int {
			width, _, err := term.GetSize(int(os.Stdout.Fd()))
			if err != nil {
				return 0
			}
			return width
		},
		ConfigDir:  os.UserConfigDir,
		ReadHidden: readHidden,
	}
}

// readHidden reads from the terminal with the echo off, which is on again at the end,
// however it comes.
func readHidden(ctx context.Context) (string, error) {
	fd := int(os.Stdin.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	text, err := interruptible(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	return string(text), errors.Join(err, term.Restore(fd, before))
}

// complete fills what is left open.
func (e Env) complete() Env {
	if e.Stdin == nil {
		e.Stdin = strings.NewReader("")
	}
	if e.Stdout == nil {
		e.Stdout = io.Discard
	}
	if e.Stderr == nil {
		e.Stderr = io.Discard
	}
	if e.Getenv == nil {
		e.Getenv = func(string) string { return "" }
	}
	if e.IsTerminal == nil {
		e.IsTerminal = func(any) bool { return false }
	}
	if e.Width == nil {
		e.Width = func() int { return 0 }
	}
	if e.BuildInfo == nil {
		e.BuildInfo = debug.ReadBuildInfo
	}
	if e.ConfigDir == nil {
		e.ConfigDir = func() (string, error) { return "", errNoConfig }
	}
	if e.ReadHidden == nil {
		e.ReadHidden = func(context.Context) (string, error) { return "", errors.New("no terminal is available") }
	}
	if e.Sleep == nil {
		e.Sleep = sleep
	}
	return e
}

var errNoConfig = errors.New("cannot find the user configuration directory: $HOME is not set")

// app is one run of the command line: its surroundings and its flags.
type app struct {
	env   Env
	flags clientFlags
}

// Root builds the granary command. Run it with [Execute].
func Root(env Env) *cobra.Command {
	a := &app{env: env.complete()}
	root := a.group(&cobra.Command{
		Use:   "granary",
		Short: "Self-hosted, multi-tenant retrieval server for RAG and search",
		Long: `Granary is a self-hosted, multi-tenant retrieval server for RAG and search. It parses, chunks,
embeds and indexes documents, and serves keyword, semantic and hybrid search with citations. This
binary is both the server and its command-line client.`,
		Example: `  granary serve --dev                    # start a development server
  granary kb create handbook             # create a knowledge base
  granary doc add handbook ./docs --wait # index a folder
  granary search handbook "how do I take parental leave"`,
	})
	root.AddCommand(a.kbCommand(), a.docCommand(), a.fileCommand(), a.draftCommand(), a.syncCommand(), a.siteCommand(), a.connectorCommand(), a.watchCommand(), a.searchCommand(), a.suggestCommand(), a.facetsCommand(), a.askCommand(), a.feedbackCommand(), a.mcpCommand(),
		a.tenantCommand(), a.usageCommand(), a.receiptCommand(), a.workspaceCommand(), a.keyCommand(), a.roleCommand(), a.webhookCommand(),
		a.ruleCommand(), a.groupCommand(),
		a.loginCommand(), a.logoutCommand(), a.whoamiCommand(),
		a.clusterCommand(), a.backupCommand(), a.auditCommand(), a.readyCommand(), a.versionCommand())
	root.AddCommand(a.env.ExtraCommands...)
	a.addScopedToken(root)
	arrange(root)
	root.SetIn(a.env.Stdin)
	root.SetOut(a.env.Stdout)
	root.SetErr(a.env.Stderr)
	root.SilenceErrors = true
	root.SilenceUsage = true
	addCompletion(root)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &usageError{msg: err.Error()} })
	typeArgErrors(root)
	a.registerCompletions(root, a.flagCompletions())
	return root
}

// addCompletion adds cobra's completion command, with a help text that says what is completed.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		if cmd.Name() == "completion" {
			cmd.Short = "Generate a shell completion script"
			cmd.Long = `Prints a completion script for bash, fish, powershell or zsh. It completes commands, flags and flag
values. It also asks the server for names, such as those of knowledge bases, documents, workspaces
and API keys, and with an operator token those of tenants and nodes.`
			cmd.Example = "  source <(granary completion bash)"
		}
	}
}

// nameList formats names for a help text: one on each line, indented.
func nameList(names []string) string { return "\n\n  " + strings.Join(names, "\n  ") }

// arrange groups the commands on the first help page by what people want to do.
func arrange(root *cobra.Command) {
	for _, g := range []struct{ title, commands string }{
		{"Knowledge bases and documents:", "kb doc file draft sync site connector watch"}, {"Search:", "search ask feedback mcp"},
		{"Authentication:", "login logout whoami"},
		{"Tenant administration:", "tenant usage workspace role group rule key webhook audit receipt"},
		{"Server and cluster:", "serve ready cluster backup token cert master-key model"},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(g.commands), cmd.Name()) {
				cmd.GroupID = g.title
			}
		}
	}
}

// group makes cmd a command that only holds others: alone it shows its help,
// and an unknown subcommand is a usage error.
func (a *app) group(cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		if s := cmd.SuggestionsFor(args[0]); len(s) > 0 {
			return usagef("unknown command %q, did you mean %q?", args[0], s[0])
		}
		return usagef("unknown command %q", args[0])
	}
	cmd.SuggestionsMinimumDistance = 2
	return cmd
}

// typeArgErrors makes what the argument checks of cmd and below it find usage errors.
func typeArgErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return &usageError{msg: err.Error()}
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		typeArgErrors(sub)
	}
}

// interruptible runs a read of standard input that ends no later than ctx. A
// blocked read cannot be ended: it is left behind in a process about to exit.
func interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, ctx.Err()
	}
}

// sleep waits for d or for the end of ctx.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
