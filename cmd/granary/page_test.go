package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli"
)

var update = flag.Bool("update", false, "write the tables of docs/reference/cli.md anew")

const commandsPage = "../../docs/reference/cli.md"

// The tables of the page stand between marks that name what they are made of: the
// commands below some commands, or the flags a command shares with those below it.
var (
	commandsBlock = regexp.MustCompile(`(?s)(<!-- commands: ([^>]*) -->\n).*?(<!-- end -->)`)
	sharedBlock   = regexp.MustCompile(`(?s)(<!-- shared flags: ([^>]*) -->\n).*?(<!-- end -->)`)
)

func TestThePageOfCommandsHasEveryCommandAndFlag(t *testing.T) {
	have, err := os.ReadFile(commandsPage)
	if err != nil {
		t.Fatal(err)
	}
	tree := command(cli.Env{})
	told := map[*cobra.Command]bool{}
	want := commandsBlock.ReplaceAllStringFunc(string(have), func(block string) string {
		part := commandsBlock.FindStringSubmatch(block)
		var list []*cobra.Command
		for path := range strings.SplitSeq(part[2], ",") {
			for _, cmd := range runnable(named(t, tree, path)) {
				if told[cmd] {
					t.Errorf("%s: %q is in two tables", commandsPage, cmd.CommandPath())
				}
				told[cmd] = true
				list = append(list, cmd)
			}
		}
		return part[1] + "\n" + commandTable(list) + flagTable(list) + "\n" + part[3]
	})
	want = sharedBlock.ReplaceAllStringFunc(want, func(block string) string {
		part := sharedBlock.FindStringSubmatch(block)
		return part[1] + "\n" + sharedTable(named(t, tree, part[2])) + "\n" + part[3]
	})
	for _, cmd := range runnable(tree) {
		if !told[cmd] {
			t.Errorf("%s: %q is in no table", commandsPage, cmd.CommandPath())
		}
	}
	switch {
	case want == string(have):
	case *update:
		if err := os.WriteFile(commandsPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the tables are not those of the binary: %s; write them with: go test ./cmd/granary -update",
			commandsPage, firstDifference(string(have), want))
	}
}

// named finds the command of a path such as "cluster keys".
func named(t *testing.T, tree *cobra.Command, path string) *cobra.Command {
	t.Helper()
	words := strings.Fields(path)
	cmd, rest, err := tree.Find(words)
	if err != nil || len(rest) > 0 || len(words) == 0 {
		t.Fatalf("%s: there is no command %q", commandsPage, path)
	}
	return cmd
}

// runnable are the commands at and below cmd that do something by themselves.
func runnable(cmd *cobra.Command) []*cobra.Command {
	if cmd.Hidden || cmd.Name() == "help" {
		return nil
	}
	if !cmd.HasSubCommands() {
		return []*cobra.Command{cmd}
	}
	var list []*cobra.Command
	for _, sub := range cmd.Commands() {
		list = append(list, runnable(sub)...)
	}
	return list
}

func commandTable(list []*cobra.Command) string {
	var b strings.Builder
	b.WriteString("| command | what it does |\n|---|---|\n")
	for _, cmd := range list {
		use := cmd.CommandPath() + strings.TrimPrefix(cmd.Use, cmd.Name())
		fmt.Fprintf(&b, "| `%s` | %s |\n", use, cell(cmd.Short))
	}
	return b.String()
}

// flagTable has the flags of some commands, but for those all clients share. A flag that
// means the same to several of them is one row.
func flagTable(list []*cobra.Command) string {
	var rows []string
	of := map[string][]string{}
	for _, cmd := range list {
		client := cmd.InheritedFlags().Lookup("server") != nil || cmd.Flags().Lookup("server") != nil
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Name == "help" || client && isShared(f.Name) {
				return
			}
			row := flagRow(f)
			if of[row] == nil {
				rows = append(rows, row)
			}
			of[row] = append(of[row], "`"+strings.TrimPrefix(cmd.CommandPath(), "granary ")+"`")
		})
	}
	if len(rows) == 0 {
		return ""
	}
	if len(list) == 1 {
		return "\n| flag | meaning |\n|---|---|\n" + strings.Join(rows, "\n") + "\n"
	}
	var b strings.Builder
	b.WriteString("\n| flag | meaning | of |\n|---|---|---|\n")
	for _, row := range rows {
		fmt.Fprintf(&b, "%s %s |\n", row, strings.Join(of[row], ", "))
	}
	return b.String()
}

// isShared tells the flags of everything that calls a server.
func isShared(name string) bool {
	return slices.Contains([]string{"server", "token-file", "data", "timeout", "json", "color"}, name)
}

func sharedTable(cmd *cobra.Command) string {
	var b strings.Builder
	b.WriteString("| flag | meaning |\n|---|---|\n")
	cmd.PersistentFlags().VisitAll(func(f *pflag.Flag) { b.WriteString(flagRow(f) + "\n") })
	return b.String()
}

// flagRow is a flag as its help shows it.
func flagRow(f *pflag.Flag) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if kind != "" {
		name += " " + kind
	}
	switch f.DefValue {
	case "", "false", "0", "[]":
	default:
		usage += " (default " + strings.Trim(f.DefValue, "[]") + ")"
	}
	return fmt.Sprintf("| `%s` | %s |", name, cell(usage))
}

func cell(text string) string { return strings.ReplaceAll(text, "|", `\|`) }

func firstDifference(have, want string) string {
	a, b := strings.Split(have, "\n"), strings.Split(want, "\n")
	for i := range a {
		if i >= len(b) || a[i] != b[i] {
			return fmt.Sprintf("line %d is %q", i+1, a[i])
		}
	}
	return "lines are missing"
}
