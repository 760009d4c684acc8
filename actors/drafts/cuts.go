package drafts

import (
	"context"
	"hash/maphash"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// cuts are what sources of drafts come to when they are cut, by the settings they are cut
// with; and the chunks of the last one that was shown, of which people see page after page.
type cuts struct {
	of     map[cutKey]*cut
	pieces int // in all of them

	shown  cutKey
	chunks []pipeline.Chunk
}

type cutKey struct {
	blob                 string // of the source
	target, max, overlap int
}

// cut is what is embedded of a source.
type cut struct {
	chunks        int
	words, tokens int64   // tokens: see PiecesOf
	pieces        []piece // nil when there are too many to remember
}

// piece is one chunk.
type piece struct {
	hash          uint64 // of its text as it is embedded
	words, tokens int32
}

// maxPieces bounds the memory for cuts of one knowledge base: 16 bytes for each.
const maxPieces = 2_000_000

// cutSeed makes hashes of pieces. They are compared within one process only.
var cutSeed = maphash.MakeSeed()

func pieceHash(hash string) uint64 { return maphash.String(cutSeed, hash) }

func cutKeyOf(s *kb.DraftSource, o chunk.Options) cutKey {
	return cutKey{s.Source.Blob, o.TargetWords, o.MaxWords, o.OverlapSentences}
}

// noteChunks remembers how a source was cut.
func (d *Manager) noteChunks(s *kb.DraftSource, o chunk.Options, chunks []pipeline.Chunk, title string) *cut {
	c := &cut{chunks: len(chunks), pieces: make([]piece, len(chunks))}
	for i, x := range chunks {
		text := chunk.EmbedText(x, title)
		p := piece{hash: pieceHash(chunk.Hash(x, title)), words: int32(chunk.Words(text)), tokens: int32(ingest.PiecesOf(text))}
		c.pieces[i], c.words, c.tokens = p, c.words+int64(p.words), c.tokens+int64(p.tokens)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cuts.pieces+len(c.pieces) > maxPieces {
		c.pieces = nil
	}
	key := cutKeyOf(s, o)
	if d.cuts.of[key] == nil {
		d.cuts.of[key] = c
		d.cuts.pieces += len(c.pieces)
	}
	d.cuts.shown, d.cuts.chunks = key, chunks
	return c
}

func (d *Manager) knownCut(s *kb.DraftSource, o chunk.Options) *cut {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cuts.of[cutKeyOf(s, o)]
}

// split cuts a source that was parsed, or gives the chunks if it was the last one.
func (r *Reader) split(ctx context.Context, s *kb.DraftSource, parsed *pipeline.Parsed, o chunk.Options) ([]pipeline.Chunk, error) {
	r.mu.Lock()
	chunks, same := r.cuts.chunks, r.cuts.shown == cutKeyOf(s, o)
	r.mu.Unlock()
	if same {
		return chunks, nil
	}
	release, err := r.job.Pipeline.Slots.Acquire(ctx, r.scope.Tenant, r.id.ID, r.job.MaxSlots, sched.Work{Stage: sched.StageParse})
	if err != nil {
		return nil, err
	}
	defer release()
	if chunks, err = chunk.Split(parsed, o); err == nil {
		r.noteChunks(s, o, chunks, s.Reading.Content.Title)
	}
	return chunks, err
}

// patience is how long a call waits for sources that are being read, so that its answer
// comes in time.
func patience(ctx context.Context) time.Duration {
	const most = 20 * time.Second
	if end, ok := ctx.Deadline(); ok {
		return min(most, time.Until(end)*3/4)
	}
	return most
}
