package node

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/memory"
	"granary.dev/granary/internal/search"
)

func (c *Completed) checkMemory() error {
	if n := c.Memory.Indexes; n != 0 && n < memory.MinForIndexes {
		return configErrorf("memory.indexes: %d bytes is below the minimum of %d (16 MiB)", n, memory.MinForIndexes)
	}
	return nil
}

func (c *Completed) memoryDemand() memory.Demand {
	d := memory.Demand{
		Parsers:    memory.Parsers{Count: c.Parse.Workers, Bytes: c.Parse.MemoryBytes},
		WorkerOnly: c.isWorkerOnly(),
	}

	// The parsers of a node that is only a gateway are its import workers, and those of attachments.
	if !c.processesDocuments() {
		d.MaxParsers = importWorkers
	}
	return d
}

// fitContainer keeps the server and its parsers within the container's memory limit, if there is one.
func (c *Completed) fitContainer(log *slog.Logger) {
	parsers := c.memoryDemand().FitContainer(log)
	c.Parse.Workers, c.Parse.MemoryBytes = parsers.Count, parsers.Bytes
}

// limitIndexMemory keeps the search indexes within memory.indexes until the node stops.
func (n *Node) limitIndexMemory() (*search.Memory, error) {
	dir := filepath.Join(n.cfg.Data, "cache", "vectors")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	m := search.NewMemory(cmp.Or(n.cfg.Memory.Indexes, memory.DefaultForIndexes()), dir, n.log)
	n.spawn("indexes", func(ctx context.Context) { m.Run(ctx, n.shrink) })
	n.spawn("garbage collection", memory.PaceCollector)
	return m, nil
}
