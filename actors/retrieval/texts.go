package retrieval

import (
	"context"
	"strconv"
	"sync/atomic"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/search"
)

// chunkBytes is about what a chunk takes beside its texts.
const chunkBytes = 256

// preparedAfter is how often a text is shown before it is worth a [search.Passage].
const preparedAfter = 8

// shownText is a chunk that answers show.
type shownText struct {
	journal.Chunk
	passage *search.Passage // nil: it is read for each question
	shown   atomic.Int32
}

// show marks what answers a question.
func (t *shownText) show(h *search.Highlighter) (marks []search.Range, part search.Range) {
	if t.passage != nil {
		return h.ShowPassage(t.passage)
	}
	return h.Show(t.Text, t.Language)
}

func (t *shownText) keep(in *cache.Group, ref journal.ChunkRef) {
	size := chunkBytes + len(t.Text)
	for _, h := range t.Headings {
		size += len(h)
	}
	if t.passage != nil {
		size += t.passage.Bytes()
	}
	in.Keep(t, size, ref.Attempt, strconv.Itoa(ref.Ordinal))
}

// keptText gives a chunk that was shown before; nil when it is not there.
func keptText(in *cache.Group, ref journal.ChunkRef) *shownText {
	t, ok := cache.Find(in, func(*shownText) bool { return true }, ref.Attempt, strconv.Itoa(ref.Ordinal))
	if !ok || t.passage != nil || t.shown.Add(1) != preparedAfter {
		return t
	}
	if p := search.NewPassage(t.Text, t.Language); p != nil {
		t = &shownText{Chunk: t.Chunk, passage: p}
		t.keep(in, ref)
	}
	return t
}

// shownTexts reads the chunks that an answer shows. Other questions find the same ones, so they
// are kept as answers are, and go with them: at the next commit, or when the tenant's keys do.
func (q *Query) shownTexts(ctx context.Context, refs []journal.ChunkRef) (map[journal.ChunkRef]*shownText, error) {
	kept := q.answers.Pieces()
	if q.stale {
		kept = nil
	}
	rows := make(map[journal.ChunkRef]*shownText, len(refs))
	var missing []journal.ChunkRef
	for _, ref := range refs {
		if t := keptText(kept, ref); t != nil {
			rows[ref] = t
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
		t := &shownText{Chunk: row}
		t.keep(kept, ref)
		rows[ref] = t
	}
	return rows, nil
}
