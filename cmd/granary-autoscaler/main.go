// Command granary-autoscaler gives the parts of a Granary cluster on Kubernetes as many
// instances as the cluster asks for. It is a program and a module of its own, so that the
// client of Kubernetes is no part of granary.
//
// Every 30 seconds it asks the cluster for its scaling plan, and carries it out through the
// scale subresources of a Deployment and of StatefulSets. Nodes that own knowledge bases are
// drained before they are removed. What is decided, and why, the nodes know; see
// docs/guides/autoscaling.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Getenv, os.Stderr)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		fmt.Fprintln(os.Stderr, "granary-autoscaler:", err)
		os.Exit(1)
	}
}
