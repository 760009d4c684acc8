package actors

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// build makes what a generation shows of a document, from the version that searches see.
type build struct {
	job
	generation kb.Generation
	serving    bool   // it is the one that serves, and the document is found by its words only
	begun      *recut // by an earlier run; nil: nothing
	fresh      string // attempt for chunks cut anew
	kept       *kb.DocumentError
	cancel     context.CancelFunc
}

// recut is a version that was cut anew, and is not embedded yet.
type recut struct {
	generation int64
	from       string // attempt of the version that searches see
	attempt    string
	content    kb.Content
}

type builtMsg struct {
	of      *kbWork
	build   *build
	event   *kb.DocumentBuilt
	segment *search.Segment // of the generation that serves
	begun   *recut
	err     error
}

// of reports whether a document still has what is being built from.
func (b *build) of(d *kb.Document) bool {
	return d != nil && d.State != kb.StateDeleting && d.Live != nil && d.Live.Attempt == b.doc.Live.Attempt
}

func (b *build) run(ctx context.Context) (m *builtMsg) {
	m = &builtMsg{build: b}
	defer func() {
		m.begun = b.begun
		if p := recover(); p != nil {
			m.err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	if m.err = b.cut(ctx); m.err != nil {
		return m
	}
	live := *b.doc.Live
	if b.begun != nil {
		live.Attempt, live.Content = b.begun.attempt, b.begun.content
	}
	rows, err := readChunks(ctx, b.deps.Chunks, b.scope, live.Attempt)
	if len(rows) == 0 {
		b.begun = nil
	}
	if err == nil && (len(rows) == 0 || b.begun == nil && len(rows) != live.Chunks) {
		err = fmt.Errorf("%w: attempt %s has %d chunks, the journal says %d", journal.ErrCorrupt, live.Attempt, len(rows), live.Chunks)
	}
	if err != nil {
		m.err = err
		return m
	}
	live.Chunks, live.Embedded, live.Generation = len(rows), true, b.generation.ID
	live.Model, live.Vectors = b.deps.Embedder.Model(), b.generation.Vectors
	embeddings, err := b.embedAll(ctx, rows, live.Title, live.Attempt)
	refused := withoutVectors(embeddings)
	if err == nil && b.vectors != "" {
		if err = b.putBeside(ctx, live, embeddings); err == nil {
			embeddings = make([]pipeline.Embedding, len(rows)) // the index has words only
		}
	}
	if err == nil && b.serving {
		m.segment, err = search.BuildSegment([]search.SegmentDoc{segmentDoc(b.doc, live.Version, live.Attempt, live.Content, pipelineChunks(rows), embeddings)})
	}
	if err == nil && refused != "" && !slices.Contains(live.Warnings, refused) {
		live.Warnings = append(slices.Clip(live.Warnings), refused)
	}
	m.event = &kb.DocumentBuilt{ID: b.doc.ID, Generation: b.generation.ID, From: b.doc.Live.Attempt, Live: live, Kept: b.kept}
	m.err = err
	return m
}

// cut reads the source again and cuts it as the generation wants it, unless that is done. A
// source of which that gives nothing keeps the chunks that it has.
func (b *build) cut(ctx context.Context) error {
	if b.begun != nil || b.serving || b.generation.Chunking == nil {
		return nil
	}
	live := b.doc.Live
	parsed, chunks, err := b.parse(ctx, kb.Source{Blob: live.Blob, Size: b.doc.Source.Size})
	if err == nil && len(chunks) == 0 {
		err = &pipeline.Error{Stage: "parse", Reason: reasonNoText, Message: "no text was found in it when it was read again"}
	}
	if err != nil {
		why := documentError(err)
		if ctx.Err() != nil || why.Retryable {
			return err
		}
		b.kept = &why
		return nil
	}
	r := &recut{generation: b.generation.ID, from: live.Attempt, attempt: b.fresh, content: contentOf(parsed)}
	ended := b.deps.runs.begin(b.scope, r.attempt)
	defer ended()
	attempt := journal.Attempt{Scope: b.scope, Document: b.doc.ID, Version: live.Version, ID: r.attempt}
	if err := b.deps.Chunks.PutChunks(ctx, b.fence, attempt, chunkRows(chunks, r.content.Title, b.deps.Embedder.Model())); err != nil {
		_, left := b.deps.Chunks.DeleteAttempts(context.WithoutCancel(ctx), b.scope, []string{r.attempt})
		return errors.Join(err, left)
	}
	b.begun = r
	return nil
}

// reasonNoText is why a document keeps its chunks although it can be read.
const reasonNoText = "NO_TEXT"

// putBeside writes the vectors into the store that the generation has them in.
func (b *build) putBeside(ctx context.Context, live kb.Live, embeddings []pipeline.Embedding) error {
	store, err := b.deps.vectorStore()
	if err != nil {
		return err
	}
	w := pointWriter{deps: b.deps, store: store, fence: b.fence, model: b.deps.Embedder.Model(), shared: true,
		attempt: journal.Attempt{Scope: b.scope, Document: b.doc.ID, Version: live.Version, ID: live.Attempt}}
	return w.write(ctx, pointsOf(embeddings))
}

// embedAll embeds all chunks, and makes way between two batches for documents that people add.
func (b *build) embedAll(ctx context.Context, rows []journal.Chunk, title, attempt string) ([]pipeline.Embedding, error) {
	embeddings := make([]pipeline.Embedding, len(rows))
	for from := 0; from < len(rows); from += embedBatch {
		if b.progressed && !b.place.keeps(kb.NeedOther) {
			return nil, errMadeWay
		}
		to := min(from+embedBatch, len(rows))
		if _, err := b.embed(ctx, rows[from:to], embeddings[from:to], title); err != nil {
			return nil, err
		}
	}
	_, embedded, err := b.deps.Chunks.CountChunks(ctx, b.scope, attempt, b.deps.Embedder.Model())
	if err == nil && embedded != len(rows) {
		err = vectorsMissing(embedded, len(rows))
	}
	return embeddings, err
}
