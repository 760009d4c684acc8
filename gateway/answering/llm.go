package answering

import (
	"log/slog"
	"time"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Metrics counts the answers of an LLM.
type Metrics interface {
	// Ended counts an answer once for all its calls.
	Ended(outcome v1.AnswerOutcome, took time.Duration)
	Failed(took time.Duration)
	AddTokens(input, output int64)
}

// LLM is a language model that answers questions. It is safe for concurrent use.
type LLM struct {
	*prompts.Writer
	metrics Metrics
	log     *slog.Logger
}

// NewLLM returns an LLM that is worth keeping, because it learns the habits of its model.
func NewLLM(model *llm.Client, metrics Metrics) *LLM {
	return &LLM{Writer: prompts.New(model), metrics: metrics, log: model.Config.Log}
}
