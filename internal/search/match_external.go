package search

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// ExternalVectorSearch searches vectors that are kept in an external vector store.
type ExternalVectorSearch func(ctx context.Context, ask ExternalRequest) (ExternalResponse, error)

// ChunkRef identifies a chunk of an index attempt.
type ChunkRef struct {
	DocumentID string
	Attempt    string
	Ordinal    int
}

// ExternalRequest is a request to the external vector store.
type ExternalRequest struct {
	Vectors []pipeline.QueryVector
	Limit   int // nearest chunks to return per space
	// Attempts and Chunks restrict the search to these attempts and these chunks of others. With Except, the
	// attempts are excluded instead, and Chunks is empty. If both are empty, there is no restriction.
	Attempts []string
	Chunks   []ChunkRef
	Except   bool
	Matches  int        // number of chunks that are searched
	Total    int        // number of chunks in the index
	Score    []ChunkRef // chunks whose cosine is needed regardless of their rank
}

// ExternalResponse is the response of the external vector store. It may include chunks that the index does
// not have, which the search ignores.
type ExternalResponse struct {
	Near []ExternalMatch // the nearest chunks of each space, nearest first
	// Scored holds the chunks that were to be scored, except those without a vector.
	Scored []ExternalMatch
}

// ExternalMatch is a chunk with the cosine of its best window.
type ExternalMatch struct {
	ChunkRef
	Space  pipeline.Space
	Cosine float32
}

// ExternalSearchError reports that the external vector search failed. A keyword search may still work.
type ExternalSearchError struct{ Err error }

// Error implements error.
func (e *ExternalSearchError) Error() string { return "external vector search: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *ExternalSearchError) Unwrap() error { return e.Err }

const (
	// overfetchFactor multiplies the limit of the next request when too few of the returned chunks are allowed.
	overfetchFactor = 4
	// overfetchMargin multiplies the number of other chunks that a response is expected to have.
	overfetchMargin = 2
	// maxUnrestrictedFactor is how many times the wanted chunks a search of all chunks requests, before it lists them.
	maxUnrestrictedFactor = 16
	// idsPerResult is how many listed ids cost the store about as much as one further result.
	idsPerResult = 2
)

// externalSearch finds the nearest chunks of one set in the external store.
type externalSearch struct {
	*vectorSearch
	among    []bitmap
	wanted   int
	unscored []ChunkRef // keyword candidates whose cosines go with the next request

	near []neighbor // the allowed chunks of the last response, nearest first
}

// searchExternal requests the nearest allowed chunks, and the cosines of the keyword candidates.
func (vs *vectorSearch) searchExternal(
	ctx context.Context,
	allowed []bitmap,
	limit int,
	words []scoredChunk,
	narrowed bool,
) ([]neighbor, error) {
	s := externalSearch{vectorSearch: vs, among: allowed, wanted: limit}
	for _, w := range words {
		if _, known := vs.external[w.chunk]; !known {
			s.unscored = append(s.unscored, vs.view.chunkRef(w.chunk))
		}
	}

	isComplete, err := s.run(ctx, narrowed)
	if err != nil {
		return nil, err
	}
	if !isComplete {
		vs.plan.VectorsTruncated = true
	}

	// The surplus is forgotten, because its size depends on hidden documents (INV17).
	near := s.near[:min(len(s.near), limit)]
	for _, n := range near {
		vs.external[n.chunk] = n
	}
	return vs.addPreviousVersions(ctx, near, allowed, limit)
}

// run sets near. A long allow list is costly, so it first tries a shortcut: if the nearest chunks of a wider set
// include enough allowed ones, the list would give the same result.
func (s *externalSearch) run(ctx context.Context, narrowed bool) (isComplete bool, err error) {
	if !narrowed && s.count > 0 {
		// This fails only if the store has many points that the index lacks, such as those of replaced versions.
		everything := ExternalRequest{Limit: s.wanted, Matches: s.view.Chunks()}
		maxLimit := min(s.wanted*maxUnrestrictedFactor, MaxCandidates)
		if isComplete, err = s.fetch(ctx, everything, maxLimit); isComplete || err != nil {
			return isComplete, err
		}
	}

	r := s.view.newRestriction(s.among)
	if r.chunks == 0 {
		return true, nil
	}

	if narrowed && r.allowListLength() > maxShortList {
		wider, maxLimit := r.denyList(), min(r.allowListLength()/idsPerResult, MaxCandidates)
		if wider.Limit = s.firstLimit(r.chunks, wider.Matches); wider.Limit <= maxLimit {
			if isComplete, err = s.fetch(ctx, wider, maxLimit); isComplete || err != nil {
				return isComplete, err
			}
		}
	}

	listed := r.allowList()
	listed.Limit = min(s.firstLimit(r.chunks, listed.Matches), MaxCandidates)
	return s.fetch(ctx, listed, MaxCandidates)
}

// firstLimit returns how many of the searched chunks probably include the wanted number of allowed ones.
func (s *externalSearch) firstLimit(allowed, searched int) int {
	return s.wanted + overfetchMargin*s.wanted*(searched-allowed)/allowed
}

// fetch repeats a request with a growing limit, until the response has the nearest allowed chunks.
func (s *externalSearch) fetch(ctx context.Context, ask ExternalRequest, maxLimit int) (isComplete bool, err error) {
	ask.Vectors, ask.Total = s.query.Vectors, s.view.Chunks()
	for {
		ask.Score, s.unscored = s.unscored, nil
		answer, err := s.query.External(ctx, ask)
		if err != nil {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			return false, &ExternalSearchError{err}
		}
		s.plan.ExternalRequests++
		s.plan.Vectors += len(answer.Near) + len(answer.Scored)
		s.accept(answer)

		cutoff, isTruncated := answer.cutoff(ask.Limit)
		isComplete = !isTruncated || len(s.near) >= s.wanted && s.near[s.wanted-1].cosine >= cutoff
		if isComplete || ask.Limit >= maxLimit {
			return isComplete, nil
		}
		ask.Limit = min(ask.Limit*overfetchFactor, maxLimit)
	}
}

// cutoff returns the highest cosine that a chunk can have if the limit has kept it out of the response. The limit
// applies to each space, so many allowed chunks of one space say nothing about another.
func (r ExternalResponse) cutoff(limit int) (cosine float32, isTruncated bool) {
	counts := make(map[pipeline.Space]int)
	for _, n := range r.Near {
		counts[n.Space]++
		if counts[n.Space] == limit && (!isTruncated || n.Cosine > cosine) {
			cosine, isTruncated = n.Cosine, true
		}
	}
	return cosine, isTruncated
}

// accept reads a response. It ignores chunks of any attempt but the committed one (INV8).
func (s *externalSearch) accept(answer ExternalResponse) {
	for _, n := range answer.Scored {
		if _, chunk, ok := s.view.find(n.ChunkRef); ok {
			s.external[chunk] = neighbor{chunk: chunk, cosine: n.Cosine, space: n.Space}
		}
	}

	s.near = s.near[:0]
	for _, n := range answer.Near {
		at, chunk, ok := s.view.find(n.ChunkRef)
		if ok && (s.among[at] == nil || s.among[at].has(chunk-s.view.segs[at].base)) {
			s.near = append(s.near, neighbor{chunk: chunk, cosine: n.Cosine, space: n.Space})
		}
	}
	s.view.sortNeighbors(s.near)
}

// sortNeighbors puts the nearest first.
func (v *View) sortNeighbors(near []neighbor) {
	slices.SortFunc(near, func(a, b neighbor) int {
		if a.cosine != b.cosine {
			return cmp.Compare(b.cosine, a.cosine)
		}
		return v.compareChunks(a.chunk, b.chunk)
	})
}

// find returns the live chunk that p identifies, and its segment.
func (v *View) find(p ChunkRef) (at int, chunk uint32, ok bool) {
	at, doc, ok := v.live(p.DocumentID)
	if !ok {
		return 0, 0, false
	}
	s := &v.segs[at]
	from, to := s.seg.docStart[doc], s.seg.docStart[doc+1]
	if s.seg.docs[doc].attempt != p.Attempt || p.Ordinal < 0 || p.Ordinal >= int(to-from) {
		return 0, 0, false
	}
	return at, s.base + from + uint32(p.Ordinal), true
}

// chunkRef returns the reference to a chunk of the view.
func (v *View) chunkRef(chunk uint32) ChunkRef {
	c := candidate{chunk: chunk}
	v.locate(&c)
	return ChunkRef{DocumentID: c.doc.id, Attempt: c.doc.attempt, Ordinal: c.ordinal}
}
