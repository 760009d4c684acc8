package retrieval

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/highlight"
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
	refs := make([]storeapi.ChunkRef, 0, len(found))
	var recordDocs []*kb.Document
	for _, h := range found {
		d, replaced := q.liveDocument(h)
		replacedAny = replacedAny || replaced
		if d.IsRecord() {
			recordDocs = append(recordDocs, d)
		}
		if d != nil {
			refs = append(refs, storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal})
		}
	}
	if len(refs) == 0 {
		return nil, replacedAny, nil
	}
	refs = append(refs, q.neighborRefs(refs)...)
	rows, err := q.loadTexts(ctx, refs)
	var records map[string]*shownRecord
	if err == nil {
		records, err = q.loadRecords(ctx, recordDocs)
	}
	withoutTexts := err != nil && q.request.GetAllowStale() && ctx.Err() == nil
	switch {
	case withoutTexts:
		q.status.partial = true
		q.status.message = "the store is unavailable; the hits have no text"
	case err != nil:
		return nil, false, textsError()
	}
	out = make([]*granaryv1.Hit, 0, len(found))
	for _, h := range found {
		d, replaced := q.liveDocument(h)
		replacedAny = replacedAny || replaced
		if d == nil {
			continue
		}
		row, ok := rows[storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}]
		if !ok && withoutTexts {
			row = &cachedChunk{Chunk: storeapi.Chunk{Ordinal: h.Ordinal}}
		} else if !ok {
			return nil, false, grain.ChangedError() // a response never silently omits a live hit
		}
		hit := q.buildHit(h, d, row)
		if r := records[d.Live.Blob]; r != nil {
			hit.Record, hit.RecordJson = r.object, r.json
		} else if d.IsRecord() && !withoutTexts {
			return nil, false, grain.ChangedError() // its source was replaced meanwhile
		}
		hit.Before, hit.After = q.neighborsOf(h, len(out), d, rows)
		if q.request.GetContextBytes() > 0 {
			hit.ChunkCount = int32(d.Live.Chunks)
		}
		out = append(out, hit)
	}
	q.recordStep("texts", time.Since(start), strconv.Itoa(len(out))+" chunks")
	return out, replacedAny, nil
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

// buildHit builds the message of one hit, with highlights and snippet.
func (q *Query) buildHit(h search.Hit, d *kb.Document, row *cachedChunk) *granaryv1.Hit {
	metadata, types := d.VisibleMetadata(q.source.access.Hidden)
	out := &granaryv1.Hit{
		Document:      wire.DocumentName(q.target.KB, d.ID),
		DisplayName:   d.SearchName(&d.Live.Content),
		Version:       d.Live.Version,
		Title:         d.Live.Title,
		Chunk:         int32(row.Ordinal),
		Text:          row.Text,
		Score:         h.Score,
		Headings:      row.Headings,
		Start:         int64(row.Start),
		End:           int64(row.End),
		Page:          int32(row.Page),
		Figure:        wire.FigureProto(row.Layout),
		Time:          wire.TimeProto(row.Layout),
		Links:         wire.LinksProto(row.Layout, row.Text, row.End),
		Language:      row.Language,
		MediaType:     d.Live.MediaType,
		Metadata:      metadata,
		SourceUrl:     d.Link(),
		Origin:        d.Origin,
		TypedMetadata: wire.TypedMetadataProto(metadata, types),
		Parts: &granaryv1.ScoreParts{
			Bm25:      h.Parts.BM25,
			Keyword:   h.Parts.Keyword,
			Vector:    h.Parts.Cosine,
			HasVector: h.Parts.HasVector,
			Document:  h.Parts.Document,
		},
	}
	if out.DocumentTime = wire.Timestamp(q.dateOf(d)); h.Parts.Boost > 0 {
		out.Parts.Recency = new(h.Parts.Boost)
	}

	marks, part := row.highlight(q.highlighter)
	if d.IsRecord() {
		marks = withoutFieldNames(marks, row)
	}
	ranges := make([]granaryv1.Range, len(marks))
	out.Highlights = make([]*granaryv1.Range, len(marks))
	for i, r := range marks {
		ranges[i].Start, ranges[i].End = int32(r.Start), int32(r.End)
		out.Highlights[i] = &ranges[i]
	}
	out.SnippetHtml = highlight.Mark(row.Text, part, marks)
	out.Sections, out.Restricted = q.sectionsOf(row), d.Rule != ""
	return out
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
		rows, err := q.readChunks(ctx, refs)
		switch {
		case err != nil && q.request.GetAllowStale() && ctx.Err() == nil:
			q.status.partial = true
			return nil, nil
		case err != nil:
			return nil, textsError()
		}
		for _, ref := range refs {
			out = append(out, strings.Join(append(rows[ref].Headings, rows[ref].Text), "\n"))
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
	q.highlighter = res.Highlighter(q.reading.corrections.ForHighlights(q.request.GetQuery()))
	if q.request.GetAsYouType() {
		q.highlighter.Prefixes = analysis.UnfinishedWords(q.reading.corrections.FixSlips(q.request.GetQuery()))
	}
	return q.loadHits(ctx, res.Hits)
}
