package search

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// interimGain is how much higher a local model rates the best passages of a query than the built-in model does. It
// knows more paraphrases, while both agree on what is unrelated. docs/relevance.md has the measurements.
const interimGain = 1.3

// hasLocalVectors reports whether a local model has embedded any candidate.
func (r *ranker) hasLocalVectors() bool {
	return slices.ContainsFunc(r.found, func(c candidate) bool { return c.near.space == pipeline.SpaceLocal })
}

// comparableSimilarity is [ranker.similarity] for ordering candidates. Beside the vectors of a local model it raises
// interim ones, or every older document on the same subject would precede a new one.
func (r *ranker) comparableSimilarity(c *candidate) float64 {
	if r.raisesInterim && c.embedded && c.near.space != pipeline.SpaceLocal {
		return squash(interimGain * float64(c.near.cosine))
	}
	return r.similarity(c)
}
