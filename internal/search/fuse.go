package search

import "slices"

// rankOffset is the usual constant of reciprocal rank fusion.
const rankOffset = 60

// keyword is the bounded score by words of a candidate, 0..1.
func (r *run) keyword(c *candidate) float64 {
	if r.bound == 0 {
		return 0
	}
	return min(1, c.bm25/r.bound)
}

// fuse gives every candidate its score and drops those that do not belong to the
// mode.
func (r *run) fuse() {
	switch r.result.Plan.Mode {
	case ModeKeyword:
		r.found = slices.DeleteFunc(r.found, func(c candidate) bool { return c.bm25 == 0 })
		for i := range r.found {
			r.found[i].score = r.keyword(&r.found[i])
		}
	case ModeVector:
		r.found = slices.DeleteFunc(r.found, func(c candidate) bool { return !c.embedded })
		for i := range r.found {
			r.found[i].score = clip(r.found[i].near.cosine)
		}
	default:
		r.estimate()
		if r.query.Fusion == FusionReciprocalRank {
			r.fuseRanks()
			return
		}
		w := r.weigh()
		r.result.Plan.KeywordWeight = w
		for i := range r.found {
			c := &r.found[i]
			c.score = w*r.keyword(c) + (1-w)*clip(c.near.cosine)
		}
	}
}

// From these scores of the best candidate on, words count as much as vectors.
const (
	muchBM25    = 9   // some rare words of a long question
	muchKeyword = 0.4 // most of a short one
)

// weigh is the weight of words in the convex fusion. Unless the query sets it, the
// best candidate by words decides: where none has more than a common word of the
// question, words say little, and where one has many rare words, they say more than
// vectors do.
func (r *run) weigh() float64 {
	if r.query.KeywordWeight != nil {
		return *r.query.KeywordWeight
	}
	best := r.evidence()
	share := 0.0
	if r.bound > 0 {
		share = min(1, best/r.bound)
	}
	e := max(best/muchBM25, share/muchKeyword)
	return e * e / (1 + e*e)
}

// evidence is the highest score by words of a candidate. Here a word in the name of its
// document counts as one in the text: who names a file wants that file, whatever it says.
func (r *run) evidence() float64 {
	names := r.namesMatched()
	best := 0.0
	for i := range r.found {
		c := &r.found[i]
		if len(names) == 0 {
			best = max(best, c.bm25)
			continue
		}
		best = max(best, c.bm25+(1-nameShare)*names[r.view.firstOfDocument(c.chunk)])
	}
	return best
}

// namesMatched sums what the words in names of documents would count in a text, by the
// first chunk of the document.
func (r *run) namesMatched() map[uint32]float64 {
	names := make(map[uint32]float64)
	for i := range r.terms {
		t := &r.terms[i]
		for _, n := range t.named {
			s := &r.view.segs[n.seg]
			names[s.base+s.seg.docStart[n.doc]] += t.idf * (bm25K1 + 1) * float64(n.share)
		}
	}
	return names
}

func clip(cosine float32) float64 { return max(0, min(1, float64(cosine))) }

// estimate gives candidates without a vector (not embedded yet, or in a space
// that the query is not known in) the mean cosine of the candidates by words
// that have one. With zero they would sink below every embedded chunk for the
// minutes that embedding takes; scored by words alone they would rise above.
// When no candidate by words has a vector, the lowest cosine found stands in.
func (r *run) estimate() {
	sum, n, lowest, known := 0.0, 0, 1.0, false
	for i := range r.found {
		if c := &r.found[i]; c.embedded {
			lowest, known = min(lowest, clip(c.near.cosine)), true
			if c.bm25 > 0 {
				sum += clip(c.near.cosine)
				n++
			}
		}
	}
	guess := 0.0
	switch {
	case n > 0:
		guess = sum / float64(n)
	case known:
		guess = lowest
	}
	for i := range r.found {
		if c := &r.found[i]; !c.embedded {
			c.near.cosine = float32(guess)
		}
	}
}

// fuseRanks scores by the ranks in both orders; a score of zero has no rank.
func (r *run) fuseRanks() {
	for i := range r.found {
		r.found[i].score = r.found[i].bm25
	}
	for i, c := range r.order() {
		c.wordRank = i + 1
	}
	for i := range r.found {
		r.found[i].score = clip(r.found[i].near.cosine)
	}
	order := r.order()
	for i, c := range order {
		c.vectorRank = i + 1
	}
	w := DefaultKeywordWeight
	if r.query.KeywordWeight != nil {
		w = *r.query.KeywordWeight
	}
	for _, c := range order {
		c.score = 0
		if c.bm25 > 0 {
			c.score += w * (rankOffset + 1) / float64(rankOffset+c.wordRank)
		}
		if c.near.cosine > 0 {
			c.score += (1 - w) * (rankOffset + 1) / float64(rankOffset+c.vectorRank)
		}
	}
}
