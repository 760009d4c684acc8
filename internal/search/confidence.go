package search

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// These are the confidence thresholds. All but a few percent of the chunks that answer a query
// reach them. confidentSum applies to the sum of the keyword score and the built-in model's
// cosine. The others apply to each score where the other is uninformative. docs/benchmarks.md
// gives the error rates.
const (
	confidentSum     = 0.42
	confidentKeyword = 0.15
	confidentCosine  = 0.26
)

// isLowConfidence reports whether no candidate seems to answer the query. It returns false for
// an embedding service, whose cosines have an unknown scale.
func (r *searchRun) isLowConfidence() bool {
	if r.result.Plan.Mode != ModeKeyword && !r.query.Calibrated {
		return false
	}
	// A query in another language matches no keywords, even in a chunk that answers it.
	foreign := r.query.Language == "" || !slices.Contains(r.view.languages, r.query.Language) || r.result.Plan.Mode == ModeVector
	return !slices.ContainsFunc(r.found, func(c candidate) bool {
		if r.restsOnCorrection(c.chunk) {
			return false
		}
		words := r.keywordScore(&c)
		if c.embedded && c.near.space == pipeline.SpaceLocal {
			return r.isConfidentLocal(&c, foreign)
		}
		if !c.embedded || c.near.space != pipeline.SpaceModel {
			return words >= confidentKeyword
		}
		cosine := clampCosine(c.near.cosine)
		return words+cosine >= confidentSum || foreign && cosine >= confidentCosine
	})
}
