package kbindex

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

const (
	// mergeDelay is how long merges wait after the last shard. It is shorter than the time after which an index is idle.
	mergeDelay = 900 * time.Millisecond
	// maxMergeDeferral is longer than any load of shards.
	maxMergeDeferral = time.Hour
	// maxShardReads is how many shards one load reads at a time. Each takes a database connection.
	maxShardReads = 4
	// maxShardRereads is how often a load reads a shard again that has changed during the read.
	maxShardRereads = 3
)

// errOtherOwner marks a shard of another incarnation or model.
var errOtherOwner = errors.New("the shard belongs to another index")

// shardLoader opens shards as segments. Of one in blocks, it reads only the root. It skips the documents that have
// changed since, so the index needs no comparison with the state afterwards.
type shardLoader struct {
	*loader
	store  shardStore
	source *blockSource
	docs   *kb.Cursor
}

// shardRead is the result of reading one shard.
type shardRead struct {
	stored storedShard
	shard  *search.Shard
	err    error
}

// readShards adds the usable shards to the loader's empty index, and sets l.present.
func (l *loader) readShards(ctx context.Context) error {
	s := shardLoader{
		loader: l,
		store:  shardStore{l.cfg.Store, l.fence},
		source: l.blockSource(),
		docs:   l.wanted.view.Cursor(),
	}
	shards, _, err := s.store.list(ctx)
	if err != nil || len(shards) == 0 {
		return err
	}

	documents := l.wanted.view.Len()
	l.shards.inUse, l.shards.hasPaged = true, slices.ContainsFunc(shards, storedShard.isPaged)
	l.loaded = make(contents, documents)
	l.present = make([]int64, 0, documents)

	// However slow the store is, a merge must not start between two shards: the load would wait for it.
	l.engine.DeferMerges(maxMergeDeferral)
	defer l.engine.DeferMerges(mergeDelay)

	for some := range slices.Chunk(shards, min(maxShardReads, runtime.GOMAXPROCS(0))) {
		reads := make([]*shardRead, len(some))
		for i := range some {
			reads[i] = &shardRead{stored: some[i]}
		}
		grain.ForEach(reads, len(reads), func(r *shardRead) { r.shard, r.err = s.read(ctx, r.stored) })

		for _, r := range reads {
			if err := s.add(ctx, r); err != nil {
				return err
			}
		}

		if err := fair.TurnOf(ctx).Yield(ctx); err != nil {
			return err
		}
	}
	return nil
}

// read is safe for concurrent use. An erasure may replace the shard between its head and its pages. Reading it again
// costs far less than rebuilding it from the rows.
func (s *shardLoader) read(ctx context.Context, stored storedShard) (*search.Shard, error) {
	for rereads := 0; ; rereads++ {
		shard, err := s.readOnce(ctx, stored)
		mayBeReplaced := errors.Is(err, storeapi.ErrNotFound) || errors.Is(err, search.ErrCorrupt)
		if !mayBeReplaced || rereads == maxShardRereads {
			return shard, err
		}

		if stored, err = s.store.current(ctx, stored); err != nil {
			return nil, err
		}
	}
}

func (s *shardLoader) readOnce(ctx context.Context, stored storedShard) (*search.Shard, error) {
	if slices.Contains(s.damagedShards, stored.name()) {
		return nil, storeapi.ErrCorrupt
	}

	open := s.store.readHead
	if stored.isInBlocks() {
		open = s.source.readRoot
	}
	shard, err := open(ctx, stored)
	if err != nil {
		return nil, err
	}
	if shard.Owner != s.shardOwner() {
		return nil, errOtherOwner
	}

	for page := range shard.Pages() {
		if err := s.store.readPage(ctx, stored, shard, page); err != nil {
			return nil, err
		}
	}
	return shard, nil
}

// add adds a shard to the index. The documents of an unusable one are later read from their rows.
func (s *shardLoader) add(ctx context.Context, r *shardRead) error {
	r.err = s.retryDuringOutage(ctx, r.err, func() (err error) {
		r.shard, err = s.read(ctx, r.stored)
		return err
	})

	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(r.err, storeapi.ErrNotFound), errors.Is(r.err, errOtherOwner):
		return nil
	case errors.Is(r.err, search.ErrVersion):
		s.cfg.Logger.Info("index shard is of an earlier release; rebuilding it from chunks", "grain", s.id.String())
		return nil
	case r.err != nil:
		s.cfg.Logger.Warn("index shard is unusable; rebuilding it from chunks", "grain", s.id.String(), "error", r.err)
		return nil
	}

	s.reconcile(r.stored, r.shard)
	s.engine.Touch()

	// Merges run only if memory is short. They make shards smaller, so the load must not outrun them.
	return cmp.Or(s.engine.AwaitMerges(ctx), s.engine.Apply(search.Batch{Shards: []*search.Shard{r.shard}}))
}

// reconcile drops the outdated documents of a shard, and records the others as present. Decoding a document costs as
// much as the rest of its load, so those that cannot have changed since the shard was written are not compared.
func (s *shardLoader) reconcile(stored storedShard, shard *search.Shard) {
	generation, hasRescoringRows := strings.CutSuffix(shard.Generation, rescoringRowsMark)
	s.hasRescoringRows = s.hasRescoringRows && hasRescoringRows

	// A shard is ahead of a preload if the owner has just written it.
	unchangedUpTo := int64(-1)
	if s.generation != "" && generation == s.generation && shard.Revision <= int64(s.revision) {
		unchangedUpTo = shard.Revision
	}

	before := len(s.present)
	for i, d := range shard.Documents {
		key := segmentKey{d.Attempt, d.Model}
		created, changed, found := s.docs.Locate(d.ID)
		current := found && stored.has(created)

		if current && changed > unchangedUpTo {
			now := s.wanted.selected(s.docs.Current())
			if current = now != nil && keyOf(now, s.model) == key; current {
				shard.Describe(i, descriptionOf(now))
			}
		}

		if !current {
			shard.Drop(i)
			continue
		}
		s.loaded.set(d.ID, key)
		s.present = append(s.present, created)
	}
	slices.Sort(s.present[before:])
}
