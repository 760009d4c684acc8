package answering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// draft is what the LLM made of one context.
type draft struct {
	context    *Context
	statements []*v1.AnswerStatement
	held       []*v1.AnswerStatement // the last of them, which the listener has not got
	cited      []*v1.Hit
	admitsGap  bool // see [admitsGap]

	end       *v1.AnswerEnd
	isPartial bool   // it answers a part of the question, and says that another is open
	refusal   string // see [prompts.Rephrased.Refusal]
}

// generate has the LLM write a draft. Its statements go out as soon as they are checked, unless mustHold says that they
// may still be replaced. An error is the listener's, the context's, or a *apierror.Error.
func (j *Job) generate(ctx context.Context, d *draft, q prompts.Question, out *delivery, mustHold func() bool) error {
	c := d.context
	if len(c.Hits) == 0 {
		d.end = &v1.AnswerEnd{
			Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND,
			Message: "No relevant passages were found.",
		}
		return nil
	}

	began := time.Now()
	end, err := j.LLM.Write(ctx, q, func(s answercheck.Statement) error {
		if d.add(s); d.isRefusal() || mustHold() {
			return nil
		}
		return out.release(d)
	})
	if overflow, ok := errors.AsType[*prompts.OverflowError](err); ok {
		if err := j.shrinkParts(ctx, c, overflow); err != nil {
			return err
		}
		return j.generate(ctx, d, j.promptFor(c), out, mustHold)
	}

	if llm.IsFailure(err) {
		j.LLM.metrics.Failed(time.Since(began))
		j.LLM.log.WarnContext(ctx, "failed to generate an answer", "error", err)
	}
	if err != nil {
		return llm.APIError(err)
	}

	c.Gaps = append(c.Gaps, j.Attachments.describeUnseen(c.Hits, end.Images)...)
	d.conclude(end)
	return nil
}

func (d *draft) add(checked answercheck.Statement) {
	s := statementOf(checked, d.context.Hits)
	d.statements = append(d.statements, s)
	d.held = append(d.held, s)
	d.admitsGap = d.admitsGap || admitsGap(s)

	for _, n := range checked.Passages {
		if h := d.context.Hits[n-1]; !slices.Contains(d.cited, h) {
			d.cited = append(d.cited, h)
		}
	}
}

// isRefusal reports whether the statements so far are a refusal, unless more follow.
func (d *draft) isRefusal() bool {
	if len(d.statements) == 1 && isProseRefusal(d.statements[0]) {
		return true
	}
	return len(d.cited) == 0 && d.namesOpenPart()
}

func (d *draft) namesOpenPart() bool {
	return slices.ContainsFunc(d.statements, (*v1.AnswerStatement).GetUnanswered)
}

// conclude decides the outcome.
func (d *draft) conclude(end prompts.End) {
	c := d.context
	c.report(end.Fallback)
	c.report(end.ImageFallback)
	c.report(end.ConclusionFallback)
	if end.Unread > 0 {
		c.Gaps = append(c.Gaps, fmt.Sprintf("A limit was reached before the last %d of %d passages were read.",
			end.Unread, c.Required))
	}

	d.end = &v1.AnswerEnd{CutShort: end.Truncated, Model: end.Model}
	for _, hit := range end.Images {
		d.end.ImageHits = append(d.end.ImageHits, int32(hit))
	}

	switch {
	case end.Refused || len(d.statements) == 0 || d.isRefusal():
		d.end.Outcome = v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND
		d.end.Message = "The retrieved passages do not answer the question."

		// The end has the refusal, so no statement repeats it.
		refuses := func(s *v1.AnswerStatement) bool { return s.GetUnanswered() || isProseRefusal(s) }
		if at := slices.IndexFunc(d.held, refuses); at >= 0 {
			d.held = d.held[:at]
		}
	case len(d.cited) == 0:
		d.end.Outcome = v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED
		d.end.Message = "The answer cites no sources and may be hallucinated."
	default:
		d.end.Outcome = v1.AnswerOutcome_ANSWER_OUTCOME_ANSWERED

		// What one part of a long document lacks, another may have.
		d.isPartial = end.Partial || d.admitsGap && !c.isWholeText()
	}
}

func statementOf(s answercheck.Statement, hits []*v1.Hit) *v1.AnswerStatement {
	out := &v1.AnswerStatement{
		Text:               s.Text,
		Uncited:            len(s.Passages) == 0,
		Unanswered:         s.Unanswered,
		UnsupportedFigures: s.Unsupported,
	}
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
			Verified: h.GetVerified(),

			Attachment: h.GetAttachment(),
		})
	}
	return out
}
