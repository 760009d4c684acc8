package search

import (
	"cmp"
	"context"
	"slices"
	"sort"
)

// lookCost is how many postings are read in the time of one look at a chunk in a list.
const lookCost = 24

// roundingRoom widens bounds by more than sums of 32-bit numbers can be off.
const roundingRoom = 1.001

// wordScores finds the best chunks by BM25 without reading the lists of frequent words, where it
// can (MaxScore). Words are read from the rarest on. Once all that are left cannot lift a chunk
// from nothing to among the best, they are only looked up for the chunks that are near enough.
//
// Read or looked up, a score is the same sum in the same order, and so the same to the last bit.
type wordScores struct {
	view           *View
	sums           *accumulator // of the words that were read
	unread         []unreadWord
	fixed, perTerm float32
	postings       int // read
}

type unreadWord struct {
	lists    []wordList // by segment
	weight   float32
	postings int
	rest     float32 // the most that this word and those after it add to a score
}

func (v *View) scoreWords(terms []wordTerm, sums *accumulator) *wordScores {
	average := 1.0
	if v.total > 0 {
		average = float64(v.total) / float64(v.chunks)
	}
	w := &wordScores{view: v, sums: sums, unread: make([]unreadWord, len(terms)),
		fixed: bm25K1 * (1 - bm25B), perTerm: float32(bm25K1 * bm25B / average)}
	for i := range terms {
		u := &w.unread[i]
		u.lists, u.weight = terms[i].lists, float32(terms[i].idf*(bm25K1+1))
		seg, shares := -1, float32(0)
		for _, l := range u.lists {
			if l.seg != seg {
				seg, shares = l.seg, 0
			}
			shares += l.share
			u.rest = max(u.rest, u.weight*shares)
			u.postings += postingCount(l.list)
		}
		for _, n := range terms[i].named {
			s := &v.segs[n.seg]
			for c := s.seg.docStart[n.doc]; c < s.seg.docStart[n.doc+1]; c++ {
				sums.add(s.base+c, u.weight*n.share*nameShare)
			}
		}
	}
	slices.SortStableFunc(w.unread, func(a, b unreadWord) int { return cmp.Compare(b.weight, a.weight) })
	for i := len(w.unread) - 2; i >= 0; i-- {
		w.unread[i].rest += w.unread[i+1].rest
	}
	return w
}

func (w *wordScores) scorer(u *unreadWord, l *wordList) scorer {
	s := &w.view.segs[l.seg]
	return scorer{into: w.sums, base: s.base, lengths: s.seg.lengths, weight: u.weight * l.share, fixed: w.fixed, perTerm: w.perTerm}
}

// read adds the next n words to the sums.
func (w *wordScores) read(ctx context.Context, n int) error {
	for ; n > 0; n-- {
		u := &w.unread[0]
		for i := range u.lists {
			if err := ctx.Err(); err != nil {
				return err
			}
			w.scorer(u, &u.lists[i]).add(u.lists[i].list)
		}
		w.postings += u.postings
		w.unread = w.unread[1:]
	}
	return nil
}

// best returns the limit best chunks that are allowed and have a score, in no order.
func (w *wordScores) best(ctx context.Context, allowed []bitmap, limit int) ([]scored, error) {
	for len(w.unread) > 0 {
		if w.maySkip(allowed, limit) {
			return w.bestByLooks(allowed, limit), nil
		}
		if err := w.read(ctx, 1); err != nil {
			return nil, err
		}
	}
	near, floor := w.leading(w.sums.touched[:w.sums.n], allowed, limit, 0)
	return w.view.cutAt(near, floor, limit), nil
}

// maySkip tells that no chunk without a sum can be among the best, and that looks seem quicker
// than to read on. It costs little beside the next list: the best of all are at least as good as
// the best of the first chunks, those of the rarest words, and a sample says how many are near.
func (w *wordScores) maySkip(allowed []bitmap, limit int) bool {
	const samples = 128
	next, a := &w.unread[0], w.sums
	if next.postings < limit*lookCost {
		return false
	}
	_, floor := w.leading(a.touched[:min(a.n, next.postings/8)], allowed, limit, 0)
	if next.rest*roundingRoom >= floor {
		return false
	}
	near, step := 0, 1+a.n/samples
	for i := step / 2; i < a.n; i += step {
		if a.scores[a.touched[i]]+next.rest >= floor {
			near += step
		}
	}
	return near*lookCost <= next.postings
}

func (w *wordScores) bestByLooks(allowed []bitmap, limit int) []scored {
	near, floor := w.leading(w.sums.touched[:w.sums.n], allowed, limit, w.unread[0].rest)
	top := newHighest(limit)
	for i := range near {
		near[i].score = w.reaching(near[i].chunk, max(floor, top.floor()))
		top.offer(near[i].score)
	}
	return w.view.cutAt(near, top.floor(), limit)
}

// leading returns the lowest of the limit best sums of allowed chunks, 0 if there are fewer, and
// the chunks that may reach it with so much more. They are valid until the next call.
func (w *wordScores) leading(chunks []uint32, allowed []bitmap, limit int, more float32) (near []scored, floor float32) {
	v, a, top := w.view, w.sums, newHighest(limit)
	near, least := a.near[:0], float32(0)
	at := 0 // the segment that the last chunk was in: lists go segment by segment
	for _, c := range chunks {
		score := a.scores[c]
		if score <= least {
			continue
		}
		if s := &v.segs[at]; c < s.base || int(c-s.base) >= s.seg.Chunks() {
			at = v.segmentAt(c)
		}
		if allowed[at] == nil || allowed[at].has(c-v.segs[at].base) {
			near = append(near, scored{score: score, chunk: c})
			top.offer(score)
			least = max(0, top.floor()/roundingRoom-more)
		}
	}
	a.near = near
	return slices.DeleteFunc(near, func(s scored) bool { return s.score <= least }), top.floor()
}

// of returns the score of any chunk.
func (w *wordScores) of(chunk uint32) float32 { return w.reaching(chunk, 0) }

// reaching returns the score of a chunk, or 0 as soon as it is certain to be below floor.
func (w *wordScores) reaching(chunk uint32, floor float32) float32 {
	score, seg := w.sums.scores[chunk], w.view.segmentAt(chunk)
	s := &w.view.segs[seg]
	for i := range w.unread {
		u := &w.unread[i]
		if (score+u.rest)*roundingRoom < floor {
			return 0
		}
		first := sort.Search(len(u.lists), func(j int) bool { return u.lists[j].seg >= seg })
		for j := first; j < len(u.lists) && u.lists[j].seg == seg; j++ {
			l := &u.lists[j]
			if l.skips == nil {
				l.skips = s.seg.terms.skipsOf(l.term)
			}
			if f := frequencyIn(l.list, l.skips, chunk-s.base); f > 0 {
				score += worth(u.weight*l.share, float32(f), w.fixed, w.perTerm, s.seg.lengths[chunk-s.base])
			}
		}
	}
	return score
}

// cutAt returns the chunks above floor, and of those on it the first in the view's order, up to limit.
func (v *View) cutAt(near []scored, floor float32, limit int) []scored {
	best, equal := make([]scored, 0, min(limit, len(near))), near[:0]
	for _, s := range near {
		if s.score > floor {
			best = append(best, s)
		} else if s.score == floor {
			equal = append(equal, s)
		}
	}
	if len(best)+len(equal) <= limit {
		return append(best, equal...)
	}
	for _, p := range v.firstPlaces(equal, limit-len(best)) {
		best = append(best, scored{score: floor, chunk: p.chunk})
	}
	return best
}

// firstPlaces returns the first n of chunks in the view's order. Most are told by one comparison.
func (v *View) firstPlaces(chunks []scored, n int) []place {
	first := make([]place, 0, 2*n)
	var last place // of the n first so far
	cut := func() {
		slices.SortFunc(first, place.compare)
		first = first[:min(n, len(first))]
	}
	for _, s := range chunks {
		if p := v.placeOf(s.chunk); last.document == "" || p.compare(last) < 0 {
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

// highest is a heap of the highest scores, which begins full of zeros. Unlike [topK] it need not
// tell equals apart, of which words make many.
type highest []float32

func newHighest(limit int) highest { return make(highest, limit) }

func (h highest) floor() float32 { return h[0] }

func (h highest) offer(score float32) {
	if score <= h[0] {
		return
	}
	at := 0
	for child := 1; child < len(h); child = 2*at + 1 {
		if child+1 < len(h) && h[child+1] < h[child] {
			child++
		}
		if h[child] >= score {
			break
		}
		h[at], at = h[child], child
	}
	h[at] = score
}
