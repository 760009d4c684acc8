// Package recency ranks documents by date: it computes the recency boost, and puts the newest edition of
// a document first for a query that asks for it. It is pure.
package recency

import (
	"math"
	"time"
)

// Document is a document among the candidates of a search.
type Document struct {
	ID, Name, Title string
	Date            time.Time
	Score           float64 // of its best chunk
	Interim         bool    // it has interim vectors, whose scores are on another scale than the local model's
}

// Ranking says how dates affect one search. The zero value changes nothing.
type Ranking struct {
	Weight       float64 // share of a score that decays, 0..1
	HalfLifeDays int
	Latest       bool // the query asks for the newest edition; see [AsksForLatest]
	Now          time.Time
}

// minFactor keeps a factor above zero, so that it can be undone and old documents keep their order.
const minFactor = 1e-9

// Applies reports whether dates can change any score.
func (r Ranking) Applies() bool { return r.Weight > 0 || r.Latest }

// Day numbers the UTC day of a time. Ages count in whole days, so a result is valid until midnight.
func Day(t time.Time) int64 { return t.Unix() / (24 * 60 * 60) }

// Factors returns the factors for the scores of documents, by id. It omits those that dates do not affect.
func (r Ranking) Factors(docs []Document) map[string]float64 {
	factors := make(map[string]float64)
	if r.Latest {
		orderEditions(docs, factors)
	}
	if r.Weight == 0 {
		return factors
	}
	for _, d := range docs {
		decay := r.Decay(d.Date)
		if edition, ok := factors[d.ID]; ok {
			decay *= edition
		}
		factors[d.ID] = decay
	}
	return factors
}

// Decay returns the factor of the recency boost for a document of that date.
func (r Ranking) Decay(date time.Time) float64 {
	age := float64(max(0, Day(r.Now)-Day(date)))
	return max(minFactor, 1-r.Weight+r.Weight*math.Exp2(-age/float64(r.HalfLifeDays)))
}
