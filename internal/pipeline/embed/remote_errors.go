package embed

import (
	"errors"
	"net/http"
	"slices"

	"granary.dev/granary/internal/pipeline"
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

// isTooLarge reports whether a request exceeds the account's rate limit by itself.
func isTooLarge(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	return ok && s.TooLarge
}

// isRateLimited reports whether a request was refused that may pass later.
func isRateLimited(err error) bool {
	return pipeline.ReasonOf(err) == ReasonRateLimited && !isTooLarge(err)
}

// isMissingRoute reports whether a status may come from a proxy that does not forward the path.
func isMissingRoute(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	if !ok {
		return false
	}
	redirect := s.Code >= http.StatusMultipleChoices && s.Code < http.StatusBadRequest
	return redirect ||
		slices.Contains(
			[]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed},
			s.Code,
		)
}
