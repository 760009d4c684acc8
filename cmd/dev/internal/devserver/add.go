package devserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/sync/errgroup"

	"granary.dev/granary/client"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	uploads       = 4 // concurrent uploads
	progressLines = 5
)

// Document is a document to upload.
type Document struct {
	ID   string // assigned when empty
	Name string // its extension determines the media type
	Size int64
	Open func() (io.ReadCloser, error)
}

// Add creates the knowledge base if necessary, adds the documents, and waits until all are processed. It prints
// the progress and the throughput to out.
func (c *Client) Add(ctx context.Context, out io.Writer, knowledgeBase string, documents []Document) error {
	kb, err := c.api.CreateKB(ctx, knowledgeBase)
	if err != nil && connect.CodeOf(err) != connect.CodeAlreadyExists {
		return fmt.Errorf("create the knowledge base: %w", err)
	}
	var bytes int64
	for i := range documents {
		bytes += documents[i].Size
	}
	_, _ = fmt.Fprintf(out, "adding %d documents, %.1f MB\n", len(documents), float64(bytes)/1e6)
	start := time.Now()
	added, err := upload(ctx, kb, documents)
	if err != nil {
		return err
	}
	processed := 0
	for part := range slices.Chunk(added, len(added)/progressLines+1) {
		// The error of a failed document has no code. The summary lists those.
		err := kb.Wait(ctx, part...)
		if e, ok := errors.AsType[*client.Error](err); err != nil && (!ok || e.Code != 0) {
			return fmt.Errorf("follow the processing: %w", err)
		}
		processed += len(part)
		_, _ = fmt.Fprintf(out, "  %4d of %d processed, %5.1f s\n", processed, len(added), time.Since(start).Seconds())
	}
	return summarize(ctx, out, kb, time.Since(start).Seconds(), bytes)
}

func upload(ctx context.Context, kb *client.KB, documents []Document) ([]*granaryv1.Document, error) {
	added := make([]*granaryv1.Document, len(documents))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(uploads)
	for i, d := range documents {
		g.Go(func() error {
			content, err := d.Open()
			if err != nil {
				return err
			}
			defer func() { _ = content.Close() }()
			added[i], err = kb.AddContent(ctx, d.Name, content, func(s *granaryv1.DocumentSpec) { s.DocumentId = d.ID })
			if err != nil {
				return fmt.Errorf("add %s: %w", d.Name, err)
			}
			return nil
		})
	}
	return added, g.Wait()
}

// summarize prints the failed documents and the throughput.
func summarize(ctx context.Context, out io.Writer, kb *client.KB, seconds float64, bytes int64) error {
	var chunks, ready, empty, failed int
	for d, err := range kb.Documents(ctx) {
		if err != nil {
			return err
		}
		switch d.GetState() {
		case granaryv1.DocumentState_DOCUMENT_STATE_READY:
			ready++
			chunks += int(d.GetChunkCount())
		case granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY:
			empty++
		default:
			failed++
			_, _ = fmt.Fprintf(out, "  %s: %s: %s\n",
				d.GetDisplayName(), d.GetError().GetReason(), d.GetError().GetMessage())
		}
	}
	_, err := fmt.Fprintf(
		out,
		"\n%d documents ready, %d without text, %d failed, %d chunks in %.1f s: %.1f documents/s, %.0f chunks/s, %.2f MB/s\n",
		ready,
		empty,
		failed,
		chunks,
		seconds,
		float64(ready+empty+failed)/seconds,
		float64(chunks)/seconds,
		float64(bytes)/1e6/seconds,
	)
	return err
}
