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
)

func main() { os.Exit(run()) }

// run is apart from main so that the signals are released before the exit.
func run() int {
	ctx, stop := untilSignal()
	defer stop()
	return cli.Execute(ctx, command(cmdutil.OSEnv()))
}

// untilSignal ends a context with the first signal. A second one ends the process at once.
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

// command is the whole command line.
func command(env cmdutil.Env) *cobra.Command {
	env.ExtraCommands = []*cobra.Command{
		node.ServeCommand(),
		node.TokenCommand(),
		certs.Command(),
		masterkey.Command(),
		model.Command(env),
		node.ParseWorkerCommand(),
	}
	env.CheckConfig = node.CheckConfig
	return cli.Root(env)
}
