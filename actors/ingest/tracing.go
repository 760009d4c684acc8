package ingest

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/tracing"
)

// Names of spans, in the order in which a version of a document has them.
const (
	spanFlow     = "kb_creation_flow"    // from when it was added until searches find it
	spanSource   = "source_processing"   // fetched, parsed, cut
	spanDocument = "document_processing" // its chunks written, and found by their words
	spanVectors  = "vector_indexing"
)

// flow begins the span of a run. That of the first one begins when the version was added.
func (j *Job) flow(ctx context.Context) (context.Context, tracing.Span) {
	t := j.Doc.Trace
	if t == nil {
		return ctx, tracing.Span{}
	}
	since := time.Now()
	if j.Doc.Runs <= 1 {
		since = j.Doc.VersionAt
	}
	ctx, span := j.Pipeline.Tracer.Resume(ctx, t.Parent, spanFlow, since)
	span.Text("operation", "kb_creation")
	span.Text("tenant.id", j.Scope.Tenant)
	span.Text("kb.id", j.KB)
	span.Text("user.id", t.By)
	span.Number("document.version", int(j.Doc.Version))
	span.Number("document.run", j.Doc.Runs)
	return ctx, span
}

// stageSpan begins the span of a part of a run.
func (j *Job) stageSpan(ctx context.Context, name string) (context.Context, tracing.Span) {
	ctx, span := tracing.Start(ctx, name)
	span.Text("kb.id", j.KB)
	span.Text("stage", name)
	return ctx, span
}

// failureOf is what a span says of an error; "" for one that is no failure.
func failureOf(ctx context.Context, err error) string {
	switch {
	case err == nil, errors.Is(err, ErrYielded), errors.Is(err, errStopped):
		return ""
	case ctx.Err() != nil:
		return "STOPPED"
	case errors.Is(err, journal.ErrFenced):
		return "MOVED"
	}
	return DocumentError(err).Reason
}
