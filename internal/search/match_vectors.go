package search

import (
	"context"
	"slices"
)

// vectorSearch is the stage that compares the vectors of chunks with those of the query.
type vectorSearch struct {
	*scope
	plan *Plan

	scan     *scan               // nil: no vector search, or an external one
	interim  *scan               // of the interim vectors; nil: there are none
	previous *scan               // see [vectorSearch.addPreviousVersions]; nil: there are none
	external map[uint32]neighbor // cosines from the external vector store; nil: it was not queried
}

// searchVectors returns the nearest chunks.
func (vs *vectorSearch) searchVectors(ctx context.Context, words []scoredChunk) ([]neighbor, error) {
	plan := vs.plan
	if vs.query.Mode == ModeKeyword || len(vs.query.Vectors) == 0 {
		plan.Exact = true
		plan.Why = "words only"
		return nil, nil
	}

	if vs.query.External != nil {
		plan.Why = "vectors searched outside of the index, hits of committed versions kept"
		vs.external = make(map[uint32]neighbor)
		if s := vs.view.newScan(vs.query.Vectors, vs.allowed); s.allowed > 0 {
			vs.previous = s
		}

		hasHidden := vs.view.restricted && vs.view.population() < vs.view.Chunks()
		narrowed := vs.count < vs.chunks || hasHidden // by a filter, or by permissions
		return vs.searchExternal(ctx, vs.allowed, vs.query.Candidates, words, narrowed)
	}

	vs.scan = vs.view.newScan(vs.query.Vectors, vs.allowed)
	near, err := vs.scan.run(ctx, vs.query.Candidates, vs.query.TopN)
	if err != nil {
		return nil, err
	}
	vs.scan.fillPlan(plan)
	return near, nil
}

// searchAmong returns the nearest of some further chunks. words are the keyword candidates among them.
func (vs *vectorSearch) searchAmong(
	ctx context.Context,
	chunks []bitmap,
	limit int,
	words []scoredChunk,
) ([]neighbor, error) {
	switch {
	case vs.external != nil:
		return vs.searchExternal(ctx, chunks, limit, words, true)
	case vs.scan != nil:
		return vs.view.newScan(vs.query.Vectors, chunks).run(ctx, limit, 1)
	}
	return nil, nil
}

// cosineOf compares a chunk with the query. It returns false if they have no vectors in a common space.
func (vs *vectorSearch) cosineOf(chunk uint32) (near neighbor, ok bool) {
	if vs.scan != nil {
		near, ok = vs.scan.cosine(vs.view, chunk)
	} else {
		near, ok = vs.external[chunk]
	}

	if !ok && vs.previous != nil {
		near, ok = vs.previous.cosine(vs.view, chunk)
	}
	if !ok && vs.interim != nil {
		return vs.interim.cosine(vs.view, chunk)
	}
	return near, ok
}

// addPreviousVersions merges the results of an external store with the nearest chunks whose vectors are in the view.
// Those are the previous versions in a [View.Overlay], which would crowd out current ones if the store kept them.
func (vs *vectorSearch) addPreviousVersions(
	ctx context.Context,
	near []neighbor,
	allowed []bitmap,
	limit int,
) ([]neighbor, error) {
	if vs.previous == nil {
		return near, nil
	}
	more, err := vs.view.newScan(vs.query.Vectors, allowed).run(ctx, limit, min(limit, vs.query.TopN))
	if err != nil {
		return nil, err
	}

	// The store still has a version for some minutes after it was replaced.
	near = slices.DeleteFunc(near, func(n neighbor) bool {
		_, isPrevious := vs.previous.cosine(vs.view, n.chunk)
		return isPrevious
	})
	near = append(near, more...)
	vs.view.sortNeighbors(near)
	return near[:min(len(near), limit)], nil
}

// addInterimNeighbors adds the nearest chunks that have interim vectors. They need a scan of their
// own, because the cosines of two models cannot be compared.
func (vs *vectorSearch) addInterimNeighbors(ctx context.Context, near []neighbor) ([]neighbor, error) {
	if vs.query.Mode == ModeKeyword || len(vs.query.Local.Interim) == 0 {
		return near, nil
	}
	s := vs.view.newScan(vs.query.Local.Interim, vs.allowed)
	if s.allowed == 0 {
		return near, nil
	}
	more, err := s.run(ctx, vs.query.Candidates, vs.query.TopN)
	vs.interim = s
	vs.plan.Vectors += s.compared
	vs.plan.Exact = vs.plan.Exact && s.exact
	if vs.external != nil { // the store may have a document's vectors before they are committed
		near = slices.DeleteFunc(near, func(n neighbor) bool { _, ok := s.cosine(vs.view, n.chunk); return ok })
	}
	return append(near, more...), err
}

// missingVectorsReason returns why there were no vectors to compare, or "".
func (vs *vectorSearch) missingVectorsReason() string {
	if len(vs.query.Vectors) == 0 {
		return ReasonNoQueryVectors
	}

	noneInIndex := vs.scan != nil && len(vs.scan.sources) == 0
	noneInStore := vs.external != nil && len(vs.external) == 0 && vs.count > 0
	if vs.interim == nil && vs.previous == nil && (noneInIndex || noneInStore) {
		return ReasonNoVectors
	}
	return ""
}
