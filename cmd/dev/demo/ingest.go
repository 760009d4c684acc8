package main

import (
	"context"
	"io"
	"os"
	"time"

	"granary.dev/granary/cmd/dev/internal/devserver"
)

const (
	knowledgeBase = "documentation"
	// ingestTimeout is the timeout of the whole ingestion, and allows for slow machines.
	ingestTimeout = 20 * time.Minute
)

// ingest adds the files, waits until all are processed, and prints the throughput.
func ingest(ctx context.Context, c *devserver.Client, files []file) error {
	ctx, cancel := context.WithTimeout(ctx, ingestTimeout)
	defer cancel()
	documents := make([]devserver.Document, len(files))
	for i, f := range files {
		documents[i] = devserver.Document{
			Name: f.name,
			Size: f.size,
			Open: func() (io.ReadCloser, error) { return os.Open(f.path) },
		}
	}
	return c.Add(ctx, os.Stdout, knowledgeBase, documents)
}
