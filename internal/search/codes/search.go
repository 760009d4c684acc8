package codes

import (
	"context"
	"math"
	"math/bits"
	"slices"

	"granary.dev/granary/internal/search/simd"
)

// A search reads clusters in rounds, the most promising first, until a round barely changes the
// result. So it reads few clusters if the query's neighbours lie together, and all if they do not.
// The values were chosen with BenchmarkRecall of package search.
const (
	firstRound     = 30.0  // rows in the first round, × √(allowed rows)
	growth         = 1.3   // factor by which each further round increases the rows read
	convergedShare = 0.055 // stop when a round contributes at most this share of the candidates
	radiusWeight   = 0.25  // weight of a cluster's radius in its rank
)

// storedConvergedShare replaces convergedShare for sets in pieces. They are small, so their clusters are coarse, and
// neighbours are spread over more rounds.
const storedConvergedShare = 0.04

// maxRowsReadWhole is the size up to which a search reads all clusters. That costs little more than
// the rounds do, and misses no neighbour in a distant cluster.
const maxRowsReadWhole = 40_000

// Part is one of the sets that are searched together.
type Part struct {
	Set     *Set
	Allows  func(row int) bool // nil: all rows
	Allowed int                // approximate number of allowed rows

	Clusters Clusters // only for a set from [OpenHead]
}

// Candidate is a row of a part, with an estimate of its dot product with the query.
type Candidate struct {
	Part, Row int32
	Estimate  float32
}

// Shortlist is the result of [Query.Search].
type Shortlist struct {
	Candidates []Candidate // highest estimate first
	Read       int         // codes read
	Visited    int         // clusters visited
	Clusters   int         // clusters in all parts
}

// Search returns the n > 0 allowed rows with the highest estimates in the clusters that it visits.
// It returns fewer only after visiting all clusters. The only error is that of ctx.
func (q *Query) Search(ctx context.Context, parts []Part, n int) (Shortlist, error) {
	s := search{
		query: q,
		parts: parts,
		best:  make(heap, 0, n),
		seen:  make([]Candidate, 0, 4*n),
		floor: float32(math.Inf(-1)),
	}
	clusters, order := q.rank(parts)
	goal, readAll := firstGoal(parts)

	hasStored, wanted := slices.ContainsFunc(parts, func(p Part) bool { return p.Clusters != nil }), 0
	converged := convergedShare * float64(n)
	if hasStored {
		converged = storedConvergedShare * float64(n)
	}

	for ; len(order) > 0; goal = growth * float64(s.allowed) {
		if err := ctx.Err(); err != nil {
			return Shortlist{}, err
		}
		before := len(s.seen)
		for len(order) > 0 && float64(s.allowed) <= goal {
			if hasStored && wanted == 0 {
				wanted = s.wantAhead(clusters, order, goal-float64(s.allowed))
			}
			wanted--
			s.visit(clusters[order.pop().number()])
		}
		if readAll {
			s.visitAll(clusters, order)
			order = nil
		}
		if len(s.best) == n && float64(s.keptSince(before)) <= converged {
			break
		}
	}
	return Shortlist{
		Candidates: s.candidates(),
		Read:       s.read,
		Visited:    len(clusters) - len(order),
		Clusters:   len(clusters),
	}, nil
}

// firstGoal returns how many allowed rows the first round reads, and whether all others follow it.
func firstGoal(parts []Part) (goal float64, readAll bool) {
	rows, allowed := 0, 0
	for _, p := range parts {
		rows, allowed = rows+p.Set.size(), allowed+p.Allowed
	}
	return firstRound * math.Sqrt(float64(allowed)), rows <= maxRowsReadWhole
}

// cluster is a cluster of a part, with the dot product of its centre and the query.
type cluster struct {
	part, number int32
	dot          float32
}

// rank lists the clusters of all parts and the order in which to visit them. With one order for
// all parts, many parts cost about as much as one.
func (q *Query) rank(parts []Part) ([]cluster, heap) {
	total, most := 0, 0
	for _, p := range parts {
		total, most = total+p.Set.scales.len(), max(most, p.Set.scales.len())
	}
	clusters, order, buf := make([]cluster, 0, total), make(heap, 0, total), make([]int32, most)
	for i, p := range parts {
		dots := buf[:p.Set.scales.len()]
		simd.Dot(q.values, p.Set.centres, dots)
		for c, units := range dots {
			dot := float32(float32(units) * p.Set.scales.float(c) * q.scale)
			order = append(order, newEntry(-dot-float32(radiusWeight*q.length*p.Set.radii.float(c)), len(clusters)))
			clusters = append(clusters, cluster{part: int32(i), number: int32(c), dot: dot})
		}
	}
	order.heapify()
	return clusters, order
}

// search is the state of one search.
type search struct {
	query   *Query
	parts   []Part
	seen    []Candidate // every candidate that has entered best
	best    heap        // indexes into seen; a heap once it is full
	floor   float32     // lowest estimate in best, once it is full
	read    int
	allowed int // approximate number of allowed rows read
}

// visitAll reads the remaining clusters in memory order, which lets the CPU prefetch them.
func (s *search) visitAll(clusters []cluster, remaining heap) {
	unread := make([]bool, len(clusters))
	for _, e := range remaining {
		unread[e.number()] = true
		if c := clusters[e.number()]; s.parts[c.part].Clusters != nil {
			s.parts[c.part].Clusters.Want(int(c.number))
		}
	}

	for i, c := range clusters {
		if unread[i] {
			s.visit(c)
		}
	}
}

// visit reads the codes of a cluster.
func (s *search) visit(c cluster) {
	p, terms, size := &s.parts[c.part], s.query.terms, simd.BlockBytes(len(s.query.values))
	codes := p.codesOf(int(c.number), len(s.query.values))
	from, to := codes.from, codes.to
	s.read += to - from
	s.allowed += p.estimateAllowed(&codes, int(p.Set.starts.at(int(c.number))))

	var estimates [simd.BlockRows]float32
	for block := from / simd.BlockRows; block*simd.BlockRows < to; block++ {
		terms.Floor = s.floor - c.dot
		for above := simd.Estimate(codes.blocks[block*size:], s.query.tables, &terms, &estimates); above != 0; above &= above - 1 {
			lane := bits.TrailingZeros32(above)
			slot := block*simd.BlockRows + lane
			if slot < from || slot >= to {
				continue
			}
			if row := codes.rows.at(slot); p.Allows == nil || p.Allows(int(row)) {
				s.offer(Candidate{Part: c.part, Row: int32(row), Estimate: c.dot + estimates[lane]})
			}
		}
	}
}

// estimateAllowed samples how many rows of a cluster are allowed. first is its first slot in the set. Rounds count
// only allowed rows, because a filter may exclude the nearest clusters entirely.
func (p *Part) estimateAllowed(c *clusterCodes, first int) (n int) {
	const every = 64
	if p.Allows == nil {
		return c.to - c.from
	}

	skipped := (every - first%every) % every
	for slot := c.from + skipped; slot < c.to; slot += every {
		if p.Allows(int(c.rows.at(slot))) {
			n += every
		}
	}
	return n
}

func (s *search) offer(c Candidate) {
	if c.Estimate <= s.floor {
		return
	}
	e := newEntry(c.Estimate, len(s.seen))
	s.seen = append(s.seen, c)
	if len(s.best) == cap(s.best) {
		s.best.replace(0, e)
	} else {
		if s.best = append(s.best, e); len(s.best) < cap(s.best) {
			return
		}
		s.best.heapify()
	}
	s.floor = s.best[0].score()
}

// keptSince counts the best candidates whose index in seen is at least met.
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
		out = append(out, s.seen[e.number()])
	}
	return out
}
