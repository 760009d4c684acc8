package search

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// HasSecond tells whether a live document has a vector of the second model.
func (v *View) HasSecond(id string) bool {
	set, _, from, to := v.second(id)
	return set != nil && from < to
}

// SecondOf returns what [SegmentDoc] has as Second for an attempt of a live document; nil
// when the second model has not read it.
func (v *View) SecondOf(id, attempt string) [][]float32 {
	set, chunks, from, to := v.second(id)
	if _, live, _ := v.Live(id); set == nil || from == to || live != attempt {
		return nil
	}
	out := make([][]float32, chunks.to-chunks.from)
	for i := from; i < to; i++ {
		out[set.chunks[i]-chunks.from] = set.vector(i)
	}
	if v.Err() != nil {
		return nil
	}
	return out
}

// chunkRange are the chunks [from, to) of a segment.
type chunkRange struct{ from, to uint32 }

// second finds the rows [from, to) of a live document in the set of the second model.
func (v *View) second(id string) (set *vectorSet, chunks chunkRange, from, to int) {
	at, doc, ok := v.live(id)
	if !ok {
		return nil, chunks, 0, 0
	}
	s := v.segs[at].seg
	chunks = chunkRange{s.docStart[doc], s.docStart[doc+1]}
	for i := range s.vectors {
		if set := &s.vectors[i]; set.space == pipeline.SpaceSecond {
			from, _ = slices.BinarySearch(set.chunks, chunks.from)
			to, _ = slices.BinarySearch(set.chunks, chunks.to)
			return set, chunks, from, to
		}
	}
	return nil, chunks, 0, 0
}

// vector gives back what was quantised.
func (v *vectorSet) vector(i int) []float32 {
	out, high, low := make([]float32, v.dims), v.high.rows(i, i+1, nil), make([]int8, v.dims)
	if v.low != nil {
		low = v.low.rows(i, i+1, nil)
	}
	for j := range out {
		out[j] = v.scales[i] * (float32(high[j]) + float32(low[j])/lowUnits)
	}
	return out
}

// Second tells whether any chunk has a vector of the second model: else a question need not
// be embedded by it.
func (v *View) Second() bool {
	for i := range v.segs {
		for j := range v.segs[i].seg.vectors {
			if v.segs[i].seg.vectors[j].space == pipeline.SpaceSecond {
				return true
			}
		}
	}
	return false
}

// secondShare is the weight of the second model, which is the better one, beside the first.
const secondShare = 0.65

// secondOpinion takes a mean of both models' cosines for the best candidates. The second
// model costs too much for all chunks, and reads English only: a candidate without its
// vector gets what the second one differs by from the first one for the others, so that
// neither kind goes before the other for what it is.
func (r *run) secondOpinion() {
	if len(r.query.Second) == 0 {
		return
	}
	q := quantizeQuery(r.query.Second)
	differences, n := make([]float32, len(r.found)), 0
	known := make([]bool, len(r.found))
	mean := float32(0)
	for i := range r.found {
		c := &r.found[i]
		s := r.view.segmentOf(c.chunk)
		set := findVectors(s.seg.vectors, pipeline.SpaceSecond, len(r.query.Second))
		if set == nil || !c.embedded {
			continue
		}
		if cosine, _, ok := set.best(&q, c.chunk-s.base); ok {
			differences[i], known[i] = cosine-c.near.cosine, true
			mean += differences[i]
			n++
		}
	}
	if n == 0 {
		return
	}
	mean /= float32(n)
	for i := range r.found {
		d := differences[i]
		if !known[i] {
			d = mean
		}
		if r.found[i].embedded {
			r.found[i].near.cosine += d * secondShare
		}
	}
	r.result.Plan.Second = n
	if r.query.KeywordWeight == nil && r.query.Fusion == FusionConvex {
		// Vectors say more than they do by themselves, so words do not outweigh them.
		w := min(r.weigh(), 1-0.5*float64(n)/float64(len(r.found)))
		r.query.KeywordWeight = &w
	}
}
