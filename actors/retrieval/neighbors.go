package retrieval

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// neighborRefs returns the requested chunks around the hits that are not hits themselves. Some of them may
// not exist.
func (q *Query) neighborRefs(hits []storeapi.ChunkRef) []storeapi.ChunkRef {
	n := int(q.request.GetNeighbours())
	if n == 0 {
		return nil
	}
	known := make(map[storeapi.ChunkRef]bool, len(hits))
	for _, h := range hits {
		known[h] = true
	}
	var out []storeapi.ChunkRef
	for _, h := range hits {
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
	d *kb.Document,
	rows map[storeapi.ChunkRef]*cachedChunk,
) (before, after []*granaryv1.Chunk) {
	n := int(q.request.GetNeighbours())
	for i := h.Ordinal - n; n > 0 && i <= h.Ordinal+n; i++ {
		row, ok := rows[storeapi.ChunkRef{Attempt: h.Attempt, Ordinal: i}]
		switch {
		case !ok || i == h.Ordinal:
		case i < h.Ordinal:
			before = append(before, wire.ChunkProto(row.Chunk, d))
		default:
			after = append(after, wire.ChunkProto(row.Chunk, d))
		}
	}
	return before, after
}
