package embed

import (
	"errors"
	"net/http"

	"granary.dev/granary/internal/pipeline/service"
)

// Reasons of a [pipeline.Error] from a remote embedder.
const (
	ReasonRateLimited  = "EMBEDDER_RATE_LIMITED" // retryable; see service.RetryAfter
	ReasonUnavailable  = "EMBEDDER_UNAVAILABLE"  // retryable: no connection, 5xx, answer cut off
	ReasonTimeout      = "EMBEDDER_TIMEOUT"      // retryable
	ReasonUnauthorized = "EMBEDDER_UNAUTHORIZED" // retryable, once an operator has put the key right
	ReasonNotFound     = "EMBEDDER_NOT_FOUND"    // retryable, once the model is there
	ReasonRejected     = "EMBEDDER_REJECTED"     // retryable: the server refuses whatever it is sent
	ReasonWrongDims    = "EMBEDDER_WRONG_DIMS"   // retryable, once the model is the configured one
	ReasonBadResponse  = "EMBEDDER_BAD_RESPONSE" // retryable: the answer makes no sense
)

// refused reports whether a request may have been refused for its texts.
func refused(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	if !ok {
		return false
	}
	switch s.Code {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return mayPass(err)
}

// mayPass reports whether the same request may be taken the next time: some servers fail on
// what they do not take, and all do so now and then.
func mayPass(err error) bool {
	s, ok := errors.AsType[*service.StatusError](err)
	return ok && (s.Code == http.StatusInternalServerError || s.Code == http.StatusFailedDependency)
}
