package ingest

import (
	"errors"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/service"
)

// DocumentError is what the document's owner is told of a failed run.
func DocumentError(err error) kb.DocumentError {
	if errors.Is(err, journal.ErrFull) {
		return kb.DocumentError{Reason: kb.ReasonStoreFull, Message: "the server's disk is full", Stage: "index", Retryable: true}
	}
	if p, ok := errors.AsType[*pipeline.Error](err); ok {
		return kb.DocumentError{Reason: p.Reason, Message: p.Message, Stage: p.Stage, Retryable: p.Retryable}
	}
	if v, ok := errors.AsType[*journal.VectorStoreError](err); ok {
		return kb.DocumentError{Reason: v.Reason, Message: v.Message, Stage: "index", Retryable: true}
	}
	if errors.Is(err, journal.ErrNotFound) {
		return kb.DocumentError{Reason: "SOURCE_MISSING", Message: "the stored source is gone", Stage: "parse"}
	}
	// Whatever the store or the machine refused now it may grant later.
	return kb.DocumentError{Reason: "STORE_UNAVAILABLE", Message: "the store did not take the result", Stage: "index", Retryable: true}
}

// RetryAfter is how long the failing side asked to wait, 0 when it did not.
func RetryAfter(err error) time.Duration {
	d, ok := service.RetryAfter(err)
	if status, is := errors.AsType[*fetch.StatusError](err); !ok && is {
		d = status.RetryAfter
	}
	return min(d, maxRetryAfter)
}

// IsDependencyOutage reports whether a run failed only because the embedding service or the vector store
// is away, or wrongly set up: the document waits for it as long as it takes.
func IsDependencyOutage(err error) bool {
	if _, ok := errors.AsType[*journal.VectorStoreError](err); ok {
		return true
	}
	p, ok := errors.AsType[*pipeline.Error](err)
	return ok && p.Stage == "embed" && p.Retryable
}

// maxRetryAfter bounds what a stranger's server can make a document wait.
const maxRetryAfter = time.Hour
