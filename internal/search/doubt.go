package search

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// What a chunk that answers a question has at least, but for a few of a hundred: the sum
// of its scores by words and by the built-in model, and each of them where the other says
// nothing. docs/performance.md tells how often they are wrong.
const (
	answerBoth   = 0.42
	answerWords  = 0.15
	answerVector = 0.26
)

// doubt tells whether no candidate seems to answer the question. Cosines of other models
// than the built-in one are of unknown scale: then there is no telling.
func (r *run) doubt() bool {
	if r.result.Plan.Mode != ModeKeyword && !r.query.Scaled {
		return false
	}
	// The words of a question in another language are not there, whatever answers it.
	foreign := r.query.Language == "" || !slices.Contains(r.view.languages, r.query.Language) || r.result.Plan.Mode == ModeVector
	return !slices.ContainsFunc(r.found, func(c candidate) bool {
		words := r.keyword(&c)
		if !c.embedded || c.near.space != pipeline.SpaceModel {
			return words >= answerWords
		}
		cosine := clip(c.near.cosine)
		return words+cosine >= answerBoth || foreign && cosine >= answerVector
	})
}
