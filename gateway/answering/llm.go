package answering

import (
	"context"
	"time"

	"granary.dev/granary/gateway/evidence"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// LLM is the language model. Each method adds the tokens that it used to [Question.Used], also if it fails. An error of
// a callback is returned as it is; others are a *apierror.Error, or the context's.
type LLM interface {
	// Budget returns how much text the LLM reads.
	Budget() evidence.Budget
	// Fit returns how many of the first hits one prompt holds. It makes no call.
	Fit(q Question, e *evidence.Evidence) int

	// Plan derives the queries to search for in addition to the question.
	Plan(ctx context.Context, q Question) Plan
	// Rephrase writes other queries than those that were tried. languages are those of the documents, if known.
	Rephrase(ctx context.Context, q Question, tried, languages []string) Rephrased
	// SQLWriter returns a function that asks the LLM for a query over tables, and reports its failures to e.
	SQLWriter(ctx context.Context, q Question, e *evidence.Evidence) evidence.SQLWriter
	// Research lets the LLM call tools, and keeps the evidence that it chose.
	Research(ctx context.Context, q Question, r *evidence.Research) error
	// Answer calls tell with each statement as soon as it is complete and checked.
	Answer(
		ctx context.Context,
		q Question,
		e *evidence.Evidence,
		tell func(*v1.AnswerStatement) error,
	) (*v1.AnswerEnd, error)

	// RecordOutcome counts an answer in the metrics, once for all its calls.
	RecordOutcome(outcome v1.AnswerOutcome, took time.Duration)
}

// Question is what every call of the LLM may need besides passages.
type Question struct {
	Text         string
	History      []*v1.Turn
	Instructions string
	Style        string
	MaxTokens    int
	Now          time.Time // in the user's zone
	Used         *TokenUsage
}

// TokenUsage counts the LLM tokens of one answer.
type TokenUsage struct {
	Input, Output int64
	Estimated     bool
	Allowance     int64 // what the tenant had left when the answer began; 0: no limit
}

func (u *TokenUsage) isSpent() bool { return u.Allowance > 0 && u.Input+u.Output >= u.Allowance }

// Plan lists search queries.
type Plan struct {
	Queries    []string
	Standalone string // the question as the LLM rewrote it, or ""
	Intent     evidence.Intent
	Note       string // says why rules wrote the queries in place of the LLM, or ""
}

// Rephrased prepares a second search. Any field may be empty.
type Rephrased struct {
	Queries []string
	Refusal string // in the user's language, in case that search fails too
	Note    string // says why the LLM could not be asked
}
