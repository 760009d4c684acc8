package commandtree

import (
	"context"
	"io"
	"strings"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// RunInTerminal runs a client command as if a user sat in front of it, and returns its exit code.
func RunInTerminal(ctx context.Context, args []string, env map[string]string, typed string, screen io.Writer) int {
	root := cli.Root(cmdutil.Env{
		Stdin:      strings.NewReader(typed),
		Stdout:     screen,
		Stderr:     screen,
		Getenv:     func(name string) string { return env[name] },
		IsTerminal: func(any) bool { return true },
	})
	root.SetArgs(args)
	return cli.Execute(ctx, root)
}
