package search

import (
	"cmp"
	"context"
	"math"

	"granary.dev/granary/internal/topk"
)

// Thousands of shirts have nearly the same score, so the most popular may not be among the candidates. And these may
// all be the sizes of a few shirts. So a search with popularity or groups looks further.

// weightedChunk is a keyword match with the score that its popularity leaves it.
type weightedChunk struct {
	scoredChunk
	weighted float64
}

func (col *collector) newWeightedTop() *topk.Distinct[weightedChunk] {
	return topk.NewDistinct(col.query.TopN, func(a, b weightedChunk) int {
		if order := cmp.Or(cmp.Compare(b.weighted, a.weighted), cmp.Compare(b.score, a.score)); order != 0 {
			return order
		}
		return col.view.compareChunks(a.chunk, b.chunk)
	})
}

func (col *collector) offerWeighted(top *topk.Distinct[weightedChunk], d documentRef, c scoredChunk) {
	score := min(float64(c.score), col.keywords.bound) // as in [keywordSearch.keywordScore]
	top.Add(weightedChunk{c, score * col.popularity.factor(d)}, col.groups.of(d))
}

// addByFields extends the best chunks by BM25 with those that lead once popularity and groups count.
func (col *collector) addByFields(ctx context.Context, best []scoredChunk) ([]scoredChunk, error) {
	if !col.ranksByFields() || len(best) < col.query.Candidates || col.isUnbeatable(best) {
		return best, nil
	}
	if err := col.keywords.words.readAll(ctx); err != nil {
		return nil, err
	}

	// Those with all words get places of their own, see [ranker.holdBackPartialMatches].
	all, some := newWordMatcher(col.scope, col.keywords.expansion).match()
	leaders := col.leadersAmong(all)
	if len(leaders) < col.query.TopN {
		leaders = append(leaders, col.leadersAmong(some)...)
	}

	for _, c := range leaders {
		best = col.keywords.withCandidate(best, c.chunk)
	}
	return best, ctx.Err()
}

// isUnbeatable reports whether the best chunks by BM25 give enough hits that no other can overtake.
func (col *collector) isUnbeatable(best []scoredChunk) bool {
	top, lowest := col.newWeightedTop(), math.Inf(1)
	for _, c := range best {
		col.offerWeighted(top, col.view.documentOf(c.chunk), c)
		lowest = min(lowest, float64(c.score))
	}

	hits := top.Sorted()
	return len(hits) == col.query.TopN && hits[len(hits)-1].weighted >= lowest
}

// leadersAmong returns the best chunks of the best TopN of some documents, one for each group.
func (col *collector) leadersAmong(docs documentSets) []weightedChunk {
	top := col.newWeightedTop()
	for d := range docs.all {
		s := &col.view.segs[d.seg]

		var best scoredChunk
		for c := s.seg.docStart[d.doc]; c < s.seg.docStart[d.doc+1]; c++ {
			if score := col.keywords.words.score(s.base + c); score > best.score && col.isAllowed(d.seg, c) {
				best = scoredChunk{chunk: s.base + c, score: score}
			}
		}

		if best.score > 0 {
			col.offerWeighted(top, d, best)
		}
	}
	return top.Sorted()
}

// addNearGroups extends the nearest chunks until they span TopN groups. Each round leaves out the groups that it has.
func (col *collector) addNearGroups(ctx context.Context) error {
	limit := col.query.Candidates
	if col.groups == nil || len(col.near) < limit {
		return nil
	}

	for range maxGroupRounds {
		left, enough := col.excludeNearGroups()
		if enough {
			break
		}

		limit = min(2*limit, MaxTopN)
		near, err := col.vectors.searchAmong(ctx, left, limit, nil)
		col.near = append(col.near, near...)
		if err != nil || len(near) < limit {
			return err
		}
	}
	return nil
}

// maxGroupRounds bounds the further vector searches. Each finds at least one group, so this fills a default result.
const maxGroupRounds = DefaultTopN

// excludeNearGroups returns the allowed chunks outside the documents and groups of the nearest ones. It returns only
// true if those give enough hits.
func (col *collector) excludeNearGroups() (left []bitmap, enough bool) {
	found, hits := make(groupSet), 0
	for _, n := range col.near {
		if found.add(col.groupOf(n.chunk)) {
			hits++
		}
	}
	if hits >= col.query.TopN {
		return nil, true
	}

	docs := col.allowedDocuments()
	col.groups.remove(docs, found)
	for _, n := range col.near {
		d := col.view.documentOf(n.chunk)
		clearChunks(docs[d.seg], d.doc, d.doc+1)
	}
	return col.chunkSelection(docs).allowed, false
}
