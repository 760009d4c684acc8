package search

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
)

// confidence holds the thresholds of one model, which all but a few percent of the answered queries reach.
// docs/relevance.md says on which data they were chosen, and gives the error rates.
type confidence struct {
	hybrid   float64 // of the similarity plus half the coverage
	foreign  float64 // of the similarity, for a query in another language, which matches no keywords
	semantic float64 // of the similarity, in vector mode
}

// confidenceOf returns the thresholds for a space, and false if its cosines say little about meaning.
func confidenceOf(space pipeline.Space) (confidence, bool) {
	if space == pipeline.SpaceLocal {
		return confidence{hybrid: 0.53, foreign: 0.42, semantic: 0.42}, true
	}
	return confidence{hybrid: 0.43, foreign: 0.35, semantic: 0.26}, space == pipeline.SpaceModel
}

const (
	confidentKeyword = 0.15 // of the keyword score, for a chunk without a useful vector
	coveringHits     = 3    // whose coverage counts
)

// isLowConfidence reports whether no candidate seems to answer the query. best are the first candidates by score.
// For an embedding service, whose cosines have an unknown scale, only corrections cause low confidence.
func (r *ranker) isLowConfidence(best []*candidate) bool {
	mode := r.result.Plan.Mode
	if len(best) > 0 && r.exact.isIDMatch(best[0].chunk) {
		return false
	}
	if len(best) > 0 && r.restsOnCorrection(best[0].chunk) {
		return true
	}
	if mode != ModeKeyword && !r.query.Calibrated {
		return false
	}
	foreign, coverage := r.query.Language == "" || !slices.Contains(r.view.languages, r.query.Language), 0.0
	suffices := func(c candidate) bool {
		least, ok := confidenceOf(c.near.space)
		switch similarity := r.similarity(&c); {
		case !ok || !c.embedded:
			ok = r.keywords.keywordScore(&c) >= confidentKeyword
		case mode == ModeVector:
			ok = similarity >= least.semantic
		default:
			ok = similarity+coverage/2 >= least.hybrid || foreign && similarity >= least.foreign
		}
		return ok && !r.restsOnCorrection(c.chunk)
	}
	for i := 0; !slices.ContainsFunc(r.found, suffices); i++ { // most searches need no coverage
		if mode != ModeHybrid || i == min(len(best), coveringHits) {
			return true
		}
		coverage = max(coverage, r.coverage(best[i]))
	}
	return false
}

// typedWords returns the words that coverage refers to. Their weights must still be plain IDFs.
func typedWords(terms []wordTerm) []wordTerm {
	return slices.DeleteFunc(slices.Clone(terms), func(t wordTerm) bool {
		return t.Derived != analysis.DerivedCorrection && t.Derived != analysis.DerivedPiece &&
			(t.Whole || t.Derived != 0)
	})
}

// coverage returns the share of the query that a chunk matches, by IDF. Unlike the keyword score of a long query,
// it counts the words that no document has, which are the best sign of another topic.
func (r *ranker) coverage(c *candidate) float64 {
	all, known, matched := r.sumTypedWords(c)
	if all == 0 {
		return r.keywords.keywordScore(c)
	}
	return max(matched, known*r.keywords.keywordScore(c)) / all // no chunk has most words of a pasted email
}

// sumTypedWords adds up the IDFs of all query words, of those that any chunk has, and of those that a candidate has.
func (r *ranker) sumTypedWords(c *candidate) (all, known, matched float64) {
	seg, d := r.view.segmentAt(c.chunk), r.keywords.named.of(c.chunk)
	for i := range r.keywords.typed {
		t := &r.keywords.typed[i]
		all += t.idf
		if t.df > 0 {
			known += t.idf
		}
		if d.isIdentifiedBy(t.Word) || r.view.contains(t, seg, c.chunk-r.view.segs[seg].base) {
			matched += t.idf
		}
	}
	return all, known, matched
}

// restsOnCorrection reports whether a chunk matches the correction of a word that may be right, and no
// more than half of the query as it was typed. If corrections are half of the query, so does every semantic match.
func (r *ranker) restsOnCorrection(chunk uint32) bool {
	if !slices.ContainsFunc(r.query.Corrections, func(c Correction) bool { return c.Kind == CorrectionOfUnknown }) {
		return false
	}
	if r.query.Mode == ModeVector { // the share of the correction in a cosine is unknown
		return true
	}
	seg := r.view.segmentAt(chunk)
	corrected, guessed, typed, all := false, 0.0, 0.0, 0.0
	for i := range r.keywords.terms {
		t := &r.keywords.terms[i]
		switch has := r.view.contains(t, seg, chunk-r.view.segs[seg].base); {
		case t.Derived == analysis.DerivedCorrection:
			corrected = corrected || has || r.keywords.named.of(chunk).isIdentifiedBy(t.Word)
			guessed, all = guessed+t.idf/correctionWeight, all+t.idf/correctionWeight
		case has:
			typed, all = typed+t.idf, all+t.idf
		default:
			all += t.idf
		}
	}
	corrected = corrected || r.result.Plan.Mode != ModeKeyword && guessed >= all/2
	return corrected && typed <= all/2*(1+weightTolerance)
}
