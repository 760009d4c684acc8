package node

import (
	"context"
	"fmt"
	"io"

	"granary.dev/granary/cmd/internal/devllm"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/gateway/console/signin"
)

// prepareDevServer sets up a development server, and writes its tokens before it serves.
func (n *Node) prepareDevServer(context.Context) error {
	if !n.cfg.Dev || n.listener == nil {
		return nil
	}

	n.dev = &devserver.Server{
		URL:       n.URL(),
		Data:      n.cfg.Data,
		Authority: n.auth,
		Link:      new(signin.Link),
		LLM:       devllm.LLM{Provider: n.cfg.Answers.Provider, Model: n.cfg.Answers.Model},
		Logger:    n.log,
	}
	return n.dev.WriteTokens()
}

// Welcome prints the server's address and, for a development server, the first commands to try.
func (n *Node) Welcome(out io.Writer) error {
	if n.listener == nil {
		work := "hosts partitions"
		if n.cfg.isWorkerOnly() {
			work = "processes documents for other nodes"
		}
		_, err := fmt.Fprintf(out, "granary is running as node %s; it %s and does not serve the API\n",
			n.cfg.Node, work)
		return err
	}

	if !n.cfg.Dev {
		_, err := fmt.Fprintf(out, "granary serves on %s\n", n.Addr())
		return err
	}
	return n.dev.Welcome(out)
}
