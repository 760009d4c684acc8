package review

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxTaggedEntries is how many entries of the log with a question's tag are searched for that question.
const maxTaggedEntries = 100

// answerOf returns the answer to show with an item, or nil.
func (r *reviewer) answerOf(ctx context.Context, it *item) (*v1.ReviewedAnswer, error) {
	if it.record != nil {
		return r.withPassages(ctx, it.record, "")
	}

	var ids []string
	for _, f := range it.GetFeedback() {
		ids = append(ids, f.GetId())
	}
	records, err := r.readableRecords(ctx, ids)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if record := records[id]; record != nil && len(record.Answer) > 0 {
			return r.withPassages(ctx, record, id)
		}
	}

	// The log is joined by the question alone, so the answer may be that of another user.
	tag := answerlog.QuestionTag(it.GetQuestion())
	logged, err := r.loggedItems(ctx, maxTaggedEntries, func(k answerlog.Key) bool {
		return k.Tag() == tag && !k.Time().After(it.GetLastTime().AsTime())
	})
	for _, entry := range logged {
		if questionID(entry.GetQuestion()) == questionID(it.GetQuestion()) {
			return r.withPassages(ctx, entry.record, "")
		}
	}
	return nil, err
}

// withPassages returns the answer of a record that the reviewer may read, or nil if it has none.
func (r *reviewer) withPassages(
	ctx context.Context,
	record *answerlog.Record,
	feedbackID string,
) (*v1.ReviewedAnswer, error) {
	answer, err := service.DecodeAnswer(record)
	if err != nil || len(record.Answer) == 0 {
		return nil, err
	}

	out := &v1.ReviewedAnswer{
		Statements: answer.GetStatements(),
		Outcome:    answer.GetEnd().GetOutcome(),
		FeedbackId: feedbackID,
	}
	if len(record.Passages) == 0 { // up to release 0.7.0, a turn was saved with only the places that it cites
		out.Passages = answer.GetFound().GetHits()
	}

	for _, p := range record.Passages {
		hit, changed, err := r.sources.ReadPassage(ctx, p)
		if err != nil {
			return nil, err
		}

		out.Passages = append(out.Passages, hit)
		if changed && !slices.Contains(out.GetChangedDocuments(), p.Document) {
			out.ChangedDocuments = append(out.ChangedDocuments, p.Document)
		}
	}
	return out, nil
}
