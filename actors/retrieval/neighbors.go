package retrieval

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// contextReach is how many chunks on each side of the best hit a context may use. It falls with the rank, so that a
// search reads at most about 200 chunks for it.
const contextReach = 16

// reach returns how many chunks to return on each side of the hit at a rank, counted from 0.
func (q *Query) reach(rank int) int {
	if q.request.GetContextBytes() == 0 {
		return int(q.request.GetNeighbours())
	}

	// The gateway sees only the settings of the first knowledge base, so each of the others applies its own.
	config := &q.target.Config
	isLimited := config.MaxPerDocument > 0 && config.Sources.Of("retrieval.expand_context") == settings.LayerBuiltIn
	if !config.ExpandContext || isLimited {
		return 0
	}
	return 2 * contextReach / (rank + 2)
}

// neighborRefs returns the requested chunks around the hits that are not hits themselves. Some of them may
// not exist.
func (q *Query) neighborRefs(hits []storeapi.ChunkRef) []storeapi.ChunkRef {
	if q.reach(0) == 0 {
		return nil
	}
	known := make(map[storeapi.ChunkRef]bool, len(hits))
	for _, h := range hits {
		known[h] = true
	}
	var out []storeapi.ChunkRef
	for rank, h := range hits {
		n := q.reach(rank)
		for i := max(0, h.Ordinal-n); i <= h.Ordinal+n; i++ {
			if ref := (storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: i}); !known[ref] {
				known[ref] = true
				out = append(out, ref)
			}
		}
	}
	return out
}

// neighborsOf picks the chunks before and after a hit from the loaded rows.
func (q *Query) neighborsOf(
	h search.Hit,
	rank int,
	d *kb.Document,
	rows map[storeapi.ChunkRef]*cachedChunk,
) (before, after []*granaryv1.Chunk) {
	// A context obeys the filter, and only the page of the hit is known to match it.
	staysOnPage := q.request.GetContextBytes() > 0 && q.filter.RefersToPages()
	own := rows[storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: h.Ordinal}]

	n := q.reach(rank)
	for i := h.Ordinal - n; n > 0 && own != nil && i <= h.Ordinal+n; i++ {
		row, ok := rows[storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: i}]
		switch {
		case !ok || i == h.Ordinal:
		case staysOnPage && row.Page != own.Page:
		case i < h.Ordinal:
			before = append(before, wire.ChunkProto(row.Chunk, d))
		default:
			after = append(after, wire.ChunkProto(row.Chunk, d))
		}
	}
	return before, after
}
