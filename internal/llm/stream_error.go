package llm

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/service"
)

// streamError is a failure that a service reports after status 200. Its message may quote tenant data.
type streamError struct {
	Type    any `json:"type"`
	Code    any `json:"code"` // OpenRouter sends an HTTP status
	Message any `json:"message"`
}

var (
	rateLimitCode = lazyregexp.New(`rate_limit|too_many_requests|\b429\b`)
	// askedWait matches OpenAI's "try again in 1m2.5s" and Azure's "retry after 7 seconds".
	askedWait = lazyregexp.New(`(?i)(?:try again in|retry after) ((?:[\d.]+ ?(?:ms|s|m|h))+)`)
)

// failure returns the error that the same failure would have been with a status of its own.
func (s *stream) failure(e streamError) error {
	message, _ := e.Message.(string)
	return s.client.WithMessage(s.classify(e), message)
}

func (s *stream) classify(e streamError) error {
	codes := fmt.Sprint(e.Type, " ", e.Code)
	switch {
	case e.Code == "context_length_exceeded" && s.reader.read == 0:
		s.accepted = false
		overflow := &service.StatusError{
			Code:            http.StatusBadRequest,
			Detail:          " context_length_exceeded",
			ContextOverflow: true,
		}
		return s.client.Error("REJECTED", overflow, "has too small a context window.")

	case strings.Contains(codes, "insufficient_quota"), e.Type == "billing_error":
		s.accepted = s.reader.read > 0
		status := &service.StatusError{Code: http.StatusTooManyRequests, NoCredit: true}
		return s.client.Error("RATE_LIMITED", status,
			"says that the account has no credit or quota left. Check its billing.")

	case rateLimitCode.MatchString(codes):
		s.accepted = s.reader.read > 0
		return s.client.Error("RATE_LIMITED", parseRateLimit(fmt.Sprint(e.Message)), "is rate limiting requests.")
	}
	return s.client.Error("UNAVAILABLE", errFailed, "failed mid-response.")
}

// parseRateLimit returns a rate limit with the wait that its message asks for.
func parseRateLimit(message string) error {
	status := &service.StatusError{
		Code:     http.StatusTooManyRequests,
		TooLarge: strings.Contains(message, "Request too large"),
	}

	if match := askedWait.FindStringSubmatch(message); match != nil {
		if wait, err := time.ParseDuration(strings.ReplaceAll(match[1], " ", "")); err == nil {
			return &service.RetryAfterError{After: min(wait, time.Hour), Err: status}
		}
	}
	return status
}
