package ingest

import (
	"context"
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fieldtext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// parseSource extracts the text of a source. blob is its id, or "" for that of the newest version.
//
// A record needs no sandbox: its size is bounded, and it is only decoded as the API has decoded it before.
func (j *Job) parseSource(ctx context.Context, r ParseRequest, blob string) (*pipeline.Parsed, error) {
	r.Tenant = j.Scope.Tenant
	r.Name = j.Doc.Name
	r.MediaType = j.Doc.MediaType
	r.Scan.OnlyScans = j.OnlyScans
	r.Scan.FindsHardPages = j.Vision.MaxPages > 0 || j.CountsHardPages
	if r.MediaType != kb.RecordType {
		return j.parseFile(ctx, r, blob)
	}

	if r.Size > record.MaxSourceBytes {
		return nil, core.Failf(core.ReasonTooLarge, "a record can have %d MiB", record.MaxSourceBytes>>20)
	}
	source := make([]byte, r.Size)
	if _, err := io.ReadFull(r.Body, source); err != nil {
		return nil, fmt.Errorf("read a record: %w", err)
	}

	// A reindex reads the searchable version. If there is a newer one, the name and metadata belong to that.
	d := j.Doc
	if blob != "" && d.Source.Blob != "" && blob != d.Source.Blob {
		d = &kb.Document{ID: d.ID}
	}

	opened, err := record.Open(string(source), d)
	if err != nil {
		return nil, core.Failf(core.ReasonMalformed, "%v", err)
	}
	return fieldtext.Parse(opened.Render(j.Fields)), nil
}
