package search

import (
	"maps"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// LocalModel describes a search with a local model. Its vectors replace interim ones of the
// built-in model document by document, so a search may have to rank both kinds together.
type LocalModel struct {
	Scale   pipeline.CosineScale   // of the vectors in [pipeline.SpaceLocal]
	Interim []pipeline.QueryVector // the query's embeddings by the built-in model; nil: not needed
}

// The similarities that a local model's [pipeline.CosineScale] is mapped to. They are about the cosines
// of the built-in model for such texts, but see [interimGain].
const (
	unrelatedSimilarity = 0.1
	relatedSimilarity   = 0.5
)

// HasSpace reports whether the view has vectors in any of the spaces. They may be of dead chunks.
func (v *View) HasSpace(spaces ...pipeline.Space) bool {
	for i := range v.segs {
		for j := range v.segs[i].seg.vectors {
			if slices.Contains(spaces, v.segs[i].seg.vectors[j].space) {
				return true
			}
		}
	}
	return false
}

// similarity returns a candidate's semantic score, 0..1, on one scale for all in-process models.
func (r *ranker) similarity(c *candidate) float64 {
	s := r.query.Local.Scale
	if c.near.space != pipeline.SpaceLocal || s.Related <= s.Unrelated {
		return clampCosine(c.near.cosine)
	}
	x := unrelatedSimilarity + (relatedSimilarity-unrelatedSimilarity)*(float64(c.near.cosine)-s.Unrelated)/(s.Related-s.Unrelated)
	return squash(x)
}

// A local model tells documents apart better than keywords, unless they single one out. It is less good at
// telling apart the passages of a long document, which share a subject.
const (
	shortDocumentsKeywordWeight = 0.1
	longDocumentsKeywordWeight  = 0.4
	halfLongChunks              = 10 // the mean length of documents that puts the weight halfway between the two

	maxLocalKeywordWeight = 0.6

	// Either lead puts the weight halfway between its minimum and its maximum.
	leadOverSecond = 0.3 // in keyword score, over the second document: a code, a name, a rare word
	leadOverFifth  = 6   // in keyword score times BM25, over the fifth: many rare words of the query
)

// localKeywordWeight returns the keyword weight of convex fusion for a local model, and the share
// of the embedded candidates that have its vectors.
func (r *ranker) localKeywordWeight() (weight, share float64) {
	if r.query.Local.Scale == (pipeline.CosineScale{}) {
		return 0, 0
	}

	local, embedded := 0, 0
	for i := range r.found {
		if c := &r.found[i]; c.embedded {
			embedded++
			if c.near.space == pipeline.SpaceLocal {
				local++
			}
		}
	}

	lead := 0.0
	if best := r.bestDocuments(); r.keywords.bound > 0 {
		score := func(rank int) float64 { return min(1, best[rank]/r.keywords.bound) }
		lead = max((score(0)-score(1))/leadOverSecond, best[0]*(score(0)-score(4))/leadOverFifth)
	}

	all := r.collection()
	length := float64(all.Chunks) / float64(max(1, all.Documents))
	least := interpolate(shortDocumentsKeywordWeight, longDocumentsKeywordWeight, saturate(length/halfLongChunks))
	return interpolate(least, maxLocalKeywordWeight, saturate(lead)), float64(local) / float64(max(1, embedded))
}

// interpolate returns the value at a share of the way from a to b.
func interpolate(a, b, share float64) float64 { return a + (b-a)*share }

// bestDocuments returns the BM25 scores of the five best documents among the candidates, highest
// first. Names count as in [ranker.bestKeywordScore].
func (r *ranker) bestDocuments() (best [5]float64) {
	if shared, ok := r.sharedBestScores(); ok {
		return shared
	}
	names, byDocument := r.keywords.nameScores(), make(map[uint32]float64)
	for i := range r.found {
		if c := &r.found[i]; c.bm25 > 0 {
			first := r.view.firstOfDocument(c.chunk)
			byDocument[first] = max(byDocument[first], c.bm25+(1-nameShare)*names[first])
		}
	}
	scores := slices.Sorted(maps.Values(byDocument))
	slices.Reverse(scores)
	copy(best[:], scores)
	return best
}

// squashMargin is the distance from 0 and from 1 at which [squash] starts to bend.
const squashMargin = 0.05

// squash maps x into 0..1. Unlike clipping, it keeps the order of values outside that range.
func squash(x float64) float64 {
	switch {
	case x < squashMargin:
		return squashMargin * squashMargin / (2*squashMargin - x)
	case x > 1-squashMargin:
		return 1 - squash(1-x)
	}
	return x
}
