package codes

import (
	"context"
	"math"
	"math/bits"
	"slices"

	"granary.dev/granary/internal/search/simd"
)

// A search reads clusters in rounds, the most promising first, until a round changes little.
// So it reads few where the query's neighbours lie together, and all where nothing does.
// The values were chosen with BenchmarkRecall of package search.
const (
	firstRound = 30.0  // × the root of the number of allowed rows
	growth     = 1.3   // of what has been read, by each further round
	settled    = 0.055 // share of the candidates that the last round may have brought
	reach      = 0.25  // how much of its radius speaks for a cluster
)

// Part is one of the sets that are searched together.
type Part struct {
	Set     *Set
	Allows  func(row int) bool // nil: all rows
	Allowed int                // how many rows that is, about
}

// Candidate is a row of a part, with an estimate of its dot product with the query.
type Candidate struct {
	Part, Row int32
	Estimate  float32
}

// Shortlist is what [Query.Search] found.
type Shortlist struct {
	Candidates []Candidate // by their estimates, the highest first
	Read       int         // codes
	Visited    int         // clusters
	Clusters   int         // of all parts
}

// Search returns the n > 0 allowed rows with the highest estimates in the clusters that it
// visits; fewer only when it has visited all. Its error is that of ctx.
func (q *Query) Search(ctx context.Context, parts []Part, n int) (Shortlist, error) {
	s := search{query: q, parts: parts, best: make(heap, 0, n), met: make([]Candidate, 0, 4*n), floor: float32(math.Inf(-1))}
	clusters, order := q.rank(parts)
	allowed := 0
	for _, p := range parts {
		allowed += p.Allowed
	}
	for goal := firstRound * math.Sqrt(float64(allowed)); len(order) > 0; goal = growth * float64(s.allowed) {
		if err := ctx.Err(); err != nil {
			return Shortlist{}, err
		}
		before := len(s.met)
		for len(order) > 0 && float64(s.allowed) <= goal {
			s.visit(clusters[order.pop().number()])
		}
		if len(s.best) == n && float64(s.keptSince(before)) <= settled*float64(n) {
			break
		}
	}
	return Shortlist{Candidates: s.candidates(), Read: s.read, Visited: len(clusters) - len(order), Clusters: len(clusters)}, nil
}

// cluster is one of a part, with the dot product of its centre and the query.
type cluster struct {
	part, number int32
	dot          float32
}

// rank lists the clusters of all parts, and their order. One order for all is what makes
// many parts cost about as much as one.
func (q *Query) rank(parts []Part) ([]cluster, heap) {
	total, most := 0, 0
	for _, p := range parts {
		total, most = total+p.Set.scales.len(), max(most, p.Set.scales.len())
	}
	clusters, order, room := make([]cluster, 0, total), make(heap, 0, total), make([]int32, most)
	for i, p := range parts {
		dots := room[:p.Set.scales.len()]
		simd.Dot(q.values, p.Set.centres, dots)
		for c, units := range dots {
			dot := float32(float32(units) * p.Set.scales.float(c) * q.scale)
			order = append(order, newEntry(-dot-float32(reach*q.length*p.Set.radii.float(c)), len(clusters)))
			clusters = append(clusters, cluster{part: int32(i), number: int32(c), dot: dot})
		}
	}
	order.arrange()
	return clusters, order
}

// search is one under way.
type search struct {
	query   *Query
	parts   []Part
	met     []Candidate // all that were among the best at some time
	best    heap        // numbers in met; arranged once it is full
	floor   float32     // the lowest of them, then
	read    int
	allowed int // of the rows read, about
}

// visit reads the codes of a cluster.
func (s *search) visit(c cluster) {
	p, terms, size := &s.parts[c.part], s.query.terms, simd.BlockBytes(len(s.query.values))
	from, to := int(p.Set.starts.at(int(c.number))), int(p.Set.starts.at(int(c.number)+1))
	s.read += to - from
	s.allowed += p.allowedOf(from, to)
	var estimates [simd.BlockRows]float32
	for block := from / simd.BlockRows; block*simd.BlockRows < to; block++ {
		terms.Floor = s.floor - c.dot
		for above := simd.Estimate(p.Set.blocks[block*size:], s.query.tables, &terms, &estimates); above != 0; above &= above - 1 {
			lane := bits.TrailingZeros32(above)
			place := block*simd.BlockRows + lane
			if place < from || place >= to {
				continue
			}
			if row := p.Set.rows.at(place); p.Allows == nil || p.Allows(int(row)) {
				s.offer(Candidate{Part: c.part, Row: int32(row), Estimate: c.dot + estimates[lane]})
			}
		}
	}
}

// allowedOf tells by a sample how many of these places are allowed. Rounds count these, not
// all: a filter may leave nothing of the nearest clusters.
func (p *Part) allowedOf(from, to int) (n int) {
	const every = 64
	if p.Allows == nil {
		return to - from
	}
	for place := (from + every - 1) / every * every; place < to; place += every {
		if p.Allows(int(p.Set.rows.at(place))) {
			n += every
		}
	}
	return n
}

func (s *search) offer(c Candidate) {
	if c.Estimate <= s.floor {
		return
	}
	e := newEntry(c.Estimate, len(s.met))
	s.met = append(s.met, c)
	if len(s.best) == cap(s.best) {
		s.best.replace(0, e)
	} else {
		if s.best = append(s.best, e); len(s.best) < cap(s.best) {
			return
		}
		s.best.arrange()
	}
	s.floor = s.best[0].score()
}

// keptSince counts those of the best that were met after so many others.
func (s *search) keptSince(met int) (n int) {
	for _, e := range s.best {
		if e.number() >= met {
			n++
		}
	}
	return n
}

func (s *search) candidates() []Candidate {
	slices.Sort(s.best)
	out := make([]Candidate, 0, len(s.best))
	for _, e := range slices.Backward(s.best) {
		out = append(out, s.met[e.number()])
	}
	return out
}
