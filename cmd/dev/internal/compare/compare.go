// Package compare runs two binaries on the same inputs, and lists what only the old one has. It needs no labels, so it
// also shows the losses that a better average score hides.
package compare

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Inputs are what both binaries get.
type Inputs struct {
	Collections []Collection
	Imports     []Import
}

// Collection is the documents of one knowledge base, each with an ID, and the questions about them.
type Collection struct {
	Name      string
	Documents []devserver.Document
	Questions []Question
}

// Question is a query with known evidence.
type Question struct {
	Text       string
	IsAnswered func(hits []*granaryv1.Hit) bool
}

// Import is a table for granary doc import. Its queries are derived from its records.
type Import struct {
	Name string
	Path string
}

// Options name the binaries and the configuration file of their servers, which may be empty.
type Options struct {
	Old, New string
	Config   string
	Progress io.Writer
}

// defaultConfig turns off what depends on the machine, or keeps working in the background.
const defaultConfig = `
embedding: {provider: builtin, second_model: none}
ocr: {provider: none}
`

// Run starts both binaries on new data folders, and compares them.
func Run(ctx context.Context, o Options, in Inputs) (*Report, error) {
	if o.Config == "" {
		dir, err := os.MkdirTemp("", "granary-compare-")
		if err != nil {
			return nil, err
		}
		defer func() { _ = os.RemoveAll(dir) }()

		o.Config = filepath.Join(dir, "granary.yaml")
		if err := os.WriteFile(o.Config, []byte(defaultConfig), 0o600); err != nil {
			return nil, err
		}
	}

	c := &comparison{report: &Report{}, progress: o.Progress}
	flags := []string{"--config", o.Config, "--tier", "unlimited"}
	return c.report, devserver.Run(ctx, o.Old, "", flags, func(older *devserver.Client) error {
		return devserver.Run(ctx, o.New, "", flags, func(newer *devserver.Client) error {
			c.servers = [2]*devserver.Client{older, newer}
			return c.run(ctx, in)
		})
	})
}

// comparison is one run.
type comparison struct {
	servers  [2]*devserver.Client // the old and the new one
	report   *Report
	progress io.Writer
}

func (c *comparison) run(ctx context.Context, in Inputs) error {
	for i, collection := range in.Collections {
		_, _ = fmt.Fprintf(c.progress, "adding %s: %d documents\n", collection.Name, len(collection.Documents))
		if err := c.compareCollection(ctx, fmt.Sprint("collection-", i), collection); err != nil {
			return fmt.Errorf("%s: %w", collection.Name, err)
		}
	}

	for i, table := range in.Imports {
		_, _ = fmt.Fprintf(c.progress, "importing %s\n", table.Name)
		if err := c.compareImport(ctx, fmt.Sprint("import-", i), table); err != nil {
			return fmt.Errorf("%s: %w", table.Name, err)
		}
	}
	return nil
}
