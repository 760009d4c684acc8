package answerer

import (
	"context"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/pipeline/answer"
)

// SQLWriter implements [answering.LLM].
func (a answerer) SQLWriter(ctx context.Context, q answering.Question, e *evidence.Evidence) evidence.SQLWriter {
	return func(tables, failure string) (string, bool) {
		defer a.countTokens(*q.Used, q.Used)

		request := answer.SQLRequest{Dialect: tools.SQLRules, Tables: tables, Failure: failure}
		sql := a.writer.WriteSQL(ctx, questionOf(q, nil), request)
		reportFallback(e, sql.Fallback)
		return sql.Query, !sql.Needless
	}
}
