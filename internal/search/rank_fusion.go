package search

import "slices"

// rankOffset is the usual constant of reciprocal rank fusion.
const rankOffset = 60

// fuse scores every candidate, and drops those that the search mode excludes.
func (r *ranker) fuse() {
	r.raisesInterim = len(r.query.Local.Interim) > 0 && r.hasLocalVectors()

	switch r.result.Plan.Mode {
	case ModeKeyword:
		r.found = slices.DeleteFunc(r.found, func(c candidate) bool {
			return c.bm25 == 0 && !r.exact.isIDMatch(c.chunk)
		})
		for i := range r.found {
			r.found[i].score = r.keywords.keywordScore(&r.found[i])
		}
	case ModeVector:
		r.found = slices.DeleteFunc(r.found, func(c candidate) bool { return !c.embedded })
		for i := range r.found {
			r.found[i].score = r.comparableSimilarity(&r.found[i])
		}
	default:
		r.estimateMissingCosines()
		if r.query.Fusion == FusionReciprocalRank {
			r.fuseRanks()
			return
		}
		r.fuseScores()
	}
}

// fuseScores applies convex fusion: a weighted mean of the keyword score and the similarity.
func (r *ranker) fuseScores() {
	w := r.keywordWeight()
	r.result.Plan.KeywordWeight = w
	if w > 0 { // otherwise the caller wants the words ignored
		r.creditFileNames()
	}

	for i := range r.found {
		c := &r.found[i]
		c.score = w*r.keywords.keywordScore(c) + (1-w)*r.similarityWithName(c)
	}
}

// When the best candidate reaches one of these scores, keywords weigh as much as vectors.
const (
	strongBM25         = 9   // a few rare words of a long query
	strongKeywordScore = 0.4 // most of a short query
)

// keywordWeight returns the weight of the keyword score in convex fusion. Unless the query sets
// it, the best keyword candidate determines it. If no candidate matches more than a common word,
// keywords count little. If one matches many rare words, they outweigh vectors.
func (r *ranker) keywordWeight() float64 {
	if r.fixedWeight != nil {
		return *r.fixedWeight
	}

	best := r.bestKeywordScore()
	coverage := 0.0
	if r.keywords.bound > 0 {
		coverage = min(1, best/r.keywords.bound)
	}
	weight := saturate(max(best/strongBM25, coverage/strongKeywordScore))

	// While a local model replaces interim vectors, its weight takes over gradually.
	localWeight, localShare := r.localKeywordWeight()
	return localShare*localWeight + (1-localShare)*weight
}

// saturate maps a strength to 0..1 along an S-curve. A strength of 1 gives one half.
func saturate(strength float64) float64 { return strength * strength / (1 + strength*strength) }

// bestKeywordScore returns the highest BM25 score of any candidate. Here a word in the document's
// name counts as much as one in its text: a user who names a file wants that file, whatever it
// contains.
func (r *ranker) bestKeywordScore() float64 {
	if shared, ok := r.sharedBestScores(); ok {
		return shared[0]
	}

	names := r.keywords.nameScores()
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

func clampCosine(cosine float32) float64 { return max(0, min(1, float64(cosine))) }

// estimateMissingCosines handles candidates without a vector: those not embedded yet, or embedded
// in a space that the query lacks. They get the mean cosine of the keyword candidates that have a
// vector. With zero they would rank below every embedded chunk for the minutes that embedding
// takes; scored by keywords alone they would rank above. If no keyword candidate has a vector, the
// lowest cosine found is used.
func (r *ranker) estimateMissingCosines() {
	sum, n, lowest, known := 0.0, 0, 1.0, false
	for i := range r.found {
		if c := &r.found[i]; c.embedded {
			lowest, known = min(lowest, r.comparableSimilarity(c)), true
			if c.bm25 > 0 {
				sum += r.comparableSimilarity(c)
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

// fuseRanks applies reciprocal rank fusion. A score of zero has no rank.
func (r *ranker) fuseRanks() {
	for i := range r.found {
		r.found[i].score = r.found[i].bm25
	}
	for i, c := range r.sortCandidates() {
		c.wordRank = i + 1
	}

	for i := range r.found {
		r.found[i].score = r.comparableSimilarity(&r.found[i])
	}
	order := r.sortCandidates()
	for i, c := range order {
		c.vectorRank = i + 1
	}

	w := DefaultKeywordWeight
	if r.fixedWeight != nil {
		w = *r.fixedWeight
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
