package retrieval

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
)

// useOverlay points the query at an overlay, as useIndex does at the serving index.
func (q *Query) useOverlay(v *Overlay) {
	ix, outdated := v.Index, false
	v.Searches.Add(1)
	q.source.overlay = v
	q.source.index = ix
	q.source.vectorStore = ix.Vectors
	q.source.model = q.searcher.Models.Named(ix.Model)
	q.target.Config.Model = ix.Model
	q.source.wholeView = func() *search.View { return v.Merged }
	q.source.isDropped = func() bool { return outdated || ix.Dropped.Load() }
	q.source.docs = func(id string) *kb.Document {
		if was := v.Document(id); was != nil {
			return was
		}
		// The overlay shares this document with the serving index, where it may have changed since.
		now := v.Serving.Docs.Load(id)
		was := now.AsOf(v.Revision)
		// the document was replaced, and the previous version is not retained
		outdated = outdated || now != nil && was == nil
		return was
	}
	if v.Revision != 0 {
		q.target.Pending = nil
	}
}

// Close lets the knowledge base drop the query's overlay. Call it once, also if the query never ran.
func (q *Query) Close() {
	if q.source.overlay != nil {
		q.source.overlay.Searches.Add(-1)
	}
}

// awaitOverlay waits until the overlay is loaded.
func (q *Query) awaitOverlay(ctx context.Context) error {
	start := time.Now()
	select {
	case <-q.source.overlay.Done:
		q.recordStep(
			"history",
			time.Since(start),
			fmt.Sprintf(
				"%d documents of the present left out, %d read beside it",
				q.source.overlay.Hidden,
				q.source.overlay.Documents,
			),
		)
		if q.source.overlay.Err == nil && q.source.overlay.Own.Err() != nil {
			q.source.index.Dropped.Store(true) // its vectors are unreadable on disk: the next attempt reloads them
		}
		if n := q.source.keywordOnlyInOverlay(); n > 0 && q.target.Config.Mode != settings.ModeKeyword {
			q.status.message = fmt.Sprintf(
				"%d documents were embedded by another model; only keyword search finds them", n)
		}
		return q.source.overlay.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}
