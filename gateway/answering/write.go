package answering

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// write calls emit with each statement as soon as it is complete and checked. An error of emit is returned as it is;
// others are a *apierror.Error, or the context's.
func (j *Job) write(ctx context.Context, c *Context, emit func(*v1.AnswerStatement) error) (*v1.AnswerEnd, error) {
	began := time.Now()
	end, err := j.LLM.Write(ctx, questionWith(j.questionFor(c), c.Evidence), func(s answercheck.Statement) error {
		return emit(statementOf(s, c.Hits))
	})
	if llm.IsFailure(err) {
		j.LLM.metrics.Failed(time.Since(began))
		j.LLM.log.WarnContext(ctx, "failed to generate an answer", "error", err)
	}
	if err != nil {
		return nil, llm.APIError(err)
	}

	c.report(end.Fallback)
	c.report(end.ImageFallback)
	if end.Unread > 0 {
		c.Gaps = append(c.Gaps, fmt.Sprintf("A limit was reached before the last %d of %d passages were read.",
			end.Unread, c.Required))
	}
	out := &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_ANSWERED, CutShort: end.Truncated, Model: end.Model}
	for _, hit := range end.Images {
		out.ImageHits = append(out.ImageHits, int32(hit))
	}

	switch {
	case end.Refused || end.Cited+end.Uncited == 0:
		out.Outcome = v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND
	case end.Cited == 0:
		out.Outcome, out.Message = v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED, "The answer cites no sources and may be hallucinated."
	case end.Partial:
		c.Gaps = append(c.Gaps, "The retrieved passages may answer only a part of the question.")
	}
	return out, nil
}

func statementOf(s answercheck.Statement, hits []*v1.Hit) *v1.AnswerStatement {
	out := &v1.AnswerStatement{Text: s.Text, Uncited: len(s.Passages) == 0, UnsupportedFigures: s.Unsupported}
	for _, n := range s.Passages {
		h := hits[n-1]
		out.Citations = append(out.Citations, &v1.Citation{
			Hit:      int32(n),
			Document: h.GetDocument(),
			Version:  h.GetVersion(),
			Start:    h.GetStart(),
			End:      h.GetEnd(),
			Page:     h.GetPage(),
			Rows:     s.RowsCiting(n),
			Figure:   h.GetFigure(),
			Time:     citedTime(h, s.Text),
		})
	}
	return out
}
