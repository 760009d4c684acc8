package answer

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// Fallback reports that a lesser method replaced the intended one. The zero value means that none did.
type Fallback struct {
	Message string // a sentence with the cause, which quotes nothing from the service but its error code
	Partial bool   // the model got less than the question needs
}

// The fallbacks, as the start of their message.
const (
	queriesByRules    = "Rules wrote the search queries"
	researchByQueries = "Research could only search, and not read, count or list documents"
	noSecondSearch    = "There was no second search"
	shorterPrompt     = "The prompt was shortened"
	withoutImages     = "The figures were not sent as images"
)

// replyError is a reply that is of no use. Its text continues the sentence "The language model".
type replyError string

// Error implements error.
func (e replyError) Error() string { return "the language model " + string(e) }

const (
	errNoToolCall     replyError = "made no tool call"
	errNoQueries      replyError = "wrote no usable query"
	errOutOfTokens    replyError = "ran out of output tokens"
	errRewritesPaused replyError = "was too slow for the last rewrites"
)

// reportFallback logs a fallback, and returns it for the answer.
func (w *Writer) reportFallback(ctx context.Context, fallback string, cause error) Fallback {
	w.config.Log.WarnContext(ctx, "an answer uses a fallback", "fallback", fallback, "error", cause)
	return Fallback{Message: fmt.Sprintf("%s, because the language model %s.", fallback, describeCause(cause))}
}

// describeCause continues the sentence "The language model" for an end user. The log has the advice for operators.
func describeCause(err error) string {
	if reply, ok := errors.AsType[replyError](err); ok {
		return string(reply)
	}

	status, hasStatus := errors.AsType[*service.StatusError](err)
	switch {
	case exceedsContext(err):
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
