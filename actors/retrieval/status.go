package retrieval

import (
	"cmp"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
)

// status records how a search fell short of its request, so that the response says so and is not cached.
type status struct {
	fallback     string // the response's fallback_used
	unavailable  string // the failure that caused the keyword fallback
	message      string // the response's message
	rerankFailed bool
	partial      bool // some texts could not be read

	vectorsTruncated bool // see [search.Plan.VectorsTruncated]
}

// isDegraded reports whether the result must stay out of the caches.
func (s *status) isDegraded() bool {
	return s.fallback != "" || s.rerankFailed || s.partial || s.vectorsTruncated
}

// fallBackToKeywords switches to keyword search because a dependency is unavailable.
func (s *status) fallBackToKeywords(cause string) {
	s.fallback, s.unavailable, s.message = "keyword_search", cause, cause+"; results are from keyword search only"
}

// fallbackStatus returns the fallback method that the search used, if any, and the response message.
func (s *status) fallbackStatus() (method, message string) {
	method, message = s.fallback, s.message
	add := func(fallback, why string) {
		method = cmp.Or(method, fallback)
		if message != "" {
			message += "; "
		}
		message += why
	}

	if s.vectorsTruncated {
		add("partial_vector_search", "the vector search reached its limit, so hits may be missing; narrow the filter")
	}
	if s.rerankFailed {
		add("fusion_order", "the reranking service is unavailable; hits are not reranked")
	}
	return method, message
}

// explainFailure returns the error of a failed search. If the keyword fallback failed, the message names
// the cause of the fallback first.
func (s *status) explainFailure(err error) error {
	kbErr, ok := errors.AsType[*apierror.Error](err)
	if s.unavailable == "" || !ok || kbErr.Code != apierror.CodeUnavailable || grain.IsUnapplied(err) {
		return err
	}
	return apierror.Errorf(kbErr.Code, kbErr.Reason, "%s, and the keyword search fallback failed too: %s",
		s.unavailable, kbErr.Message).After(kbErr.RetryAfter)
}
