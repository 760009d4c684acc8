package search

import (
	"context"
	"slices"
	"sort"
)

// How alike two chunks of a document are, by the cosine of their vectors: not at all up
// to unlike, wholly from equalled on.
const (
	unlike     = 0.6
	equalled   = 0.95
	maybeAlike = 0.5 // chunks without vectors in one space
)

// fewDocuments among the candidates do not make an answer that has several.
const fewDocuments = 20

// spread moves chunks down that are like better ones of their document, so that others
// have a place among the first. items are in the order of their scores. The best chunk of
// each document keeps its worth, and so the documents come in the order they had.
//
// Only the first n items mean anything afterwards. A chunk never gains, so it is compared with no
// more once it is out of these.
func spread[T any](v *View, diversity float64, n int, items []T, read func(T) (document string, chunk uint32, score float64)) {
	if diversity == 0 {
		return
	}
	type valued struct {
		item  T
		worth float64
	}
	better := make(map[string][]uint32)
	first := make([]valued, 0, min(n, len(items))+1)
	out := func(worth float64) bool { return len(first) == n && worth <= first[n-1].worth }
	for _, item := range items {
		document, chunk, worth := read(item)
		if out(worth) {
			break
		}
		for _, b := range better[document] {
			if worth *= 1 - diversity*v.likeness(b, chunk); out(worth) {
				break
			}
		}
		better[document] = append(better[document], chunk)
		at := sort.Search(len(first), func(i int) bool { return first[i].worth < worth })
		first = slices.Insert(first, at, valued{item, worth})
		first = first[:min(n, len(first))]
	}
	for i := range first {
		items[i] = first[i].item
	}
}

// Spread moves chunks down that are like better ones of their document, for hits of this
// result that were given other scores and are in their order.
func (r *Result) Spread(hits []Hit, diversity float64) {
	spread(r.view, diversity, len(hits), hits, func(h Hit) (string, uint32, float64) { return h.DocumentID, h.chunk, h.Score })
}

// likeness says how alike two chunks of one document are, 0..1.
func (v *View) likeness(a, b uint32) float64 {
	s := v.segmentOf(a)
	for i := range s.seg.vectors {
		if cosine, ok := s.seg.vectors[i].between(a-s.base, b-s.base); ok {
			return max(0, min(1, (cosine-unlike)/(equalled-unlike)))
		}
	}
	return maybeAlike
}

// between returns the cosine of the first windows of two chunks, from the high plane, and
// false when one has no vector in this set.
func (v *vectorSet) between(a, b uint32) (float64, bool) {
	i, ok := v.row(a)
	j, both := v.row(b)
	if !ok || !both {
		return 0, false
	}
	first, second := v.high.rows(i, i+1, nil), v.high.rows(j, j+1, nil)
	var sum int32
	for k, x := range first {
		sum += int32(x) * int32(second[k])
	}
	return float64(sum) * float64(v.scales[i]) * float64(v.scales[j]), true
}

// others adds the best chunks of further documents to both lists when a few documents
// have filled them.
func (r *run) others(ctx context.Context, words []scored, near []nearest) ([]scored, []nearest, error) {
	limit := r.query.Candidates
	if r.query.Diversity == 0 || len(words) < limit && len(near) < limit {
		return words, near, nil
	}
	left, ok := r.without(words, near)
	if !ok {
		return words, near, nil
	}
	further, err := r.words.best(ctx, left, limit)
	if err != nil {
		return nil, nil, err
	}
	words = append(words, further...)
	if r.known != nil {
		more, err := r.outside(ctx, left, further, true)
		return words, append(near, more...), err
	}
	if r.scan == nil {
		return words, near, nil
	}
	more, err := r.view.sourcesOf(r.query.Vectors, left).run(ctx, limit, 1)
	return words, append(near, more...), err
}

// without returns the allowed chunks of all documents but those of both lists, and false
// when these are not few.
func (r *run) without(words []scored, near []nearest) ([]bitmap, bool) {
	taken := make([]chunkRange, 0, fewDocuments) // of the view
	few := func(chunk uint32) bool {
		if !slices.ContainsFunc(taken, func(d chunkRange) bool { return d.from <= chunk && chunk < d.to }) {
			s := r.view.segmentOf(chunk)
			doc := s.seg.docOf(chunk - s.base)
			taken = append(taken, chunkRange{s.base + s.seg.docStart[doc], s.base + s.seg.docStart[doc+1]})
		}
		return len(taken) < fewDocuments
	}
	for _, w := range words {
		if !few(w.chunk) {
			return nil, false
		}
	}
	for _, n := range near {
		if !few(n.chunk) {
			return nil, false
		}
	}
	left := make([]bitmap, len(r.view.segs))
	for i, allowed := range r.allowed {
		if left[i] = slices.Clone(allowed); allowed == nil {
			left[i] = bitmap(nil).without(r.view.segs[i].seg.Chunks())
		}
	}
	for _, d := range taken {
		at := r.view.segmentAt(d.from)
		base := r.view.segs[at].base
		for c := d.from - base; c < d.to-base; c++ {
			left[at][c>>6] &^= 1 << (c & 63)
		}
	}
	return left, true
}
