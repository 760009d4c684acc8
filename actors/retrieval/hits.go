package retrieval

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/analysis"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxAttempts bounds how often a search runs on a newer view because documents that it found were replaced
// by new versions meanwhile.
const maxAttempts = 5

// loadHits reads the texts of the hits and builds their messages. It omits documents that were deleted or
// replaced since the view was taken (INV8). replacedAny reports that one of them has a new version, which
// a newer view contains.
func (q *Query) loadHits(ctx context.Context, found []search.Hit) (out []*granaryv1.Hit, replacedAny bool, err error) {
	start := time.Now()
	wanted := partsFor(q.fields)
	rows, records, err := q.loadContents(ctx, found, wanted)
	withoutTexts := err != nil && q.request.GetAllowStale() && ctx.Err() == nil
	switch {
	case withoutTexts:
		q.status.partial = true
		q.status.message = "the store is unavailable; the hits have no text"
	case err != nil:
		return nil, false, textsError()
	}

	for _, h := range found {
		d, replaced := q.liveDocument(h)
		replacedAny = replacedAny || replaced
		if d == nil {
			continue
		}

		// A response never silently omits a part of a live hit. It is missing if it was replaced meanwhile.
		row, record := rows[storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}], records[d.Live.Blob]
		isIncomplete := wanted.chunk && row == nil || wanted.record && d.IsRecord() && record == nil
		if isIncomplete && !withoutTexts {
			return nil, false, grain.ChangedError()
		}

		hit := q.buildHit(h, d, wanted)
		if row != nil {
			q.addChunk(hit, d, row, wanted)
			hit.Before, hit.After = q.neighborsOf(h, len(out), d, rows)
		}
		if record != nil {
			hit.Record, hit.RecordJson = record.object, record.json
			q.recordBytes += record.bytes
		}
		out = append(out, q.fields.Apply(hit))
	}

	if len(out) > 0 {
		q.recordStep("texts", time.Since(start), strconv.Itoa(len(out))+" chunks")
	}
	return out, replacedAny, nil
}

// loadContents returns the chunks and the records of the live hits, as far as they are wanted.
func (q *Query) loadContents(
	ctx context.Context,
	found []search.Hit,
	wanted hitParts,
) (rows map[storeapi.ChunkRef]*cachedChunk, records map[string]*shownRecord, err error) {
	if !wanted.chunk && !wanted.record {
		return nil, nil, nil
	}

	var refs []storeapi.ChunkRef
	var recordDocs []*kb.Document
	for _, h := range found {
		d, _ := q.liveDocument(h)
		if wanted.record && d.IsRecord() {
			recordDocs = append(recordDocs, d)
		}
		if wanted.chunk && d != nil {
			refs = append(refs, storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal})
		}
	}

	if rows, err = q.loadTexts(ctx, append(refs, q.neighborRefs(refs)...)); err != nil {
		return nil, nil, err
	}
	records, err = q.loadRecords(ctx, recordDocs)
	return rows, records, err
}

// liveDocument returns the document of a hit if the hit belongs to a committed attempt. replaced reports
// that the document is searchable, but with another attempt.
func (q *Query) liveDocument(h search.Hit) (d *kb.Document, replaced bool) {
	d = q.source.docs(h.DocumentID)
	switch {
	case !IsSearchable(d), !q.source.isVisible(d), q.target.Retention.ExpiredAt(d, q.searcher.Now()):
		return nil, false
	case !d.UsesAttempt(h.Attempt): // attempts of other generations count too: they index the same version
		return nil, true
	}
	return d, false
}

// loadPassages returns the headings and text of each hit, for phrase matching and reranking. It returns
// nothing if the store is unavailable and the request allows stale results.
func (q *Query) loadPassages(ctx context.Context, found []search.Hit) ([]string, error) {
	out := make([]string, 0, len(found))
	for part := range slices.Chunk(found, passageBatch) {
		refs := make([]storeapi.ChunkRef, len(part))
		for i, h := range part {
			refs[i] = storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}
		}
		rows, err := q.peekChunks(ctx, refs)
		switch {
		case err != nil && q.request.GetAllowStale() && ctx.Err() == nil:
			q.status.partial = true
			return nil, nil
		case err != nil:
			return nil, textsError()
		}
		for _, ref := range refs {
			out = append(out, strings.Join(append(slices.Clip(rows[ref].Headings), rows[ref].Text), "\n"))
		}
	}
	return out, nil
}

// passageBatch is how many chunks loadPassages reads per store call.
const passageBatch = 250

// noPhraseMessage is the response message for a quoted phrase that matches nothing.
func noPhraseMessage(hits []*granaryv1.Hit) string {
	if len(hits) == 0 {
		return "no document contains the quoted phrase"
	}
	return "no document contains the quoted phrase; results match its words or its meaning"
}

func textsError() error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"cannot read the text of the search hits from the store; try again").After(time.Second)
}

// readChunks reads chunks from the store, with a short timeout if the request allows stale results.
func (q *Query) readChunks(
	ctx context.Context,
	refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	if q.request.GetAllowStale() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleReadTimeout)
		defer cancel()
	}
	return q.searcher.Chunks.ChunksByRef(ctx, q.target.Scope, refs)
}

// staleReadTimeout is how long a search that allows stale results waits for the chunk store.
const staleReadTimeout = time.Second

// highlightHits loads the hits of a result and highlights the query's terms in them.
func (q *Query) highlightHits(
	ctx context.Context,
	res search.Result,
) (hits []*granaryv1.Hit, replacedAny bool, err error) {
	if !partsFor(q.fields).highlights {
		return q.loadHits(ctx, res.Hits)
	}

	q.highlighter = res.Highlighter(q.reading.corrections.ForHighlights(q.request.GetQuery()))
	if q.request.GetAsYouType() {
		typed := analysis.UnfinishedWords(q.reading.corrections.FixSlips(q.request.GetQuery()))
		q.highlighter.Prefixes = append(q.highlighter.Prefixes, typed...)
	}
	return q.loadHits(ctx, res.Hits)
}
