package retrieval

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// neighbours names the chunks around hits that the request asks for, and that are not
// hits themselves. Some may not exist.
func (q *Query) neighbours(hits []journal.ChunkRef) []journal.ChunkRef {
	n := int(q.request.GetNeighbours())
	if n == 0 {
		return nil
	}
	known := make(map[journal.ChunkRef]bool, len(hits))
	for _, h := range hits {
		known[h] = true
	}
	var out []journal.ChunkRef
	for _, h := range hits {
		for i := max(0, h.Ordinal-n); i <= h.Ordinal+n; i++ {
			if ref := (journal.ChunkRef{Attempt: h.Attempt, Ordinal: i}); !known[ref] {
				known[ref] = true
				out = append(out, ref)
			}
		}
	}
	return out
}

// around gives the neighbours of a hit from what was read.
func (q *Query) around(h search.Hit, d *kb.Document, rows map[journal.ChunkRef]*shownText) (before, after []*granaryv1.Chunk) {
	n := int(q.request.GetNeighbours())
	for i := h.Ordinal - n; n > 0 && i <= h.Ordinal+n; i++ {
		row, ok := rows[journal.ChunkRef{Attempt: h.Attempt, Ordinal: i}]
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
