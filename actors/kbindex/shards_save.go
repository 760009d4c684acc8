package kbindex

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

// shardWriter is one save of a sharded index. It runs off the mailbox.
type shardWriter struct {
	*loader
	store  shardStore
	turn   *semaphore.Weighted
	docs   kb.View
	stop   *atomic.Bool
	stored []storedShard // in order

	source *search.Index // that the shards are cut from
	chunks int           // in a shard, usually

	isIngesting bool
	inBlocks    bool // false until the upgrade to format 9 is finished

	// Shards whose root or head is not stored yet, and those values by name. See [shardWriter.commit].
	written []storedShard
	roots   map[string][]byte
}

const (
	// buildBytesPerChunk is roughly the memory that building a shard needs for a time.
	buildBytesPerChunk = 4 << 10

	// An erasure rewrites a head and a page, and the store's log repeats them. These sizes, for each chunk of a usual
	// shard, keep that within 25 MB: by default, 4 MiB of posting lists with their terms, and 1 MiB of vectors.
	postingBytesPerChunk = 256
	pageBytesPerChunk    = 64
)

var errInterrupted = errors.New("the save was interrupted")

// writeShards saves the changes of an index. The first save of an index that had one snapshot writes all shards.
func (m *Manager) writeShards(s *saveJob) {
	ix := s.ix
	w := &shardWriter{
		loader: m.newLoader(ix.model, selection{}),
		turn:   m.shardsTurn,
		docs:   m.Documents(),
		stop:   &s.interrupted,
		source: ix.engine,
		chunks: m.cfg.chunksPerShard(ix.engine.View()),

		isIngesting: m.host.Ingesting(),
		inBlocks:    m.cfg.Allows(kb.FeatureShardBlocks),
	}
	w.store, w.externalVectors = shardStore{m.cfg.Store, w.fence}, ix.Vectors != ""
	w.hasRescoringRows = ix.hasRescoringRows

	before := ix.shards
	ix.shards, s.changes = shardState{inUse: true}, ix.changes
	go func() {
		left, err := w.save(s.ctx, before)
		if errors.Is(err, storeapi.ErrFenced) {
			m.core.Tell(&grain.FenceLost{Fence: w.fence})
		}
		m.host.Post(func() {
			ix.shards.markDirty(left...)
			ix.shards.hasPaged = !w.inBlocks || err != nil && before.hasPaged
			if errors.Is(err, errInterrupted) {
				s.changes, s.backlog, err = 0, 0, nil
			}
			m.finishSave(s, err)
			m.scheduleCheckpoint()
		})
	}()
}

// chunksPerShard returns the usual size of a shard. It is smaller if chunks are long.
func (c *Config) chunksPerShard(v *search.View) int {
	chunks := int64(c.largeIndex())

	// In a cluster, an erasure also sends the head over the network in both directions.
	if !c.SingleNode {
		chunks /= 2
	}

	bytesPerChunk := v.PostingBytes() / int64(max(1, v.Chunks()))
	return max(1, int(chunks*postingBytesPerChunk/max(postingBytesPerChunk, bytesPerChunk)))
}

// save rewrites the shards that need it, and returns the documents that stay dirty.
func (w *shardWriter) save(ctx context.Context, state shardState) (left []int64, err error) {
	dirty := state.dirty
	if !state.inUse {
		for d := range w.docs.Scan {
			dirty = append(dirty, d.CreatedSeq)
		}
	}
	if err := w.turn.Acquire(ctx, 1); err != nil {
		return dirty, err
	}
	defer w.turn.Release(1)
	if w.stored, err = w.store.listForChange(ctx); err != nil {
		return dirty, err
	}

	// Another node may have learned first that the upgrade is finished. An index cannot follow a shard into pages.
	w.inBlocks = w.inBlocks || slices.ContainsFunc(w.stored, storedShard.isInBlocks)

	// The shards that it reads in place must be those that it is about to replace.
	if err := w.source.ReopenShards(ctx); err != nil {
		return dirty, err
	}

	for _, s := range w.stored {
		if w.needsConversion(s) {
			dirty = append(dirty, s.first)
		}
	}
	dirty = slices.Compact(slices.Sorted(slices.Values(append(dirty, w.gaps()...))))

	for len(dirty) > 0 {
		part, lacking := w.rangeAround(dirty[0])
		n, _ := slices.BinarySearch(dirty, part.last+1)
		stale := max(w.chunksOf(dirty[:n]), lacking, w.surplus(part))
		if stale*staleShare < part.chunks && !w.needsConversion(part) {
			left = append(left, dirty[:n]...)
		} else if next, err := w.writeRange(ctx, w.withoutUnfinished(part)); err != nil {
			written, _ := slices.BinarySearch(dirty, next)
			return append(append(left, next), dirty[written:]...), err
		}
		dirty = dirty[n:]
	}
	return left, w.cfg.Store.SaveIndex(ctx, w.fence, nil) // a load would prefer a snapshot from before the shards
}

func (w *shardWriter) needsConversion(s storedShard) bool { return w.inBlocks && s.isPaged() }

// chunksOf counts the chunks of some documents. One that is in no shard any more counts as one.
func (w *shardWriter) chunksOf(created []int64) (chunks int) {
	for _, seq := range created[:min(len(created), w.chunks)] { // more make any shard stale
		chunks += max(1, shardedChunks(w.docs.At(seq)))
	}
	return chunks
}

// surplus returns how many more chunks a shard has than its documents, after long ones were replaced by short ones.
func (w *shardWriter) surplus(s storedShard) int {
	if s.chunks == s.documents { // spares many records the scan
		return 0
	}

	for d := range w.docs.Between(s.first, s.last).Scan {
		s.chunks -= shardedChunks(d)
	}
	return s.chunks
}

// gaps returns the first document of each range that has no shard, for instance after a restore.
func (w *shardWriter) gaps() (created []int64) {
	from := int64(0)
	for _, next := range append(slices.Clip(w.stored), storedShard{first: math.MaxInt64}) {
		for d := range w.docs.Between(from, next.first-1).Scan {
			if shardedChunks(d) > 0 {
				created = append(created, d.CreatedSeq)
				break
			}
		}
		from = next.last + 1
	}
	return created
}

// rangeAround returns the shard that a document belongs to. If there is none, it returns the gap between two shards,
// together with the preceding one if that is small, and the number of chunks in the gap.
func (w *shardWriter) rangeAround(created int64) (part storedShard, lacking int) {
	at, _ := slices.BinarySearchFunc(w.stored, created, func(s storedShard, seq int64) int {
		return cmp.Compare(s.last, seq)
	})
	part.last = openEnd
	if at < len(w.stored) {
		if w.stored[at].has(created) {
			return w.stored[at], 0
		}
		part.last = w.stored[at].first - 1
	}
	if at > 0 {
		part.first = w.stored[at-1].last + 1
	}

	for d := range w.docs.Between(part.first, part.last).Scan {
		lacking += shardedChunks(d)
	}
	if at > 0 && w.stored[at-1].chunks < w.chunks/2 {
		part.first, part.chunks = w.stored[at-1].first, w.stored[at-1].chunks
	}
	return part, lacking
}

// openEnd ends the range after the last shard.
const openEnd = math.MaxInt64 - 1

// withoutUnfinished leaves the newest documents to the next save if some are about to get their vectors. Too few of
// them would be outdated to rewrite their shard, so every load would read them from their rows.
func (w *shardWriter) withoutUnfinished(part storedShard) storedShard {
	if !w.isIngesting || part.last != openEnd {
		return part
	}

	finished, omitted := part, 0
	for d := range w.docs.Between(part.first, part.last).Scan {
		if finished.last == openEnd && d.State.Pending() {
			finished.last = d.CreatedSeq - 1
		}
		if finished.last != openEnd {
			omitted += shardedChunks(d)
		}
	}

	// That many may have to wait for long, such as for an unavailable service.
	if omitted >= w.chunks/2 || finished.last < part.first {
		return part
	}

	// A stored shard is replaced whole.
	if n := len(w.stored); n > 0 && finished.last < w.stored[n-1].last {
		return part
	}
	return finished
}

// shardedChunks returns how many chunks a document counts for in a shard: 0 if it belongs in none.
func shardedChunks(d *kb.Document) int {
	if !retrieval.IsSearchable(d) || d.Live.Chunks > maxShardedChunks {
		return 0
	}
	return max(1, d.Live.Chunks)
}

// writeRange stores the documents of a range in shards of equal size. After an error, next is where to go on.
func (w *shardWriter) writeRange(ctx context.Context, part storedShard) (next int64, err error) {
	view, total, usual := w.docs.Between(part.first, part.last), 0, w.chunks
	for d := range view.Scan {
		total += shardedChunks(d)
	}
	shards := max(1, (total+usual*3/4)/usual)

	next = part.first
	s, docs := storedShard{first: part.first}, []*kb.Document(nil)
	for d := range view.All {
		chunks := shardedChunks(d)
		if chunks == 0 {
			continue
		}

		// A long document starts a new shard, so that erasing a short one does not rewrite it.
		if s.chunks*shards >= total || chunks >= usual && len(docs) > 0 {
			if err := w.write(ctx, s, docs); err != nil {
				return next, err
			}
			if !w.splitsStoredShard(s) {
				if err := w.commit(ctx); err != nil {
					return next, err
				}
				next = s.last + 1
			}
			s, docs = storedShard{first: s.last + 1}, nil
		}
		s.last, s.documents, s.chunks, docs = d.CreatedSeq, s.documents+1, s.chunks+chunks, append(docs, d)
	}

	if len(docs) == 0 {
		return next, nil
	}
	if err := w.write(ctx, s, docs); err != nil {
		return next, err
	}
	return next, w.commit(ctx)
}

// splitsStoredShard reports whether a stored shard goes on after the end of a new one.
func (w *shardWriter) splitsStoredShard(s storedShard) bool {
	return slices.ContainsFunc(w.stored, func(old storedShard) bool { return old.has(s.last) && old.last > s.last })
}

// write cuts a shard out of the index, and stores all of it but its root or head.
func (w *shardWriter) write(ctx context.Context, s storedShard, docs []*kb.Document) error {
	if w.stop.Load() {
		return errInterrupted
	}
	if err := fair.Checkpoint(ctx); err != nil {
		return err
	}
	defer w.cfg.Memory.AddGarbage(int64(s.chunks) * buildBytesPerChunk)

	shard, err := w.cut(ctx, docs)
	if err != nil {
		return err
	}

	put := w.store.putPages
	if w.inBlocks {
		put = w.store.putBlocks
	}
	root, err := put(ctx, &s, shard)
	if err != nil {
		return err
	}

	if w.roots == nil {
		w.roots = make(map[string][]byte)
	}
	w.written, w.roots[s.name()] = append(w.written, s), root
	return nil
}

// cut copies some documents of the index into a shard.
func (w *shardWriter) cut(ctx context.Context, docs []*kb.Document) (*search.Shard, error) {
	wanted := make([]search.ShardDocument, len(docs))
	for i, d := range docs {
		key := keyOf(d, w.model)
		wanted[i] = search.ShardDocument{ID: d.ID, Attempt: key.attempt, Model: key.model}
	}

	// One view for the whole save would keep the segments in memory that merges replace meanwhile. What a newer view has
	// of a document that changed does no harm, because a load compares that document.
	shard, err := w.source.View().ReadWith(search.NewBulkReader(ctx)).CutShard(wanted, w.chunks*pageBytesPerChunk)
	if search.NeedsReopen(err) {
		err = cmp.Or(w.source.ReopenShards(ctx), err) // marks the damaged shard, which the next load leaves out
	}
	if err != nil {
		return nil, err
	}

	shard.ShardLabel = search.ShardLabel{Owner: w.shardOwner(), Generation: w.generation, Revision: int64(w.revision)}
	if w.hasRescoringRows {
		shard.Generation += rescoringRowsMark
	}
	return shard, nil
}

// commit switches to the shards that were written, and removes those that they overlap. A shard that is split goes in
// the same commit as all of its successors arrive, because an index may have its documents nowhere else.
func (w *shardWriter) commit(ctx context.Context) error {
	change, parts := storeapi.ShardChange{Put: w.roots}, []string(nil)
	w.stored = slices.DeleteFunc(w.stored, func(old storedShard) bool {
		isReplaced := slices.ContainsFunc(w.written, old.overlaps)
		if isReplaced {
			change.Remove, parts = append(change.Remove, old.name()), append(parts, old.partNames()...)
		}
		return isReplaced
	})

	w.stored = append(w.stored, w.written...)
	slices.SortFunc(w.stored, func(a, b storedShard) int { return cmp.Compare(a.first, b.first) })
	w.written, w.roots = nil, nil

	if err := w.store.change(ctx, change); err != nil {
		return err
	}

	// This comes before the old blocks go, so that few searches miss them.
	if w.inBlocks {
		if err := w.source.NoteSavedShards(ctx); err != nil {
			return err
		}
	}
	return w.store.remove(ctx, parts)
}
