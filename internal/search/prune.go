package search

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"granary.dev/granary/internal/search/simd"
)

// wordScores finds the best chunks of a view by BM25. It takes one [window] at a time, so that its scores stay in the
// CPU's cache, and the best chunks of the earlier ones let it skip more postings.
type wordScores struct {
	scope    *scope
	sums     *accumulator // of the words that were read
	segments []segmentScores

	windowChunks int // a multiple of blockChunks
}

func (sc *scope) scoreWords(terms []wordTerm, average float64) *wordScores {
	v := sc.view
	w := &wordScores{
		scope:        sc,
		sums:         v.acquireAccumulator(),
		segments:     make([]segmentScores, len(v.segs)),
		windowChunks: maxWindowChunks,
	}

	unread := make([]unreadWord, len(terms)*len(v.segs))
	for i := range w.segments {
		s := &w.segments[i]
		s.scores, s.maxima = w.sums.segment(i)
		s.lengths = v.segs[i].seg.lengths
		s.term = simd.BM25{Fixed: float32(bm25K1 * (1 - bm25B)), PerTerm: float32(bm25K1 * bm25B / average)}
		s.base = v.segs[i].base
		s.near = &w.sums.near[i]
		s.unread = unread[i*len(terms):][:0]
	}

	byWeight := make([]*wordTerm, len(terms))
	for i := range terms {
		byWeight[i] = &terms[i]
		for _, n := range terms[i].named {
			starts := v.segs[n.seg].seg.docStart
			w.sums.add(n.seg, starts[n.doc], starts[n.doc+1], terms[i].weight()*n.share*nameShare)
		}
	}

	slices.SortStableFunc(byWeight, func(a, b *wordTerm) int { return cmp.Compare(b.weight(), a.weight()) })
	for _, t := range byWeight {
		for lists := t.lists; len(lists) > 0; {
			n := 1
			for n < len(lists) && lists[n].seg == lists[0].seg {
				n++
			}
			w.segments[lists[0].seg].addWord(lists[:n], t.weight())
			lists = lists[n:]
		}
	}
	return w
}

// weight returns the highest score of the word in a text.
func (t *wordTerm) weight() float32 { return float32(t.idf * (bm25K1 + 1)) }

// restrictTo says that only the scores of some chunks are needed.
func (w *wordScores) restrictTo(chunks []bitmap) {
	for i := range w.segments {
		w.segments[i].only = chunks[i]
	}
}

// readAll completes the sums. Its only error is ctx's.
func (w *wordScores) readAll(ctx context.Context) error {
	w.scope.spread(len(w.segments), func(i int) {
		for s := &w.segments[i]; len(s.unread) > 0 && ctx.Err() == nil; {
			s.readWord()
		}
	})
	return ctx.Err()
}

func (w *wordScores) postingsRead() (n int) {
	for i := range w.segments {
		n += w.segments[i].postings
	}
	return n
}

// best returns the limit best chunks that are allowed and have a score. The result does not depend on the order in
// which the windows are searched. Its only error is ctx's.
func (w *wordScores) best(ctx context.Context, allowed []bitmap, limit int) ([]scoredChunk, error) {
	top := topChunks{scores: newScoreHeap(limit, 0), found: w.sums.best[:0]}

	windows := w.windowsWith(allowed)
	w.scope.spread(len(windows), func(i int) { w.searchWindow(ctx, &windows[i], &top) })

	for _, win := range windows {
		win.segment.postings += win.postings
	}
	w.sums.best = top.found

	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return w.scope.view.cutAt(top.found, top.floor(), limit), nil
}

// score returns the score of any chunk.
func (w *wordScores) score(chunk uint32) float32 {
	s := &w.segments[w.scope.view.segmentAt(chunk)]
	return s.scoreIfAbove(chunk-s.base, 0)
}

// cutAt returns up to limit chunks: those above floor, then those equal to it in the view's order.
// It overwrites found.
func (v *View) cutAt(found []scoredChunk, floor float32, limit int) []scoredChunk {
	best := make([]scoredChunk, 0, min(limit, DefaultCandidates))
	equal := found[:0] // there may be thousands
	for _, s := range found {
		if s.score > floor {
			best = append(best, s)
		} else if s.score == floor {
			equal = append(equal, s)
		}
	}

	if len(best)+len(equal) <= limit {
		return append(best, equal...)
	}
	for _, p := range v.firstPositions(equal, limit-len(best)) {
		best = append(best, scoredChunk{score: floor, chunk: p.chunk})
	}
	return best
}

// firstPositions returns the first n of chunks in the view's order. Most chunks need only one comparison.
func (v *View) firstPositions(chunks []scoredChunk, n int) []chunkPosition {
	first := make([]chunkPosition, 0, 2*n)
	var last chunkPosition // of the first n so far
	cut := func() {
		slices.SortFunc(first, chunkPosition.compare)
		first = first[:min(n, len(first))]
	}
	for _, s := range chunks {
		if p := v.positionOf(s.chunk); last.document == "" || p.compare(last) < 0 {
			first = append(first, p)
		}
		if len(first) == 2*n {
			cut()
			last = first[n-1]
		}
	}
	cut()
	return first
}

// topChunks collects the best chunks of several windows. It is safe for concurrent use.
type topChunks struct {
	mu     sync.Mutex
	scores scoreHeap
	found  []scoredChunk // includes all that reach the floor
}

// floor returns the score that a chunk needs.
func (t *topChunks) floor() float32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.scores.floor()
}

func (t *topChunks) add(chunks []scoredChunk) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.found = append(t.found, chunks...)
	for _, c := range chunks {
		t.scores.offer(c.score)
	}
}

// scoreHeap is a min-heap of the highest scores, initially all at a known floor. Unlike [topK] it does not
// break ties, which are frequent in keyword scores.
type scoreHeap []float32

func newScoreHeap(limit int, floor float32) scoreHeap { return slices.Repeat(scoreHeap{floor}, limit) }

func (h scoreHeap) floor() float32 { return h[0] }

func (h scoreHeap) offer(score float32) {
	if score <= h[0] {
		return
	}
	at := 0
	for child := 1; child < len(h); child = 2*at + 1 {
		if child+1 < len(h) { // picks the lower child without a branch: positive floats are ordered like their bits
			child += int((math.Float32bits(h[child+1]) - math.Float32bits(h[child])) >> 31)
		}
		if h[child] >= score {
			break
		}
		h[at], at = h[child], child
	}
	h[at] = score
}
