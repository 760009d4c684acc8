package prompts

import (
	"context"
	"fmt"

	"granary.dev/granary/internal/llm"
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
	noConclusion      = "The parts of the answer have no conclusion"
)

const (
	errNoToolCall llm.ReplyError = "made no tool call"
	errNoQueries  llm.ReplyError = "wrote no usable query"
	errPaused     llm.ReplyError = "was too slow for that the last time"
)

// reportFallback logs a fallback, and returns it for the answer.
func (w *Writer) reportFallback(ctx context.Context, fallback string, cause error) Fallback {
	w.config.Log.WarnContext(ctx, "an answer uses a fallback", "fallback", fallback, "error", cause)
	return Fallback{Message: fmt.Sprintf("%s, because the language model %s.", fallback, llm.Explain(cause))}
}
