package retrieval

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxSearches is how often a search looks at a newer view because documents it
// found were replaced by their next version meanwhile.
const maxSearches = 5

// hits reads the texts of what was found. A document that went away or moved
// on between the view and now is left out (INV8); moved says that one of them is
// there in a newer version, which a newer view has.
func (q *Query) hits(ctx context.Context, found []search.Hit) (out []*granaryv1.Hit, moved bool, err error) {
	start := time.Now()
	refs := make([]journal.ChunkRef, 0, len(found))
	for _, h := range found {
		d, replaced := q.live(h)
		moved = moved || replaced
		if d != nil {
			refs = append(refs, journal.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal})
		}
	}
	if len(refs) == 0 {
		return nil, moved, nil
	}
	refs = append(refs, q.neighbours(refs)...)
	rows, err := q.shownTexts(ctx, refs)
	textless := err != nil && q.request.GetAllowStale() && ctx.Err() == nil
	switch {
	case textless:
		q.partial = true
		q.message = "the store does not answer; the hits have no text"
	case err != nil:
		return nil, false, textsError()
	}
	out = make([]*granaryv1.Hit, 0, len(found))
	for _, h := range found {
		d, replaced := q.live(h)
		moved = moved || replaced
		if d == nil {
			continue
		}
		row, ok := rows[journal.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}]
		if !ok && textless {
			row = &shownText{Chunk: journal.Chunk{Ordinal: h.Ordinal}}
		} else if !ok {
			return nil, false, grain.ChangedError() // never an answer that silently lacks it
		}
		hit := q.hit(h, d, row)
		hit.Before, hit.After = q.around(h, d, rows)
		out = append(out, hit)
	}
	q.step("texts", time.Since(start), strconv.Itoa(len(out))+" chunks")
	return out, moved, nil
}

// live gives the document of a hit if its attempt is still the committed one;
// replaced says that another one is.
func (q *Query) live(h search.Hit) (d *kb.Document, replaced bool) {
	v, ok := q.docs(h.DocumentID)
	if !ok {
		return nil, false
	}
	d = v.(*kb.Document)
	switch {
	case !Searchable(d), q.retention.ExpiredAt(d, q.searcher.Now()):
		return nil, false
	case !d.Shows(h.Attempt): // a generation that does not serve any more shows the same version
		return nil, true
	}
	return d, false
}

func (q *Query) hit(h search.Hit, d *kb.Document, row *shownText) *granaryv1.Hit {
	out := &granaryv1.Hit{
		Document: wire.DocumentName(q.kbID, d.ID), DisplayName: d.Name, Version: d.Live.Version, Title: d.Live.Title,
		Chunk: int32(row.Ordinal), Text: row.Text, Score: h.Score, Headings: row.Headings,
		Start: int64(row.Start), End: int64(row.End), Page: int32(row.Page), Language: row.Language,
		MediaType: d.Live.MediaType, Metadata: d.Metadata, SourceUrl: d.Source.URL, Origin: d.Origin, TypedMetadata: wire.TypedMetadataProto(d.Metadata, d.Types),
		Parts: &granaryv1.ScoreParts{Bm25: h.Parts.BM25, Keyword: h.Parts.Keyword, Vector: h.Parts.Cosine, HasVector: h.Parts.HasVector},
	}
	marks, part := row.show(q.highlighter)
	ranges := make([]granaryv1.Range, len(marks))
	out.Highlights = make([]*granaryv1.Range, len(marks))
	for i, r := range marks {
		ranges[i].Start, ranges[i].End = int32(r.Start), int32(r.End)
		out.Highlights[i] = &ranges[i]
	}
	out.SnippetHtml = search.Mark(row.Text, part, marks)
	return out
}

// searched reads the texts in which a search looks for phrases. If the store is down and
// the answer may be stale, there are none.
func (q *Query) searched(ctx context.Context, found []search.Hit) ([]string, error) {
	out := make([]string, 0, len(found))
	for part := range slices.Chunk(found, phraseTexts) {
		refs := make([]journal.ChunkRef, len(part))
		for i, h := range part {
			refs[i] = journal.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}
		}
		rows, err := q.texts(ctx, refs)
		switch {
		case err != nil && q.request.GetAllowStale() && ctx.Err() == nil:
			q.partial = true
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

// phraseTexts is how many texts are read at a time to look for phrases.
const phraseTexts = 250

// noPhrase says what an answer to a query is whose phrases are nowhere.
func noPhrase(hits []*granaryv1.Hit) string {
	if len(hits) == 0 {
		return "nothing has the words in quotation marks one after another"
	}
	return "nothing has the words in quotation marks one after another; results are by single words and meaning"
}

func textsError() error {
	return kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the texts of the hits cannot be read; try again").After(time.Second)
}

// texts reads the chunks of hits. A search that may be stale does not wait long
// for a store that is down.
func (q *Query) texts(ctx context.Context, refs []journal.ChunkRef) (map[journal.ChunkRef]journal.Chunk, error) {
	if q.request.GetAllowStale() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleTexts)
		defer cancel()
	}
	return q.searcher.Chunks.ChunksByRef(ctx, q.scope, refs)
}

// staleTexts is how long a search that allows stale results waits for the texts of its hits.
const staleTexts = time.Second
