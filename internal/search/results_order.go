package search

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/topk"
)

// orderHits returns the hits of the requested page. It may modify docs.
func (r *pageRun) orderHits(ctx context.Context, docs documentSets) ([]Hit, error) {
	if r.spec.Offset >= r.page.Total {
		return nil, nil
	}
	from, to := r.spec.Offset, min(r.spec.Offset+r.spec.Limit, r.page.Total)

	if len(r.spec.Sort) > 0 || !r.hasQuery() {
		wantsScores := r.spec.ThenByRelevance || len(r.spec.Sort) == 0
		return r.sortedHits(ctx, docs, from, to, wantsScores && (r.hasQuery() || r.popularity != nil))
	}

	best, err := r.rankBest(ctx, docs)
	if err != nil {
		return nil, err
	}
	hits := slices.Clone(best[min(from, len(best)):min(to, len(best))])
	if to <= len(best) {
		return hits, nil
	}

	r.removeShown(docs, best)
	rest, err := r.sortedHits(ctx, docs, max(0, from-len(best)), to-len(best), true)
	return append(hits, rest...), err
}

// rankBest returns the best of some documents by the full ranking, up to [RankedDocuments].
func (r *pageRun) rankBest(ctx context.Context, docs documentSets) ([]Hit, error) {
	if r.ranked == nil {
		q := r.ranking
		q.Selection = r.chunkSelection(docs)
		q.MinScore = 0

		ranked, err := r.view.Search(ctx, q)
		if err != nil {
			return nil, err
		}
		r.ranked = &ranked
	}

	// Best hits were ranked before facet values were selected, and without groups.
	seen := make(groupSet)
	return slices.DeleteFunc(slices.Clone(r.ranked.Hits), func(h Hit) bool {
		at := r.view.documentOf(h.chunk)
		return !docs[at.seg].has(at.doc) || !seen.add(r.groups.of(at))
	}), nil
}

// chunkSelection restricts a search to the allowed chunks of some documents.
func (sc *scope) chunkSelection(docs documentSets) *Selection {
	s := &Selection{view: sc.view, allowed: make([]bitmap, len(docs)), chunks: sc.chunks}
	for i := range docs {
		s.allowed[i] = sc.view.segs[i].seg.chunksOfDocuments(docs[i])
		if sc.allowed[i] != nil {
			s.allowed[i].intersect(sc.allowed[i])
		}
		s.count += s.allowed[i].count()
	}
	return s
}

// sortedHits returns the places from up to to in the order of the sort fields, the scores and the ids.
func (r *pageRun) sortedHits(ctx context.Context, docs documentSets, from, to int, byScore bool) ([]Hit, error) {
	if byScore && r.hasQuery() && r.page.Matching != MatchBestHits {
		// Reading the posting lists costs less than a lookup for each match.
		if err := r.keywords.words.readAll(ctx); err != nil {
			return nil, err
		}
	}

	orders := column.NewOrders(r.spec.Sort)
	var runs [][]*sortedDocument
	for seg := range docs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		runs = append(runs, r.sortSegment(seg, docs[seg], to, byScore)...)
	}

	depth := to
	if r.groups != nil { // each run may have the same groups
		depth *= len(runs)
	}
	sorted := topk.Merge(runs, depth, func(a, b *sortedDocument) int {
		if order := orders.Compare(r.sortKeysOf(a, orders), r.sortKeysOf(b, orders)); order != 0 {
			return order
		}
		return cmp.Or(cmp.Compare(b.score, a.score), strings.Compare(r.idOf(a.documentRef), r.idOf(b.documentRef)))
	})
	if r.groups != nil {
		sorted = firstOfGroups(sorted, func(d *sortedDocument) uint64 { return r.groups.of(d.documentRef) })
	}

	var hits []Hit
	for _, d := range sorted[min(from, len(sorted)):min(to, len(sorted))] {
		hits = append(hits, r.hitOf(d.documentRef))
		if len(r.spec.Sort) > 0 {
			put(&r.page.SortKeys, r.idOf(d.documentRef), r.sortKeysOf(d, orders))
		}
	}
	return hits, nil
}

// sortedDocument is a document that is among the first of its block.
type sortedDocument struct {
	documentRef
	score float32
	keys  []column.SortKey // nil until they are needed
}

// sortSegment returns the first n documents of each block of a segment.
func (r *pageRun) sortSegment(seg int, docs bitmap, n int, byScore bool) (runs [][]*sortedDocument) {
	s := r.view.segs[seg].seg
	by := column.Ranking{Fields: r.spec.Sort, Ties: s.documentLayout().idRanks}
	if r.groups != nil {
		by.Groups = r.groups[seg]
	}
	if byScore {
		by.Score = func(doc uint32) float32 { return r.scoreOf(documentRef{seg, doc}) }
	}

	for _, first := range s.columns().First(docs, by, n) {
		all, run := make([]sortedDocument, len(first)), make([]*sortedDocument, len(first))
		for i, d := range first {
			all[i] = sortedDocument{documentRef: documentRef{seg, d.Doc}, score: d.Score}
			run[i] = &all[i]
		}
		runs = append(runs, run)
	}
	return runs
}

func (r *pageRun) sortKeysOf(d *sortedDocument, orders column.Orders) []column.SortKey {
	if d.keys == nil {
		d.keys = r.view.segs[d.seg].seg.columns().SortKeys(d.doc, orders)
	}
	return d.keys
}

func (r *pageRun) idOf(d documentRef) string { return r.view.segs[d.seg].seg.docs[d.doc].id }

// scoreOf returns the relevance of a match.
func (r *pageRun) scoreOf(d documentRef) float32 {
	if r.page.Matching == MatchBestHits {
		return float32(r.hitOf(d).Score)
	}
	if r.keywords == nil { // the query is empty
		return float32(r.popularity.level(d))
	}

	_, score := r.bestChunk(d)
	return score * float32(r.popularity.factor(d))
}

// bestChunk returns the allowed chunk of a match that has the highest keyword score, or else its first.
func (r *pageRun) bestChunk(d documentRef) (best uint32, score float32) {
	s := &r.view.segs[d.seg]
	score = -1
	for c := s.seg.docStart[d.doc]; c < s.seg.docStart[d.doc+1]; c++ {
		if !r.isAllowed(d.seg, c) {
			continue
		}
		if r.keywords == nil { // the query is empty
			return s.base + c, 0
		}
		if own := r.keywords.words.score(s.base + c); own > score && r.keywords.isAllowed(d.seg, c) {
			best = s.base + c
			score = own
		}
	}
	return best, score
}

// hitOf returns the hit that stands for a match.
func (r *pageRun) hitOf(d documentRef) Hit {
	if r.page.Matching == MatchBestHits {
		id := r.idOf(d)
		return r.ranked.Hits[slices.IndexFunc(r.ranked.Hits, func(h Hit) bool { return h.DocumentID == id })]
	}

	chunk, score := r.bestChunk(d)
	c := candidate{chunk: chunk, bm25: float64(score)}
	r.view.locate(&c)
	if r.keywords != nil {
		c.score = r.keywords.keywordScore(&c)
	}

	parts := Parts{BM25: c.bm25, Keyword: c.score}
	if r.popularity != nil {
		parts.Popularity = r.popularity.factor(d)
		c.score *= parts.Popularity
		if r.keywords == nil { // the pages of several knowledge bases are merged by their scores
			c.score = parts.Popularity
		}
	}

	return Hit{
		DocumentID: c.doc.id,
		Version:    c.version,
		Attempt:    c.doc.attempt,
		Ordinal:    c.ordinal,
		Page:       c.page,
		Score:      c.score,
		Parts:      parts,
		chunk:      chunk,
	}
}
