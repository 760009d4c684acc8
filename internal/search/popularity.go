package search

import (
	"math"

	"granary.dev/granary/internal/search/column"
)

// Popularity makes a numeric field raise the rank (custom ranking). The zero value is off.
type Popularity struct {
	Key       string  // of the metadata
	Ascending bool    // lower values are better
	Weight    float64 // the share of a score that depends on the field, 0..1
}

// popularityScale rates the documents of one search. It spans only the values of those that the search may return,
// so neither a hidden document nor a deleted one changes a score (INV17). A nil scale rates all alike.
type popularityScale struct {
	columns     []column.Magnitudes // by segment
	worst, best float64
	weight      float64
}

// No level of popularity is 0, which at full weight would erase the relevance. None is 1 either, so that exact names
// have room above the most popular match, and keep their order there.
const (
	missingLevel = 0.001
	lowestLevel  = 0.01
	highestLevel = 0.999
)

// newPopularityScale returns nil if popularity is off, or no allowed document has a value.
func (sc *scope) newPopularityScale() *popularityScale {
	by := sc.query.Popularity
	if by.Key == "" || by.Weight == 0 || sc.view.hidden.Hides(by.Key) {
		return nil
	}

	p := &popularityScale{worst: math.Inf(1), best: math.Inf(-1), weight: by.Weight}
	for seg, docs := range sc.allowedDocuments() {
		values := sc.view.segs[seg].seg.columns().Magnitudes(by.Key)
		p.columns = append(p.columns, values)

		low, high := values.Range(docs.has)
		p.worst, p.best = min(p.worst, low), max(p.best, high)
	}

	if p.worst > p.best {
		return nil
	}
	if by.Ascending {
		p.worst, p.best = p.best, p.worst
	}
	return p
}

// level returns the popularity of an allowed document.
func (p *popularityScale) level(d documentRef) float64 {
	if p == nil {
		return 1
	}

	switch value := p.columns[d.seg].Of(d.doc); {
	case math.IsNaN(value):
		return missingLevel
	case value == p.best: // which may also be the worst
		return highestLevel
	default:
		return interpolate(lowestLevel, highestLevel, (value-p.worst)/(p.best-p.worst))
	}
}

// factor returns what the scores of an allowed document are multiplied by. It is at most 1.
func (p *popularityScale) factor(d documentRef) float64 {
	if p == nil {
		return 1
	}
	return interpolate(1-p.weight, 1, p.level(d))
}

// applyPopularity scales the fused scores.
func (r *ranker) applyPopularity() {
	if r.popularity == nil {
		return
	}

	for i := range r.found {
		r.found[i].popularity = r.popularity.factor(r.view.documentOf(r.found[i].chunk))
	}
	r.holdBackPartialMatches()

	for i := range r.found {
		r.found[i].score *= r.found[i].popularity
	}
}

// holdBackPartialMatches keeps the candidates that lack a word from gaining on those that have all. Somebody who asks
// for a cable of 2 m does not want the bestseller of 1 m, although their scores are close.
func (r *ranker) holdBackPartialMatches() {
	if r.result.Plan.Mode == ModeVector {
		return
	}

	var partial []*candidate
	lowestComplete, highestPartial := 1.0, 0.0
	for i := range r.found {
		if c := &r.found[i]; c.bm25 > 0 && r.hasAllWords(c) {
			lowestComplete = min(lowestComplete, c.popularity)
		} else {
			highestPartial = max(highestPartial, c.popularity)
			partial = append(partial, c)
		}
	}

	for _, c := range partial {
		c.popularity *= min(1, lowestComplete/highestPartial)
	}
}
