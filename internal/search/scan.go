package search

import (
	"cmp"
	"context"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

const (
	scanBlock        = 256    // rows per call of the kernel
	scanTask         = 16_384 // rows between two looks at the context
	prefetchDistance = 3      // rows prefetched while one is scored
	maxExactVectors  = 40_000 // a flat scan of up to this many vectors proves its result exact by a second pass
)

// source is a set of vectors that a query is compared with.
type source struct {
	set         *vectorSet
	query       *queryVector
	allowed     bitmap // nil: all chunks
	base        uint32
	allowedRows int // estimate that assumes equally many rows per chunk
}

// neighbor is a chunk with its exact cosine.
type neighbor struct {
	chunk  uint32
	cosine float32
	window int
	space  pipeline.Space
}

// scan is the state of one vector search.
type scan struct {
	sources    []source
	vectors    int
	allowed    int // approximate number of allowed vectors
	compared   int // vectors in the sets that were scanned
	probeStats probeStats
	rescored   int
	exact      bool
	view       *View
}

// newScan prepares a scan of the sets that the query's vectors can be compared with.
func (v *View) newScan(vectors []pipeline.QueryVector, allowed []bitmap) *scan {
	s := &scan{view: v}
	for i := range vectors {
		q := quantizeQuery(vectors[i].Vector)
		for j := range v.segs {
			seg := &v.segs[j]
			if set := findVectors(seg.seg.vectors, vectors[i].Space, len(vectors[i].Vector)); set != nil {
				open := len(set.chunks)
				if chunks := int64(seg.seg.Chunks()); allowed[j] != nil {
					open = int((int64(open)*int64(allowed[j].count()) + chunks - 1) / chunks)
				}
				s.sources = append(s.sources, source{
					set:         set,
					query:       &q,
					allowed:     allowed[j],
					base:        seg.base,
					allowedRows: open,
				})
				s.allowed += open
				s.vectors += len(set.chunks)
			}
		}
	}
	return s
}

// flat is like run, but compares all allowed vectors.
func (s *scan) flat(ctx context.Context, limit, n int) ([]neighbor, error) {
	s.compared = s.vectors
	top, err := s.pass(ctx, limit, float32(math.Inf(-1)))
	if err != nil {
		return nil, err
	}
	found := s.rescore(top.items)
	s.exact = len(top.items) < limit
	if s.exact || len(found) == 0 {
		return found, nil
	}
	// Chunks that the first pass omitted have a high-plane score of at most floor. They matter
	// only if floor plus the error bound reaches the n-th exact score.
	worst := found[min(n, len(found))-1].cosine
	if top.floor+s.errorBound() < worst {
		s.exact = true
		return found, nil
	}
	if s.allowed > maxExactVectors {
		return found, nil
	}
	all, err := s.pass(ctx, s.vectors, worst-s.errorBound())
	if err != nil {
		return nil, err
	}
	s.exact = true
	found = s.rescore(all.items)
	return found[:min(limit, len(found))], nil
}

// errorBound returns the largest difference between a high-plane score and the exact one: half a
// quantisation step in every value of the vector, plus the rounding of the query.
func (s *scan) errorBound() float32 {
	var e float64
	for i := range s.sources {
		src := &s.sources[i]
		e = max(
			e,
			float64(src.set.maxScale)*(0.5*float64(src.query.sum)+64*float64(src.set.dims)*float64(src.query.scale)),
		)
	}
	return float32(e) + 1e-6
}

// task is a range of rows of a source.
type task struct{ source, from, to int }

// pass scans the high planes for the limit best chunks that score at least floor.
func (s *scan) pass(ctx context.Context, limit int, floor float32) (*topK, error) {
	top := newTopK(s.view, limit, floor)
	var expected scanPosition // up to which the rows have been announced
	for i := range s.sources {
		n := len(s.sources[i].set.chunks)
		for from := 0; from < n && ctx.Err() == nil && s.view.reader.Err() == nil; from += scanTask {
			t := task{i, from, min(from+scanTask, n)}
			for s.view.reader != nil && expected.isBefore(scanPosition{i, t.to}) {
				expected = s.readAhead(expected)
			}
			s.scanRows(t, top)
		}
	}
	return top, cmp.Or(ctx.Err(), s.view.reader.Err())
}

// scanRows scans the rows of one task.
func (s *scan) scanRows(t task, top *topK) {
	src := &s.sources[t.source]
	var out [scanBlock]int32
	if src.allowed == nil {
		for from := t.from; from < t.to; from += scanBlock {
			s.scanRun(t.source, from, out[:min(scanBlock, t.to-from)], top)
		}
		return
	}
	// The CPU cannot predict which rows a filter allows, so each run is prefetched while earlier ones are scored.
	var ahead [8]struct{ from, to int }
	for i, at, pending := 0, t.from, 0; at < t.to || pending > 0; i++ {
		run := &ahead[i%len(ahead)]
		if run.from < run.to {
			s.scanRun(t.source, run.from, out[:run.to-run.from], top)
			pending--
		}
		run.from, run.to = src.nextRun(at, t.to)
		if at = run.to; run.from < run.to {
			src.set.high.prefetch(run.from)
			pending++
		}
	}
}

// scanRun scans len(out) consecutive rows.
func (s *scan) scanRun(source, from int, out []int32, top *topK) {
	src := &s.sources[source]
	set := src.set
	set.high.dot(src.query.values, from, out)
	for i := 0; i < len(out); i++ {
		score := float32(out[i]) * set.scales[from+i] * src.query.scale
		if score < top.floor {
			continue
		}
		at, chunk := from+i, set.chunks[from+i]
		for i+1 < len(out) && set.chunks[from+i+1] == chunk { // its other windows
			i++
			score = max(score, float32(out[i])*set.scales[from+i]*src.query.scale)
		}
		top.offer(scoredChunk{score: score, chunk: src.base + chunk, source: int32(source), at: int32(at)})
	}
}

// nextRun returns the first consecutive rows of allowed chunks in [from, end), at most scanBlock. Both results are end if there are none.
func (src *source) nextRun(from, end int) (int, int) {
	chunks := src.set.chunks
	for from < end && !src.allowed.has(chunks[from]) {
		chunk, ok := src.allowed.next(chunks[from])
		if !ok {
			return end, end
		}
		from, _ = src.set.row(chunk)
	}
	from = min(from, end)
	to := from
	for to < min(end, from+scanBlock) && src.allowed.has(chunks[to]) {
		to++
	}
	return from, to
}

// rescore computes the exact cosine of the best window of each chunk, best first.
func (s *scan) rescore(items []scoredChunk) []neighbor { return s.bestOf(s.score(items)) }

// score is like rescore, but keeps the order of items.
func (s *scan) score(items []scoredChunk) []neighbor {
	for i := 0; i < len(items) && s.view.reader != nil; i++ {
		s.sources[items[i].source].set.expectAt(int(items[i].at))
	}

	found := make([]neighbor, len(items))
	for i, item := range items {
		if next := i + prefetchDistance; next < len(items) {
			s.sources[items[next].source].set.prefetch(int(items[next].at))
		}
		src := &s.sources[item.source]
		found[i] = neighbor{chunk: item.chunk, space: src.set.space}
		found[i].cosine, found[i].window = src.set.bestAt(src.query, int(item.at))
	}
	s.rescored += len(found)
	return found
}

// bestOf sorts found, best first, and removes duplicate chunks.
func (s *scan) bestOf(found []neighbor) []neighbor {
	slices.SortFunc(found, func(a, b neighbor) int {
		switch {
		case a.cosine > b.cosine:
			return -1
		case a.cosine < b.cosine:
			return 1
		}
		return s.view.compareChunks(a.chunk, b.chunk)
	})
	seen := newChunkSet(len(found))
	return slices.DeleteFunc(found, func(n neighbor) bool { return !seen.add(n.chunk) })
}

// prefetch starts loading the rows that [scan.cosine] will read.
func (s *scan) prefetch(v *View, chunk uint32) {
	base := v.segmentOf(chunk).base
	for i := range s.sources {
		if src := &s.sources[i]; src.base == base {
			if at, ok := src.set.row(chunk - base); ok {
				src.set.prefetch(at)
			}
		}
	}
}

// cosine computes the exact cosine of one chunk of the view, and false when it
// has no vector in any space of the query.
func (s *scan) cosine(v *View, chunk uint32) (n neighbor, ok bool) {
	base := v.segmentOf(chunk).base
	for i := range s.sources {
		src := &s.sources[i]
		if src.base != base {
			continue
		}
		if c, w, has := src.set.best(src.query, chunk-base); has && (!ok || c > n.cosine) {
			n, ok = neighbor{chunk: chunk, cosine: c, window: w, space: src.set.space}, true
		}
	}
	return n, ok
}

// topK is a min-heap of the highest-scoring chunks. Its floor rises once it holds limit items. An
// item enters if it is above the floor, or equal to it and earlier in the view's order. So the
// result of ties does not depend on the order of the offers.
type topK struct {
	items []scoredChunk
	limit int
	floor float32
	view  *View
}

// scoredChunk is a chunk with a score. source and at locate the row where a scan found it.
type scoredChunk struct {
	score  float32
	chunk  uint32 // numbered within the view
	source int32
	at     int32
}

func newTopK(view *View, limit int, floor float32) *topK {
	return &topK{view: view, limit: limit, floor: floor, items: make([]scoredChunk, 0, min(limit, 128))}
}

// offer adds s; the caller has checked that s.score >= t.floor.
func (t *topK) offer(s scoredChunk) {
	switch {
	case len(t.items) < t.limit:
		t.items = append(t.items, s)
		t.up(len(t.items) - 1)
	case t.worse(&t.items[0], &s):
		t.items[0] = s
		t.down()
	}
	if len(t.items) == t.limit {
		t.floor = max(t.floor, t.items[0].score)
	}
}

func (t *topK) worse(a, b *scoredChunk) bool {
	if a.score != b.score {
		return a.score < b.score
	}
	return t.view.compareChunks(a.chunk, b.chunk) > 0
}

func (t *topK) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !t.worse(&t.items[i], &t.items[parent]) {
			return
		}
		t.items[parent], t.items[i] = t.items[i], t.items[parent]
		i = parent
	}
}

func (t *topK) down() {
	i := 0
	for {
		least, left := i, 2*i+1
		if left < len(t.items) && t.worse(&t.items[left], &t.items[least]) {
			least = left
		}
		if left+1 < len(t.items) && t.worse(&t.items[left+1], &t.items[least]) {
			least = left + 1
		}
		if least == i {
			return
		}
		t.items[i], t.items[least] = t.items[least], t.items[i]
		i = least
	}
}
