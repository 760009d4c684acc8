package search

import (
	"context"
	"fmt"
	"math"
	"slices"

	"granary.dev/granary/internal/search/codes"
)

const (
	// A filter that lets at most narrowRows × the root of the number of vectors through has these
	// all compared, which is quicker than to read the codes of the others in vain.
	narrowRows = 35

	shortlistRows = 0.6 // × the root of the number of vectors, at least
	widenBy       = 4   // a shortlist that was too short
	widenedTimes  = 2

	// See lead. To score some more chunks is cheap; to read the codes again is not.
	safeLead  = 2
	leastLead = 0.75
)

// probed says what a search by codes has read.
type probed struct{ codes, visited, clusters int }

// run returns the limit nearest chunks, best first. The first n of them are the
// true nearest when s.exact is set.
func (s *scan) run(ctx context.Context, limit, n int) ([]nearest, error) {
	narrow := int(narrowRows * math.Sqrt(float64(s.vectors)))
	if s.vectors <= provenUpTo || s.allowed <= max(narrow, 2*widenBy*limit) {
		return s.flat(ctx, limit, n)
	}
	probes, uncoded := s.divide()
	var found []nearest
	for _, p := range probes {
		near, err := p.run(ctx, limit, n)
		if err != nil {
			return nil, err
		}
		found = append(found, near...)
	}
	if found = s.bestOf(found); len(found) < limit {
		s.probed = probed{}
		return s.flat(ctx, limit, n)
	}
	top, err := uncoded.pass(ctx, limit, found[limit-1].cosine-uncoded.slack())
	if err != nil {
		return nil, err
	}
	if len(top.items) > 0 {
		found = s.bestOf(append(found[:limit], uncoded.score(top.items)...))
	}
	s.compared, s.workers = uncoded.vectors, uncoded.workers
	s.rescored += uncoded.rescored
	return found[:limit], nil
}

// divide makes a probe for each vector of the query that meets codes, and a scan of the rest.
func (s *scan) divide() (probes []*probe, uncoded *scan) {
	uncoded = &scan{scanners: s.scanners, view: s.view}
	for i := range s.sources {
		src := &s.sources[i]
		switch {
		case src.open == 0:
		case src.set.codes == nil:
			uncoded.sources = append(uncoded.sources, *src)
			uncoded.vectors += len(src.set.chunks)
			uncoded.allowed += src.open
		default:
			if len(probes) == 0 || probes[len(probes)-1].query != src.query {
				probes = append(probes, &probe{scan: s, query: src.query})
			}
			probes[len(probes)-1].add(i)
		}
	}
	return probes, uncoded
}

// probe searches the codes of one space in all segments.
type probe struct {
	scan    *scan
	query   *queryVector
	parts   []codes.Part
	sources []int32 // of the scan, by part
	vectors int
	chunks  int // that the vectors stretch over
}

func (p *probe) add(source int) {
	src := &p.scan.sources[source]
	part, allowed, chunks := codes.Part{Set: src.set.codes, Allowed: src.open}, src.allowed, src.set.chunks
	if allowed != nil {
		part.Allows = func(row int) bool { return allowed.has(chunks[row]) }
	}
	p.parts, p.sources = append(p.parts, part), append(p.sources, int32(source))
	p.vectors += len(chunks)
	p.chunks += min(len(chunks), int(chunks[len(chunks)-1]-chunks[0])+1)
}

// run scores chunks of a shortlist exactly, and of a longer one if that was too short.
func (p *probe) run(ctx context.Context, limit, n int) ([]nearest, error) {
	s, query := p.scan, codes.NewQuery(p.query.values, p.query.scale)
	least := max(limit, DefaultCandidates, 2*n)
	// Some windows of a chunk come together, seldom all.
	rows := int(1.25 * float64(least) * math.Sqrt(float64(p.vectors)/float64(p.chunks)))
	// The more vectors there are, the closer they stand behind the nearest.
	rows = max(rows, int(shortlistRows*math.Sqrt(float64(s.allowed))))
	for widened := 0; ; rows, widened = rows*widenBy, widened+1 {
		list, err := query.Search(ctx, p.parts, min(rows, p.vectors))
		if err != nil {
			return nil, err
		}
		found, enough := s.scoreEnough(p.chunksOf(list.Candidates), least, n)
		s.probed.codes += list.Read
		if enough || len(list.Candidates) < rows || widened >= widenedTimes && len(found) >= limit {
			s.probed.visited += list.Visited
			s.probed.clusters += list.Clusters
			return found, nil
		}
	}
}

// chunksOf returns the chunks that candidates are windows of, each with its best estimate.
func (p *probe) chunksOf(candidates []codes.Candidate) []scored {
	items := make([]scored, len(candidates))
	for i, c := range candidates {
		src := &p.scan.sources[p.sources[c.Part]]
		items[i] = scored{score: c.Estimate, chunk: src.base + src.set.chunks[c.Row], source: p.sources[c.Part], at: c.Row}
	}
	first, seen := items[:0], newChunkSet(len(items))
	for _, item := range items {
		if seen.add(item.chunk) {
			first = append(first, item)
		}
	}
	return first
}

// scoreEnough scores the first least items, and more until the rest is unlikely to have one of
// the n nearest. It returns false when it ran out of items before.
func (s *scan) scoreEnough(items []scored, least, n int) ([]nearest, bool) {
	found := s.score(items[:min(least, len(items))])
	for len(found) < len(items) && lead(items, found, n) <= safeLead {
		found = append(found, s.score(items[len(found):min(len(found)*3/2, len(items))])...)
	}
	return found, len(found) < len(items) || len(found) >= least && lead(items, found, n) > leastLead
}

// lead tells how far the n-th best cosine lies above the last estimate that was checked, in
// units of how far off these estimates were.
func lead(items []scored, found []nearest, n int) float64 {
	cosines, squares := make([]float32, len(found)), 0.0
	for i, f := range found {
		off := float64(f.cosine - items[i].score)
		cosines[i], squares = f.cosine, squares+float64(off*off)
	}
	slices.Sort(cosines)
	typical := math.Sqrt(squares/float64(len(found))) + 1e-6
	return float64(cosines[len(found)-n]-items[len(found)-1].score) / typical
}

// account tells a plan which way the scan took.
func (s *scan) account(plan *Plan) {
	plan.Vectors, plan.Codes, plan.Rescored = s.compared, s.probed.codes, s.rescored
	plan.Exact, plan.Goroutines = s.exact, s.workers
	switch {
	case plan.Codes > 0:
		plan.Why = fmt.Sprintf("%d vectors are too many to compare: 1-bit codes of the nearest %d of %d clusters, candidates rescored",
			s.vectors, s.probed.visited, s.probed.clusters)
	case plan.Exact:
		plan.Why = "flat scan of all vectors, candidates rescored at 16 bits, proven by the error bound"
	default:
		plan.Why = "flat scan of all vectors, candidates rescored at 16 bits; too many vectors for a second pass to prove it"
	}
}
