package actors

import (
	"context"
	"strconv"

	"granary.dev/granary/actors/cache"
	"granary.dev/granary/actors/journal"
)

// chunkBytes is about what a chunk takes beside its texts.
const chunkBytes = 256

// shownTexts reads the chunks that an answer shows. Other questions find the same ones, so they
// are kept as answers are, and go with them: at the next commit, or when the tenant's keys do.
func (q *query) shownTexts(ctx context.Context, refs []journal.ChunkRef) (map[journal.ChunkRef]journal.Chunk, error) {
	kept := q.answers.Pieces()
	if kept == nil || q.stale {
		return q.texts(ctx, refs)
	}
	rows := make(map[journal.ChunkRef]journal.Chunk, len(refs))
	var missing []journal.ChunkRef
	for _, ref := range refs {
		if row, ok := cache.Find(kept, func(*journal.Chunk) bool { return true }, ref.Attempt, strconv.Itoa(ref.Ordinal)); ok {
			rows[ref] = *row
		} else {
			missing = append(missing, ref)
		}
	}
	if len(missing) == 0 {
		return rows, nil
	}
	read, err := q.texts(ctx, missing)
	if err != nil {
		return nil, err
	}
	for ref, row := range read {
		size := chunkBytes + len(row.Text)
		for _, h := range row.Headings {
			size += len(h)
		}
		rows[ref] = row
		kept.Keep(&row, size, ref.Attempt, strconv.Itoa(ref.Ordinal))
	}
	return rows, nil
}
