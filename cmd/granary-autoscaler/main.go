// Command granary-autoscaler scales the workloads of a Granary cluster on Kubernetes to the sizes that the
// cluster recommends. It is a separate program and module, so that granary does not depend on the Kubernetes
// client.
//
// Every 30 seconds, it fetches the cluster's scaling plan and applies it through the scale subresources of a
// Deployment and of StatefulSets. It drains nodes that own knowledge bases before it removes them. The nodes
// make the decisions and give the reasons; see docs/guides/autoscaling.md.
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
