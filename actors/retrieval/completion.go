package retrieval

import (
	"cmp"
	"context"

	"granary.dev/granary/internal/search"
)

// completes reports whether the last word of the query is completed for the models and for corrections. The parts
// of a larger search must all search the same words, so they only take it as a prefix.
func (q *Query) completes() bool { return q.request.GetAsYouType() && q.Part == nil }

// completeQuery guesses the word that the user is typing, because half a word means nothing to a model. It precedes
// the result cache, so that analytics get the word too.
func (q *Query) completeQuery(ctx context.Context) error {
	usesModel := q.mode() != search.ModeKeyword || q.usesReranker()
	if !q.completes() || !usesModel {
		return nil
	}

	if err := q.acquireSlot(ctx); err != nil {
		return err
	}
	defer releaseSlot(ctx)

	completed, err := q.source.view().Complete(ctx, q.indexQuery(nil, nil))
	if err != nil || completed == q.request.GetQuery() {
		return err
	}

	q.reading.completed = completed
	q.Embeddings = nil // a node of an earlier release embeds the query as it was typed

	return nil
}

// proposeCompletion adds the correction of a misspelled unfinished word to the spellings that a coordinator gets.
func (q *Query) proposeCompletion(ctx context.Context, spellings search.Spellings) error {
	if !q.request.GetAsYouType() {
		return nil
	}

	found, err := q.source.view().CompleteMisspelled(ctx, q.indexQuery(nil, nil), spellings, nil)
	for _, c := range found {
		spellings.Unknown[c.Original] = c.Corrected
	}
	return err
}

// completedQuery returns the query, with its last word completed if a model needs that.
func (q *Query) completedQuery() string { return cmp.Or(q.reading.completed, q.request.GetQuery()) }
