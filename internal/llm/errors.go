package llm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// ReplyError is a reply that is of no use. Its text continues the sentence "The language model".
type ReplyError string

// Error implements error.
func (e ReplyError) Error() string { return "the language model " + string(e) }

// ErrOutOfTokens means that a reply reached its limit before it was of use.
const ErrOutOfTokens ReplyError = "ran out of output tokens"

// ExceedsContext reports whether the service rejected a prompt as too long.
func ExceedsContext(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	return ok && status.ContextOverflow
}

// isOutage reports whether an error means that the service is unavailable. A service that rejects
// or rate-limits requests is available.
func isOutage(err error) bool {
	if errors.Is(err, errNoOutage) || errors.Is(err, errEmptyReply) || ExceedsContext(err) {
		return false
	}
	status, ok := errors.AsType[*service.StatusError](err)
	return !ok || status.Code >= http.StatusInternalServerError
}

// IsFiltered reports whether the service's content filter has broken off a reply.
func IsFiltered(err error) bool { return errors.Is(err, errNoOutage) }

// IsFailure reports whether the model was called and has failed, unlike a call that was cancelled or not admitted.
func IsFailure(err error) bool {
	_, ok := errors.AsType[*pipeline.Error](err)
	return ok
}

// RejectsImages reports whether a request that failed with err may succeed without its images. Services do not
// agree on a status: llama.cpp responds with 500, and OpenRouter with 404.
func RejectsImages(err error) bool {
	switch {
	case service.IsRejection(err), isMissingEndpoint(err), statusCode(err) == http.StatusUnsupportedMediaType:
		return true
	}
	return errors.Is(err, errFailed) || errors.Is(err, errEmptyReply)
}

// RejectsTools reports whether a request that failed with err may succeed without its tools.
func RejectsTools(err error, haveWorked bool) bool {
	// llama.cpp rejects tools with status 500. Once a call has worked, such an error is an ordinary failure.
	if service.MayBeTransient(err) || errors.Is(err, errFailed) || errors.Is(err, errEmptyReply) {
		return !haveWorked
	}
	return service.IsRejection(err) || isMissingEndpoint(err)
}

// LateReasoningError is the error of an answer whose start has turned out to be reasoning.
func (c *Client) LateReasoningError(cause error) error {
	return c.service.Error("REASONING", cause,
		"sent its reasoning as the answer. Discard this answer and ask again: its reasoning is now filtered.")
}

// OutOfTokensError is the error of a reply that ended before the answer began.
func (c *Client) OutOfTokensError(maxTokens int) error {
	return c.service.Error("OUT_OF_TOKENS", errNoOutage,
		"used all %d output tokens before it answered, probably on reasoning. "+
			"Raise %s.max_tokens, and the request's max_tokens if it is lower.",
		maxTokens, c.service.Settings)
}

// Explain continues the sentence "The language model" for an end user. The log has the advice for operators.
func Explain(err error) string {
	if reply, ok := errors.AsType[ReplyError](err); ok {
		return string(reply)
	}

	status, hasStatus := errors.AsType[*service.StatusError](err)
	switch {
	case ExceedsContext(err):
		return "has too small a context window"
	case hasStatus && status.NeedsResponsesAPI:
		return "needs the Responses API, which its service does not offer"
	case hasStatus:
		return fmt.Sprintf("responded with %v", status)
	case errors.Is(err, errEmptyReply):
		return "sent an empty reply"
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case breaker.IsRejected(err):
		return "is busy or unavailable"
	}
	return fmt.Sprintf("failed (%s)", pipeline.ReasonOf(err))
}

// APIError converts a failure of the LLM, or a rejection by its circuit breaker, to an API error.
func APIError(err error) error {
	if rejected, ok := errors.AsType[*breaker.Error](err); ok {
		if rejected.Reason == breaker.ReasonFull {
			return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonAnswersBusy,
				"This node has reached its limit of concurrent answers. Retry later.").After(time.Second)
		}
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAnswersUnavailable,
			"The language model failed repeatedly, so its circuit breaker is open. Retry later.").
			With("cause", rejected.Reason).After(max(time.Until(rejected.RetryAt), time.Second))
	}
	failed, ok := errors.AsType[*pipeline.Error](err)
	if !ok {
		return err
	}

	out := apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAnswersUnavailable, "%s", failed.Message).
		With("cause", failed.Reason)
	if after, asked := service.RetryAfter(err); asked {
		out = out.After(after)
	}
	return out
}
