package actors

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/tracing"
)

// Names of spans, in the order in which a version of a document has them.
const (
	spanFlow     = "kb_creation_flow"    // from when it was added until searches find it
	spanSource   = "source_processing"   // fetched, parsed, cut
	spanDocument = "document_processing" // its chunks written, and found by their words
	spanVectors  = "vector_indexing"
)

// followed is how many documents of one call have their processing in its trace. A draft may
// bring a thousand, which nobody could look through.
const followed = 10

// follow has the processing of what a call adds belong to its trace. The journal keeps that, so
// that it holds after a restart, too, and on another node.
func follow(c call, by string, events []kb.Event) {
	parent := tracing.Parent(c.Context())
	if parent == "" {
		return
	}
	left := followed
	for _, e := range events {
		if added, ok := e.(*kb.DocumentAdded); ok && left > 0 {
			added.Trace = &kb.Trace{Parent: parent, By: by}
			left--
		}
	}
}

// flow begins the span of a run. That of the first one begins when the version was added.
func (j *job) flow(ctx context.Context) (context.Context, tracing.Span) {
	t := j.doc.Trace
	if t == nil {
		return ctx, tracing.Span{}
	}
	since := time.Now()
	if j.doc.Runs <= 1 {
		since = j.doc.VersionAt
	}
	ctx, span := j.deps.Tracer.Resume(ctx, t.Parent, spanFlow, since)
	span.Text("operation", "kb_creation")
	span.Text("tenant.id", j.scope.Tenant)
	span.Text("kb.id", j.kbID)
	span.Text("user.id", t.By)
	span.Number("document.version", int(j.doc.Version))
	span.Number("document.run", j.doc.Runs)
	return ctx, span
}

// stageSpan begins the span of a part of a run.
func (j *job) stageSpan(ctx context.Context, name string) (context.Context, tracing.Span) {
	ctx, span := tracing.Start(ctx, name)
	span.Text("kb.id", j.kbID)
	span.Text("stage", name)
	return ctx, span
}

// failureOf is what a span says of an error; "" for one that is no failure.
func failureOf(ctx context.Context, err error) string {
	switch {
	case err == nil, errors.Is(err, errMadeWay), errors.Is(err, errStopped):
		return ""
	case ctx.Err() != nil:
		return "STOPPED"
	case errors.Is(err, journal.ErrFenced):
		return "MOVED"
	}
	return documentError(err).Reason
}
