package kbread

import (
	"context"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/versions"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// hasReaderState reports whether a document has the reader state that a request asks for, if any.
func hasReaderState(r *granaryv1.ListDocumentsRequest, d *kb.Document) bool {
	wanted := r.GetReaderState()
	return wanted == granaryv1.ReaderState_READER_STATE_UNSPECIFIED ||
		wanted == granaryv1.ReaderState(d.ReaderState(versions.Of))
}

// ReprocessingCost returns the cost for the documents of a query that counts outdated ones, and nil for any other.
func (l *Lister) ReprocessingCost(ctx context.Context, q *Query) *granaryv1.ReprocessingCost {
	if !q.request.GetCount() || q.request.GetReaderState() != granaryv1.ReaderState_READER_STATE_OUTDATED {
		return nil
	}

	cost := &granaryv1.ReprocessingCost{}
	isListed, isInState := l.listFilter(q.request), l.stateFilter(q.request.GetStates())
	for d := range l.Docs.Scan {
		if isListed(d) && isInState(d) && ctx.Err() == nil && MatchesFilter(q.filter, d) {
			addCost(cost, d)
		}
	}
	return cost
}

func addCost(cost *granaryv1.ReprocessingCost, d *kb.Document) {
	live := d.Live
	cost.DocumentCount++
	cost.SourceBytes += d.Source.Size
	cost.PageCount += int64(live.Pages)
	if live.Model != settings.NoModel {
		cost.EmbeddedChunkCount += int64(live.Chunks)
	}

	switch {
	case live.HasOCR:
	case versions.MayBeScan(live.MediaType):
		cost.OcrPageCount += int64(live.Pages)
	case versions.MayEmbedScans(live.MediaType):
		cost.OcrDocumentCount++
	}
}
