// Package answerer adapts the LLM client, which knows nothing of the API's protobuf messages, to the gateway's
// LLM interface. It also records the metrics of answers, and keeps the clients of tenants' own LLMs.
// Its [Describer] offers the same LLMs to ingestion.
package answerer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/chunklinks"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/answer"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

type answerer struct {
	writer *answer.Writer
	count  *metrics.Answers
	log    *slog.Logger
}

// New returns an answerer that uses w. count may be nil.
func New(w *answer.Writer, count *metrics.Answers, log *slog.Logger) answering.LLM {
	return answerer{w, count, log}
}

func questionOf(in answering.Question, hits []*v1.Hit) answer.Question {
	q := answer.Question{
		Text:         in.Text,
		Instructions: in.Instructions,
		Style:        in.Style,
		MaxTokens:    in.MaxTokens,
		Today:        in.Now,
		Usage:        (*answer.Usage)(in.Used),
	}
	for _, t := range in.History {
		q.History = append(q.History, answer.Turn{Question: t.GetQuestion(), Answer: t.GetAnswer()})
	}
	for _, h := range hits {
		q.Passages = append(q.Passages, passageOf(h, in.Text))
	}
	return q
}

// questionWith returns the input of the prompt that writes the answer.
func questionWith(in answering.Question, e *evidence.Evidence) answer.Question {
	q := questionOf(in, e.Hits)
	q.Required = e.Required
	q.Optional = e.Optional
	q.Conclusions = e.Conclusions
	q.MayLackRows = e.MayLackRows()
	q.Figures = figuresOf(e)

	var previous *v1.Hit
	order := passages.ReadingOrder(e.Hits)
	for position, at := range order {
		hit := e.Hits[at]
		isCut := position+1 < len(order) && continuesBlock(e.Hits[order[position+1]], hit)

		q.Passages[at].Position = position
		if isCut {
			q.Passages[at].Text = textOf(hit, in.Text, isCut)
		}
		if passages.Follows(hit, previous) {
			q.Passages[at].Continuation = textOf(passages.WithoutOverlap(hit, previous), in.Text, isCut)
		}
		previous = hit
	}
	return q
}

// continuesBlock reports whether only one byte lies between two hits, like the line end at a cut in a code block.
func continuesBlock(h, previous *v1.Hit) bool {
	return passages.Follows(h, previous) && h.GetStart() == previous.GetEnd()+1
}

// textOf returns a hit's text and its links. If it is cut within a block, the links go first, or they would stand in
// the middle of code.
func textOf(h *v1.Hit, question string, isCut bool) string {
	text, links := typedmeta.PassageOf(h), chunklinks.List(h, question)
	if isCut && links != "" {
		return strings.TrimSpace(links) + "\n\n" + text
	}
	return text + links
}

func passageOf(h *v1.Hit, question string) answer.Passage {
	p := answer.Passage{
		Title: tools.Title(h),
		Text:  textOf(h, question, false),
		URL:   h.GetSourceUrl(),
		Page:  int(h.GetPage()),
	}
	if h.GetDocumentTime() != nil {
		p.Date = h.GetDocumentTime().AsTime()
	}
	if h.GetDocument() != "" {
		p.ID = tools.ID(h)
	}
	p.IsFigure = h.GetFigure() != nil
	p.FromTool = h.GetDocument() == ""
	return p
}

func statementOf(s answer.Statement, hits []*v1.Hit) *v1.AnswerStatement {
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

func (a answerer) countTokens(before answering.TokenUsage, now *answering.TokenUsage) {
	a.count.AddTokens(now.Input-before.Input, now.Output-before.Output)
}

// Budget implements [answering.LLM].
func (a answerer) Budget() (b evidence.Budget) {
	b.Prompt, b.Document = a.writer.Budget()
	return b
}

// Fit implements [answering.LLM].
func (a answerer) Fit(q answering.Question, e *evidence.Evidence) int {
	return a.writer.Fit(questionWith(q, e))
}

// Plan implements [answering.LLM].
func (a answerer) Plan(ctx context.Context, q answering.Question) answering.Plan {
	defer a.countTokens(*q.Used, q.Used)
	plan := a.writer.Plan(ctx, questionOf(q, nil))
	return answering.Plan{
		Queries:    plan.Queries,
		Standalone: plan.Standalone,
		Intent:     evidence.Intent(plan.Intent),
		Note:       plan.Fallback.Message,
	}
}

// Rephrase implements [answering.LLM].
func (a answerer) Rephrase(ctx context.Context, q answering.Question, tried, languages []string) answering.Rephrased {
	defer a.countTokens(*q.Used, q.Used)
	out := a.writer.Rephrase(ctx, questionOf(q, nil), tried, languages)
	return answering.Rephrased{Queries: out.Queries, Refusal: out.Refusal, Note: out.Fallback.Message}
}

// Research implements [answering.LLM].
func (a answerer) Research(ctx context.Context, q answering.Question, r *evidence.Research) error {
	defer a.countTokens(*q.Used, q.Used)
	found, err := a.writer.Research(ctx, questionOf(q, r.Hits), toolbox{r, q.Text})
	r.Keep(found.Passages, found.Conclusions)
	reportFallback(r.Evidence, found.Fallback)
	if gap := found.Gap(); gap != "" {
		r.Gaps = append(r.Gaps, gap)
	}
	if found.Cause != nil {
		a.log.WarnContext(ctx, "the language model failed during research", "error", found.Cause)
	}
	return err
}

// reportFallback adds a fallback, if there was one, to the message of the answer.
func reportFallback(e *evidence.Evidence, f answer.Fallback) {
	switch {
	case f.Partial:
		e.Gaps = append(e.Gaps, f.Message)
	case f.Message != "":
		e.Notes = append(e.Notes, f.Message)
	}
}

type toolbox struct {
	*evidence.Research
	question string
}

// Tools implements [answer.Toolbox].
func (t toolbox) Tools() (out []answer.Tool) {
	for _, tool := range t.Research.Tools {
		out = append(out, answer.Tool{Name: tool.Name, Description: tool.Description, Parameters: tool.Schema})
	}
	return out
}

// Passage implements [answer.Toolbox].
func (t toolbox) Passage(index int) answer.Passage { return passageOf(t.Hits[index], t.question) }

// Answer implements [answering.LLM].
func (a answerer) Answer(
	ctx context.Context,
	q answering.Question,
	e *evidence.Evidence,
	emit func(*v1.AnswerStatement) error,
) (*v1.AnswerEnd, error) {
	defer a.countTokens(*q.Used, q.Used)

	began := time.Now()
	end, err := a.writer.Write(ctx, questionWith(q, e), func(s answer.Statement) error {
		return emit(statementOf(s, e.Hits))
	})
	if err != nil {
		if failed, ok := errors.AsType[*pipeline.Error](err); ok {
			a.count.Ended(metrics.AnswerFailed, time.Since(began))
			a.log.WarnContext(ctx, "failed to generate an answer", "error", failed)
		}
		return nil, answerError(err)
	}
	reportFallback(e, end.Fallback)
	reportFallback(e, end.ImageFallback)
	if end.Unread > 0 {
		e.Gaps = append(e.Gaps, fmt.Sprintf("A limit was reached before the last %d of %d passages were read.",
			end.Unread, e.Required))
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
		e.Gaps = append(e.Gaps, "The retrieved passages may answer only a part of the question.")
	}
	return out, nil
}

// RecordOutcome implements [answering.LLM].
func (a answerer) RecordOutcome(outcome v1.AnswerOutcome, took time.Duration) {
	switch outcome {
	case v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND:
		a.count.Ended(metrics.AnswerNotFound, took)
	case v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED:
		a.count.Ended(metrics.AnswerUncited, took)
	default:
		a.count.Ended(metrics.AnswerCited, took)
	}
}

// answerError converts a failure of the LLM, or a rejection by its circuit breaker, to an API error.
func answerError(err error) error {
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
	out := apierror.Errorf(
		apierror.CodeUnavailable,
		apierror.ReasonAnswersUnavailable,
		"%s",
		failed.Message,
	).With(
		"cause",
		failed.Reason,
	)
	if after, asked := service.RetryAfter(err); asked {
		out = out.After(after)
	}
	return out
}
