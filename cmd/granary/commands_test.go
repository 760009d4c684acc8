//go:build unix

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// Every command of every release still exists, and accepts all its flags with the same value types. New commands
// and flags are allowed.
func TestReleasedCommandsAreAccepted_I5(t *testing.T) {
	there := map[string][]string{}
	listCommands(there, "granary", command(cmdutil.Env{}))

	var released []byte
	for _, release := range []string{"", second, third, fourth, fifth, sixth, seventh, eighth} {
		released = append(released, read(t, release+"commands.txt")...)
	}

	for line := range strings.Lines(string(released)) {
		name, flags, _ := strings.Cut(strings.TrimSpace(line), " -")
		got, ok := there[name]
		if !ok {
			t.Errorf("%s is gone", name)
			continue
		}
		for flag := range strings.FieldsSeq("-" + flags) {
			if !slices.Contains(got, flag) {
				t.Errorf("%s does not take %s", name, flag)
			}
		}
	}
}

// listCommands records the flags and value types of c and its subcommands, under each of their aliases.
func listCommands(to map[string][]string, name string, c *cobra.Command) {
	c.InitDefaultHelpFlag()
	add := func(f *pflag.Flag) {
		to[name] = append(to[name], "--"+f.Name+"="+f.Value.Type(), "-"+f.Shorthand+"="+f.Value.Type())
	}
	c.NonInheritedFlags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	for _, sub := range c.Commands() {
		for _, alias := range append(sub.Aliases, sub.Name()) {
			listCommands(to, name+" "+alias, sub)
		}
	}
}
