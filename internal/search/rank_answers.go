package search

import "slices"

// A verified answer begins with a question, and questions resemble each other more than they resemble documents: they
// share their phrasing, and words such as "explain" that are rare elsewhere. So an answer that lacks much of a query
// loses a part of its score. It may still be the right one in other words, and therefore falls only so far.
// docs/relevance.md says on which data the constants were chosen.
const (
	fittingCoverage = 0.85 // from which an answer keeps its score
	looseCoverage   = 0.6  // up to which it loses the most
	looseFactor     = 0.5  // so an answer with twice the score of any document stays first

	// The best loose answer falls behind at most this many chunks of documents, the next behind twice as many.
	looseAnswerInterval = 6
	justAbove           = 1 + 1e-6 // wins a tie, of which copies of a text make many
)

// demoteLooseAnswers lowers the scores of verified answers that seem to be for another question.
func (r *ranker) demoteLooseAnswers() {
	ignoresWords := r.result.Plan.Mode == ModeVector || r.fixedWeight != nil && *r.fixedWeight == 0
	if r.query.IsAnswer == nil || ignoresWords {
		return
	}

	var loose []*candidate
	var others []float64 // the scores of the documents' chunks
	for i := range r.found {
		c := &r.found[i]
		r.view.locate(c)
		if !r.query.IsAnswer(c.doc.id) {
			others = append(others, c.score)
		} else if r.matchedShare(c) < fittingCoverage {
			loose = append(loose, c)
		}
	}
	if len(loose) == 0 || len(others) == 0 {
		return
	}

	slices.SortFunc(loose, r.compare)
	slices.Sort(others)
	for i, c := range loose {
		fit := max(0, r.matchedShare(c)-looseCoverage) / (fittingCoverage - looseCoverage)
		demoted := Unboosted(c.score, c.documentBoost) * interpolate(looseFactor, 1, fit)
		floor := others[max(0, len(others)-1-(i+1)*looseAnswerInterval)] * justAbove

		c.score = min(c.score, max(floor, demoted))
		c.documentBoost = 0 // its name is its question
	}
}

// matchedShare is [ranker.coverage] without the keyword score, which one word of an answer's question can saturate.
func (r *ranker) matchedShare(c *candidate) float64 {
	all, _, matched := r.sumTypedWords(c)
	if all == 0 {
		return 1
	}
	return matched / all
}
