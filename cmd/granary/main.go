// Command granary is the Granary retrieval server and its command-line client.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/certs"
	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/masterkey"
	"granary.dev/granary/cmd/internal/model"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/internal/setup"
)

func main() { os.Exit(run()) }

// run is separate from main, so that its deferred cleanup runs before os.Exit.
func run() int {
	ctx, stop := untilSignal()
	defer stop()
	return cli.Execute(ctx, command(cmdutil.OSEnv()))
}

// untilSignal returns a context that the first signal cancels. A second signal kills the process immediately.
func untilSignal() (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		var cause error
		select {
		case s := <-signals:
			if s == os.Interrupt {
				cause = node.ErrInterrupted
			}
		case <-ctx.Done():
		}
		signal.Stop(signals)
		cancel(cause)
	}()
	return ctx, func() { cancel(nil) }
}

// command builds the root command, with both the client and the server commands.
func command(env cmdutil.Env) *cobra.Command {
	env.ExtraCommands = []*cobra.Command{
		setup.Command(),
		node.ServeCommand(),
		node.TokenCommand(),
		certs.Command(),
		masterkey.Command(),
		model.Command(env),
		node.IdleCommand(),
		node.ParseWorkerCommand(),
		node.CompilePDFModuleCommand(),
	}
	env.CheckConfig = node.CheckConfig
	env.ReadServerConfig = node.ReadServerConfig
	return cli.Root(env)
}
