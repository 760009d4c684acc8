package ingest

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/tracing"
)

// Span names, in the order of processing.
const (
	spanRun      = "kb_creation_flow"    // from adding a version until it is searchable
	spanSource   = "source_processing"   // fetching, parsing and chunking
	spanDocument = "document_processing" // storing the chunks and building the keyword index
	spanVectors  = "vector_indexing"
)

// startRunSpan starts the span of a run. The first run's span starts when the version was added.
func (j *Job) startRunSpan(ctx context.Context) (context.Context, tracing.Span) {
	t := j.Doc.Trace
	if t == nil {
		return ctx, tracing.Span{}
	}
	since := time.Now()
	if j.Doc.Runs <= 1 {
		since = j.Doc.VersionAt
	}
	ctx, span := j.Pipeline.Tracer.Resume(ctx, t.Parent, spanRun, since)
	span.SetString("operation", "kb_creation")
	span.SetString("tenant.id", j.Scope.Tenant)
	span.SetString("kb.id", j.KB)
	span.SetString("user.id", t.By)
	span.SetInt("document.version", int(j.Doc.Version))
	span.SetInt("document.run", j.Doc.Runs)
	return ctx, span
}

// startStageSpan starts the span of one stage of a run.
func (j *Job) startStageSpan(ctx context.Context, name string) (context.Context, tracing.Span) {
	ctx, span := tracing.Start(ctx, name)
	span.SetString("kb.id", j.KB)
	span.SetString("stage", name)
	return ctx, span
}

// failureOf returns the failure reason for a span, or "" if err is not a failure.
func failureOf(ctx context.Context, err error) string {
	switch {
	case err == nil, errors.Is(err, ErrYielded), errors.Is(err, errStopped):
		return ""
	case ctx.Err() != nil:
		return "STOPPED"
	case errors.Is(err, storeapi.ErrFenced):
		return "MOVED"
	}
	return DocumentError(err).Reason
}
