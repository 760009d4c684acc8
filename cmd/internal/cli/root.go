package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/access"
	"granary.dev/granary/cmd/internal/cli/audit"
	"granary.dev/granary/cmd/internal/cli/backup"
	"granary.dev/granary/cmd/internal/cli/cluster"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/connector"
	"granary.dev/granary/cmd/internal/cli/doc"
	"granary.dev/granary/cmd/internal/cli/doctor"
	"granary.dev/granary/cmd/internal/cli/kb"
	"granary.dev/granary/cmd/internal/cli/llm"
	"granary.dev/granary/cmd/internal/cli/search"
	"granary.dev/granary/cmd/internal/cli/slack"
	"granary.dev/granary/cmd/internal/cli/sso"
	"granary.dev/granary/cmd/internal/cli/tenant"
	"granary.dev/granary/cmd/internal/cli/verified"
	"granary.dev/granary/cmd/internal/cli/webhook"
)

// Root builds the granary command. Run it with [Execute].
func Root(env cmdutil.Env) *cobra.Command {
	a := cmdutil.NewApp(env)
	root := cmdutil.Group(&cobra.Command{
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
	root.AddCommand(
		kb.NewCmd(a),
		kb.NewWatchCmd(a),
		doc.NewCmd(a),
		doc.NewFileCmd(a),
		doc.NewDraftCmd(a),
		doc.NewSyncCmd(a),
		connector.NewSiteCmd(a),
		connector.NewCmd(a),
		search.NewCmd(
			a,
		),
		search.NewSuggestCmd(a),
		search.NewFacetsCmd(a),
		search.NewTablesCmd(a),
		search.NewTableCmd(a),
		search.NewSQLCmd(a),
		search.NewAskCmd(a),
		search.NewFeedbackCmd(a),
		verified.NewCmd(a),
		access.NewLoginCmd(a),
		access.NewLogoutCmd(a),
		access.NewWhoamiCmd(a),
		access.NewAccountCmd(a),
		access.NewWorkspaceCmd(a),
		access.NewMemberCmd(a),
		access.NewKeyCmd(a),
		access.NewRoleCmd(a),
		access.NewRuleCmd(a),
		access.NewFolderCmd(a),
		access.NewGroupCmd(a),
		tenant.NewCmd(
			a,
		),
		tenant.NewUsageCmd(a),
		llm.NewCmd(a),
		sso.NewCmd(a),
		webhook.NewCmd(a),
		audit.NewCmd(a),
		audit.NewReceiptCmd(a),
		audit.NewUserCmd(a),
		cluster.NewCmd(a),
		backup.NewCmd(a),
		doctor.NewCmd(a),
		newMCPCmd(a),
		slack.NewCmd(a),
		newReadyCmd(a),
		newVersionCmd(a),
	)
	root.AddCommand(a.Env.ExtraCommands...)
	// These subcommands belong to another package than their parent.
	attach(root, "kb", search.NewCompareCmd(a))
	attach(root, "kb", search.NewTestAnswersCmd(a))
	attach(root, "doc", kb.NewDocRestoreCmd(a), access.NewExplainAccessCmd(a))
	attach(root, "token", access.NewScopedTokenCmd(a))
	groupCommands(root)
	root.SetIn(a.Env.Stdin)
	root.SetOut(a.Env.Stdout)
	root.SetErr(a.Env.Stderr)
	root.SilenceErrors = true
	root.SilenceUsage = true
	addCompletion(root)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &cmdutil.UsageError{Msg: err.Error()} })
	wrapArgErrors(root)
	guardFlags(root, a.Warnings)
	registerCompletions(a, root, flagCompletions(a))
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

// groupCommands groups the commands on the top-level help page by task.
func groupCommands(root *cobra.Command) {
	for _, g := range []struct{ title, commands string }{
		{"Knowledge bases and documents:", "kb doc folder file draft sync site connector watch"},
		{"Search:", "search suggest facets ask verified sql tables table feedback mcp slack"},
		{"Authentication:", "login logout whoami account"},
		{"Tenant administration:", "tenant usage workspace member role group rule key sso llm webhook audit receipt user"},
		{"Server and cluster:", "init serve ready doctor cluster backup token cert master-key model"},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(g.commands), cmd.Name()) {
				cmd.GroupID = g.title
			}
		}
	}
}

// wrapArgErrors turns the argument validation errors of cmd and its subcommands into UsageErrors.
func wrapArgErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return &cmdutil.UsageError{Msg: err.Error()}
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		wrapArgErrors(sub)
	}
}

// attach adds subcommands to the top-level command with the given name, if the program has one.
func attach(root *cobra.Command, name string, subcommands ...*cobra.Command) {
	for _, cmd := range root.Commands() {
		if cmd.Name() == name {
			cmd.AddCommand(subcommands...)
		}
	}
}

// Execute runs root and returns the exit code. It prints any error to root's error stream.
func Execute(ctx context.Context, root *cobra.Command) int {
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return cmdutil.ExitOK
	}
	w := root.ErrOrStderr()
	var usage *cmdutil.UsageError
	if errors.As(err, &usage) {
		_, _ = fmt.Fprintf(w, "granary: %s\nsee '%s --help'\n", usage.Msg, cmd.CommandPath())
		return cmdutil.ExitUsage
	}
	cmdutil.PrintFailure(w, "granary: ", err)
	var coded interface{ ExitCode() int }
	if errors.As(err, &coded) {
		return coded.ExitCode()
	}
	return cmdutil.ExitFailed
}
