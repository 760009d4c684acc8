package search

import (
	"context"
	"slices"
)

// maxRefills bounds the further scans of a search whose candidates come from a few long documents.
const maxRefills = 8

// refillCandidates extends both candidate lists until they hold TopN chunks within [Query.MaxPerDocument].
// Each round leaves out the documents that have reached the limit.
func (r *searchRun) refillCandidates(
	ctx context.Context,
	words []scoredChunk,
	near []neighbor,
) (_ []scoredChunk, _ []neighbor, err error) {
	limit := r.query.Candidates
	more := r.query.MaxPerDocument > 0 && (len(words) >= limit || len(near) >= limit)
	for round := 0; more && round < maxRefills; round++ {
		left, enough := r.excludeFullDocuments(words, near)
		if enough {
			break
		}
		hadWords, hadNear := len(words), len(near)
		if words, near, err = r.addCandidates(ctx, left, limit, words, near); err != nil {
			return nil, nil, err
		}
		more = len(words)-hadWords >= limit || len(near)-hadNear >= limit
		limit = min(2*limit, MaxCandidates)
	}
	return words, near, nil
}

// excludeFullDocuments returns the allowed chunks that are in neither list, and whose documents are below
// the limit. It returns only true if the lists already hold enough hits.
func (r *searchRun) excludeFullDocuments(words []scoredChunk, near []neighbor) (left []bitmap, enough bool) {
	chunks := make([]uint32, 0, len(words)+len(near))
	for _, w := range words {
		chunks = append(chunks, w.chunk)
	}
	for _, n := range near {
		chunks = append(chunks, n.chunk)
	}
	slices.Sort(chunks)
	chunks = slices.Compact(chunks)
	counts, usable := make(map[uint32]int), 0
	for _, c := range chunks {
		if first := r.view.firstOfDocument(c); counts[first] < r.query.MaxPerDocument {
			counts[first]++
			usable++
		}
	}
	if usable >= r.query.TopN {
		return nil, true
	}
	for i := range r.view.segs {
		left = append(left, r.copyOfAllowed(i))
	}
	for _, c := range chunks {
		at := r.view.segmentAt(c)
		clearChunks(left[at], c-r.view.segs[at].base, c-r.view.segs[at].base+1)
	}
	for first, n := range counts {
		if at := r.view.segmentAt(first); n == r.query.MaxPerDocument {
			s := &r.view.segs[at]
			clearChunks(left[at], first-s.base, s.seg.docStart[s.seg.docOf(first-s.base)+1])
		}
	}
	return left, false
}

// limitPerDocument drops from sorted candidates those beyond [Query.MaxPerDocument].
func (r *searchRun) limitPerDocument(order []*candidate) []*candidate {
	if r.query.MaxPerDocument == 0 {
		return order
	}
	counts := make(map[*docMeta]int)
	return slices.DeleteFunc(order, func(c *candidate) bool {
		r.locate(c)
		counts[c.doc]++
		return counts[c.doc] > r.query.MaxPerDocument
	})
}
