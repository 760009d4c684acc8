package search

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"granary.dev/granary/internal/search/codes"
)

const (
	// If a filter allows at most flatScanFactor × √(vectors) rows, all of them are compared. That
	// is faster than reading the codes of excluded rows.
	flatScanFactor = 20
	alwaysFlat     = 10_000 // rows that take too little time to give up an exact result

	shortlistFactor = 0.6 // minimum shortlist, × √(vectors)
	widenBy         = 4   // factor for a shortlist that was too short
	maxWidenings    = 2

	// These are thresholds for lead. Scoring more chunks is cheap; reading the codes again is not.
	safeLead = 2
	minLead  = 0.75
)

// probeStats counts what a search over codes has read.
type probeStats struct{ codes, visited, clusters int }

// run returns the limit nearest chunks, best first. The first n of them are the
// true nearest when s.exact is set.
func (s *scan) run(ctx context.Context, limit, n int) ([]neighbor, error) {
	if s.allowed <= max(s.flatLimit(), 2*widenBy*limit) {
		return s.flat(ctx, limit, n)
	}
	probes, uncoded, err := s.splitByCodes()
	if err != nil {
		return nil, err
	}

	var found []neighbor
	for _, p := range probes {
		near, err := p.run(ctx, limit, n)
		if err != nil {
			return nil, err
		}
		found = append(found, near...)
	}
	if found = s.bestOf(found); len(found) < limit {
		s.probeStats = probeStats{}
		return s.flat(ctx, limit, n)
	}
	top, err := uncoded.pass(ctx, limit, found[limit-1].cosine-uncoded.errorBound())
	if err != nil {
		return nil, err
	}
	if len(top.items) > 0 {
		found = s.bestOf(append(found[:limit], uncoded.score(top.items)...))
	}
	s.compared = uncoded.vectors
	s.rescored += uncoded.rescored
	return found[:limit], nil
}

// flatLimit returns up to how many allowed vectors are all compared.
func (s *scan) flatLimit() int {
	if s.view.restricted && s.vectors <= maxExactVectors { // codes depend on hidden documents (INV17)
		return s.vectors
	}
	return max(alwaysFlat, int(flatScanFactor*math.Sqrt(float64(s.vectors))))
}

// splitByCodes returns a probe for each query vector whose sets have codes, and a scan of the
// remaining sets.
func (s *scan) splitByCodes() (probes []*probe, uncoded *scan, err error) {
	for i := range s.sources {
		if s.sources[i].allowedRows > 0 {
			s.sources[i].set.expectCodes()
		}
	}

	uncoded = &scan{view: s.view}
	for i := range s.sources {
		src := &s.sources[i]
		switch {
		case src.allowedRows == 0:
		case !src.set.hasCodes():
			uncoded.sources = append(uncoded.sources, *src)
			uncoded.vectors += len(src.set.chunks)
			uncoded.allowed += src.allowedRows
		default:
			if len(probes) == 0 || probes[len(probes)-1].query != src.query {
				probes = append(probes, &probe{scan: s, query: src.query})
			}
			if err := probes[len(probes)-1].add(i); err != nil {
				return nil, nil, cmp.Or(s.view.reader.Err(), err)
			}
		}
	}
	return probes, uncoded, nil
}

// probe searches the codes of one space in all segments.
type probe struct {
	scan    *scan
	query   *queryVector
	parts   []codes.Part
	origins []partOrigin // of each part
	vectors int
	chunks  int // that the vectors span
}

// partOrigin is a source of the scan, and the row at which a part of its codes begins.
type partOrigin struct{ source, firstRow int32 }

func (p *probe) add(source int) error {
	src := &p.scan.sources[source]
	groups, err := src.set.codeGroups()
	if err != nil {
		return err
	}

	all := src.set.chunks
	for _, g := range groups {
		allowed, chunks := src.allowed, all[g.from:g.to]
		part := codes.Part{Set: g.set, Clusters: g.clusters, Allowed: src.allowedRows * len(chunks) / len(all)}
		if allowed != nil && src.set.oneEach { // spares a cache miss for each row
			part.Allows = func(row int) bool { return allowed.has(uint32(g.from + row)) }
		} else if allowed != nil {
			part.Allows = func(row int) bool { return allowed.has(chunks[row]) }
		}
		p.parts, p.origins = append(p.parts, part), append(p.origins, partOrigin{int32(source), int32(g.from)})
	}

	p.vectors += len(all)
	p.chunks += min(len(all), int(all[len(all)-1]-all[0])+1)
	return nil
}

// run scores a shortlist exactly, and retries with a longer one if it was too short.
func (p *probe) run(ctx context.Context, limit, n int) ([]neighbor, error) {
	s, query := p.scan, codes.NewQuery(p.query.values, p.query.scale)
	least := max(limit, DefaultCandidates, 2*n)
	// A shortlist often has several windows of one chunk, but seldom all.
	rows := int(1.25 * float64(least) * math.Sqrt(float64(p.vectors)/float64(p.chunks)))
	// With more vectors, the runners-up are closer to the nearest.
	rows = max(rows, int(shortlistFactor*math.Sqrt(float64(s.allowed))))
	for widened := 0; ; rows, widened = rows*widenBy, widened+1 {
		list, err := query.Search(ctx, p.parts, min(rows, p.vectors))
		if err := cmp.Or(err, s.view.reader.Err()); err != nil {
			return nil, err
		}
		found, enough := s.scoreEnough(p.chunksOf(list.Candidates), least, n)
		s.probeStats.codes += list.Read
		if enough || len(list.Candidates) < rows || widened >= maxWidenings && len(found) >= limit {
			s.probeStats.visited += list.Visited
			s.probeStats.clusters += list.Clusters
			return found, nil
		}
	}
}

// chunksOf maps candidate windows to their chunks, each with its best estimate.
func (p *probe) chunksOf(candidates []codes.Candidate) []scoredChunk {
	items := make([]scoredChunk, len(candidates))
	for i, c := range candidates {
		origin := p.origins[c.Part]
		src, row := &p.scan.sources[origin.source], origin.firstRow+c.Row
		items[i] = scoredChunk{
			score:  c.Estimate,
			chunk:  src.base + src.set.chunks[row],
			source: origin.source,
			at:     row,
		}
	}
	first, seen := items[:0], newChunkSet(len(items))
	for _, item := range items {
		if seen.add(item.chunk) {
			first = append(first, item)
		}
	}
	return first
}

// scoreEnough scores the first least items, and continues until the rest is unlikely to contain
// one of the n nearest. It returns false if it ran out of items first.
func (s *scan) scoreEnough(items []scoredChunk, least, n int) ([]neighbor, bool) {
	found := s.score(items[:min(least, len(items))])
	for len(found) < len(items) && lead(items, found, n) <= safeLead {
		found = append(found, s.score(items[len(found):min(len(found)*3/2, len(items))])...)
	}
	return found, len(found) < len(items) || len(found) >= least && lead(items, found, n) > minLead
}

// lead returns how far the n-th best cosine lies above the last checked estimate, in units of the
// estimates' root mean square error.
func lead(items []scoredChunk, found []neighbor, n int) float64 {
	cosines, squares := make([]float32, len(found)), 0.0
	for i, f := range found {
		off := float64(f.cosine - items[i].score)
		cosines[i], squares = f.cosine, squares+float64(off*off)
	}
	slices.Sort(cosines)
	typical := math.Sqrt(squares/float64(len(found))) + 1e-6
	return float64(cosines[len(found)-n]-items[len(found)-1].score) / typical
}

// fillPlan records the scan's strategy and counters in plan.
func (s *scan) fillPlan(plan *Plan) {
	plan.Vectors, plan.Codes, plan.Rescored = s.compared, s.probeStats.codes, s.rescored
	plan.Exact = s.exact
	switch {
	case plan.Codes > 0:
		plan.Why = fmt.Sprintf(
			"%d vectors are too many to compare: 1-bit codes of the nearest %d of %d clusters, candidates rescored",
			s.vectors,
			s.probeStats.visited,
			s.probeStats.clusters,
		)
	case plan.Exact:
		plan.Why = "flat scan of all vectors, candidates rescored at 16 bits, proven by the error bound"
	default:
		plan.Why = "flat scan of all vectors, candidates rescored at 16 bits; too many vectors for a second pass to prove it"
	}
}
