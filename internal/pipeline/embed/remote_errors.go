package embed

import (
	"errors"
	"net/http"

	"granary.dev/granary/internal/pipeline/service"
)

// Reasons of a [pipeline.Error] from a remote embedder.
const (
	ReasonRateLimited  = "EMBEDDER_RATE_LIMITED" // retryable; see service.RetryAfter
	ReasonUnavailable  = "EMBEDDER_UNAVAILABLE"  // retryable: no connection, 5xx or truncated response
	ReasonTimeout      = "EMBEDDER_TIMEOUT"      // retryable
	ReasonUnauthorized = "EMBEDDER_UNAUTHORIZED" // retryable, once an operator has fixed the key
	ReasonNotFound     = "EMBEDDER_NOT_FOUND"    // retryable, once the model is installed
	ReasonRejected     = "EMBEDDER_REJECTED"     // retryable: the server rejects every request
	ReasonWrongDims    = "EMBEDDER_WRONG_DIMS"   // retryable, once the model is the configured one
	ReasonBadResponse  = "EMBEDDER_BAD_RESPONSE" // retryable: malformed response
)

// isRejection reports whether a request may have been rejected because of its texts.
func isRejection(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	if !ok {
		return false
	}
	switch s.Code {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return mayBeTransient(err)
}

// mayBeTransient reports whether a rejection might not recur. Some servers return these statuses
// for input that they reject, and all do for occasional failures.
func mayBeTransient(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	return ok && (s.Code == http.StatusInternalServerError || s.Code == http.StatusFailedDependency)
}
