package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// Build reindexes one document for a generation, from the document's live version.
type Build struct {
	Job
	Generation      kb.Generation
	Serving         bool              // Generation is the serving one, in which the document lacks vectors of its model
	ReplacesInterim bool              // the document has interim vectors, and its ingestion was charged to the rate limit
	Rechunked       *Rechunked        // chunks stored by an earlier run; nil: none
	NewAttempt      string            // attempt ID to use if the document is rechunked
	rechunkErr      *kb.DocumentError // why the document keeps its current chunks
	Cancel          context.CancelFunc
	Speed           *Speed       // measures the embedding; may be nil
	embedded        atomic.Int64 // chunks so far
}

// Rechunked is a version whose new chunks are stored but not embedded yet.
type Rechunked struct {
	Generation int64
	From       string // attempt of the live version
	Attempt    string
	content    kb.Content
	chunks     int
}

// BuildResult is the outcome of [Build.Run]. Event and Segment are valid only if Err is nil.
type BuildResult struct {
	Build     *Build
	Event     *kb.DocumentBuilt
	Segment   *search.Segment // set if the generation is the serving one
	Rechunked *Rechunked      // for the next run to resume from
	Err       error
}

// Matches reports whether the build's source version is still the document's live version.
func (b *Build) Matches(d *kb.Document) bool {
	return d != nil && d.State != kb.StateDeleting && d.Live != nil && d.Live.Attempt == b.Doc.Live.Attempt
}

// ChunksDone returns how many chunks a running build has embedded.
func (b *Build) ChunksDone() int { return int(b.embedded.Load()) }

// Run performs the build.
func (b *Build) Run(ctx context.Context) (m *BuildResult) {
	m = &BuildResult{Build: b}
	defer func() { m.Rechunked = b.Rechunked }()

	if m.Err = b.rechunk(ctx); m.Err != nil {
		return m
	}
	live := b.target()
	rows, err := storeio.ReadChunks(ctx, b.Pipeline.Chunks, b.Scope, live.Attempt)
	if len(rows) == 0 {
		b.Rechunked = nil
	}
	if err == nil && (len(rows) == 0 || b.Rechunked == nil && len(rows) != live.Chunks) {
		err = fmt.Errorf("%w: attempt %s has %d chunks, the journal says %d",
			storeapi.ErrCorrupt, live.Attempt, len(rows), live.Chunks)
	}
	if err != nil {
		m.Err = err
		return m
	}
	live.Chunks = len(rows)
	embeddings, err := b.embedAll(ctx, rows, live.Title, live.Attempt)
	refused := b.refusedChunksWarning(embeddings)
	if err == nil && b.Vectors != "" {
		attempt := storeapi.Attempt{Scope: b.Scope, Document: b.Doc.ID, Version: live.Version, ID: live.Attempt}
		if err = b.writePoints(ctx, attempt, true, embeddings); err == nil {
			embeddings = make([]pipeline.Embedding, len(rows)) // the local index gets keywords only
		}
	}
	if err == nil && b.Serving {
		m.Segment, err = search.BuildSegment(
			[]search.SegmentDoc{
				storeio.SegmentDoc(
					b.Doc,
					live.Version,
					live.Attempt,
					live.Content,
					storeio.PipelineChunks(rows),
					embeddings,
				),
			},
		)
	}
	if err == nil && refused != "" && !slices.Contains(live.Warnings, refused) {
		live.Warnings = append(slices.Clip(live.Warnings), refused)
	}
	m.Event, m.Err = b.event(live), err
	return m
}

// target returns the content that the document gets in the generation, once it has its chunks.
func (b *Build) target() kb.Live {
	live := *b.Doc.Live
	if r := b.Rechunked; r != nil {
		live.Attempt = r.Attempt
		live.Content = r.content
		live.Chunks = r.chunks
	}

	live.Embedded = true
	live.Generation = b.Generation.ID
	live.Model = b.Model.Name()
	live.Vectors = b.Generation.Vectors
	return live
}

func (b *Build) event(live kb.Live) *kb.DocumentBuilt {
	return &kb.DocumentBuilt{
		ID:         b.Doc.ID,
		Generation: b.Generation.ID,
		From:       b.Doc.Live.Attempt,
		Live:       live,
		Kept:       b.rechunkErr,
	}
}

// needsChunks reports whether the source must be parsed and chunked again.
func (b *Build) needsChunks() bool {
	return b.Rechunked == nil && !b.Serving && b.Generation.Chunking != nil
}

// newRechunked describes the chunks of NewAttempt.
func (b *Build) newRechunked(content kb.Content, chunks int) *Rechunked {
	return &Rechunked{
		Generation: b.Generation.ID,
		From:       b.Doc.Live.Attempt,
		Attempt:    b.NewAttempt,
		content:    content,
		chunks:     chunks,
	}
}

// rechunk parses the source again and stores chunks with the generation's settings, if that is needed. If
// the source fails permanently or would lose text, the document keeps its current chunks.
func (b *Build) rechunk(ctx context.Context) error {
	if !b.needsChunks() {
		return nil
	}
	live := b.Doc.Live
	b.reindexing = true
	parsed, chunks, err := b.parse(ctx, kb.Source{Blob: live.Blob, Size: b.Doc.Source.Size})
	if err == nil {
		err = b.checkLoss(ctx, parsed, chunks)
	}
	if err != nil {
		why := DocumentError(err)
		if ctx.Err() != nil || why.Retryable {
			return err
		}
		b.rechunkErr = &why
		return nil
	}
	r := b.newRechunked(b.contentOf(parsed), len(chunks))
	ended := b.Pipeline.Runs.Begin(b.Scope, r.Attempt)
	defer ended()
	attempt := storeapi.Attempt{Scope: b.Scope, Document: b.Doc.ID, Version: live.Version, ID: r.Attempt}
	if err := b.Pipeline.Chunks.PutChunks(
		ctx,
		b.Fence,
		attempt,
		chunkRows(chunks, r.content.Title, b.Model.Name()),
	); err != nil {
		_, cleanupErr := b.Pipeline.Chunks.DeleteAttempts(context.WithoutCancel(ctx), b.Scope, []string{r.Attempt})
		return errors.Join(err, cleanupErr)
	}
	b.Rechunked = r
	return nil
}

// embedAll embeds all chunks. Between batches it yields to newly added documents.
func (b *Build) embedAll(
	ctx context.Context,
	rows []storeapi.Chunk,
	title, attempt string,
) ([]pipeline.Embedding, error) {
	if err := b.loadVectors(ctx, vectorSource{blob: b.Doc.Live.Blob}, b.Doc.Live.MediaType, len(rows)); err != nil {
		return nil, err
	}
	embeddings := make([]pipeline.Embedding, len(rows))
	b.prepaid = b.ReplacesInterim
	for from := 0; from < len(rows) && !b.Model.IsNone(); from += EmbedBatch {
		if b.progressed && !b.Permit.Retain(kb.PendingReindex) {
			return nil, ErrYielded
		}
		to, began := min(from+EmbedBatch, len(rows)), time.Now()
		computed, err := b.embedBatch(ctx, rows[from:to], embeddings[from:to], title)
		if err != nil {
			return nil, err
		}
		b.embedded.Store(int64(to))
		b.Speed.record(len(computed), time.Since(began))
	}
	embedded, err := b.countEmbedded(ctx, attempt)
	if err == nil && embedded != len(rows) {
		err = vectorsMissingError(embedded, len(rows))
	}
	return embeddings, err
}
