package kbindex

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// A large index is stored in shards instead of one snapshot. A shard has documents that were created
// one after another, so a save writes only what changed. [search.Shard] describes the format.
//
// The store has a value for the root of a shard, its blocks, and a marker for those. Before format 9, it had a head and
// pages instead. The root or head is written last, and removed first. Values that do not make a complete shard are
// leftovers of an interrupted write or removal.
const (
	// staleShare is the inverse of the share of changed chunks from which a shard is rewritten. Until then, a load
	// reads them from their rows.
	staleShare = 16
	// maxShardedChunks is the size above which a document is in no shard, because a shard is built in memory.
	maxShardedChunks = 1 << 15
)

// storedShard identifies a stored shard.
type storedShard struct {
	first, last       int64 // CreatedSeq of its documents
	documents, chunks int
	build             uint64 // random; tells the blocks or pages of two builds apart

	version uint64 // random; an erasure gives the root a new one. 0: the shard has a head and pages instead

	pageCount int
	pages     []int64 // the number of each, ascending
}

const (
	rootName     = "%016x-%016x-%d-%d-%016x-r%016x"
	headName     = "%016x-%016x-%d-%d-%016x-%d"
	markerPrefix = "marker-" // followed by the prefix of some blocks
)

func (s storedShard) isInBlocks() bool { return s.version != 0 }

// isPaged is false also for a range that is not stored.
func (s storedShard) isPaged() bool { return s.version == 0 && s.build != 0 }

// name returns the name of the root or the head.
func (s storedShard) name() string {
	if s.isInBlocks() {
		return fmt.Sprintf(rootName, s.first, s.last, s.documents, s.chunks, s.build, s.version)
	}
	return fmt.Sprintf(headName, s.first, s.last, s.documents, s.chunks, s.build, s.pageCount)
}

func (s storedShard) info() search.ShardInfo {
	return search.ShardInfo{Name: s.name(), First: s.first, Last: s.last}
}

func (s storedShard) blockPrefix() string { return fmt.Sprintf("%016x-", s.build) }

func (s storedShard) markerName() string { return markerPrefix + s.blockPrefix() }

func (s storedShard) pageName(page int64) string { return fmt.Sprintf("%s.%016x", s.name(), page) }

// partNames returns the names of the values besides the root or the head.
func (s storedShard) partNames() (names []string) {
	if s.isInBlocks() {
		return []string{s.markerName()}
	}

	for _, page := range s.pages {
		names = append(names, s.pageName(page))
	}
	return names
}

func (s storedShard) names() []string { return append([]string{s.name()}, s.partNames()...) }

func (s storedShard) overlaps(other storedShard) bool {
	return s.first <= other.last && other.first <= s.last
}

func (s storedShard) has(created int64) bool { return s.first <= created && created <= s.last }

// shardStore reads and changes the stored shards of one index.
type shardStore struct {
	store storeapi.Store
	fence storeapi.Fence
}

// list returns the shards in the order of their documents, and the names of the values that belong to none.
func (st shardStore) list(ctx context.Context) (shards []storedShard, leftovers []string, err error) {
	names, err := st.store.IndexShards(ctx, st.fence.Identity)
	slices.Sort(names)
	current := "" // name of the last head
	for _, name := range names {
		head, page, isPage := strings.Cut(name, ".")
		if number, err := strconv.ParseInt(page, 16, 64); isPage && head == current && err == nil {
			shards[len(shards)-1].pages = append(shards[len(shards)-1].pages, number)
		} else if s, ok := parseShardName(name); ok && !isPage {
			shards, current = append(shards, s), name
		} else {
			leftovers = append(leftovers, name)
		}
	}
	shards = slices.DeleteFunc(shards, func(s storedShard) bool {
		if len(s.pages) != s.pageCount {
			leftovers = append(leftovers, s.names()...)
		}
		return len(s.pages) != s.pageCount
	})

	markers := make(map[string]bool, len(shards))
	for _, s := range shards {
		markers[s.markerName()] = s.isInBlocks()
	}
	leftovers = slices.DeleteFunc(leftovers, func(name string) bool { return markers[name] })
	return shards, leftovers, err
}

func parseShardName(name string) (s storedShard, ok bool) {
	_, err := fmt.Sscanf(name, rootName, &s.first, &s.last, &s.documents, &s.chunks, &s.build, &s.version)
	if err == nil {
		return s, true
	}

	_, err = fmt.Sscanf(name, headName, &s.first, &s.last, &s.documents, &s.chunks, &s.build, &s.pageCount)
	return s, err == nil
}

// listForChange is list for a writer. It first removes the leftovers.
func (st shardStore) listForChange(ctx context.Context) ([]storedShard, error) {
	shards, leftovers, err := st.list(ctx)
	if err != nil {
		return nil, err
	}
	return shards, st.remove(ctx, leftovers)
}

// current returns the shard that has the range of s now, or storeapi.ErrNotFound.
func (st shardStore) current(ctx context.Context, s storedShard) (storedShard, error) {
	shards, _, err := st.list(ctx)
	if err != nil {
		return s, err
	}

	for _, now := range shards {
		if now.first == s.first && now.last == s.last {
			return now, nil
		}
	}
	return s, storeapi.ErrNotFound
}

// readHead returns a shard without its vectors.
func (st shardStore) readHead(ctx context.Context, s storedShard) (*search.Shard, error) {
	value, err := st.store.OpenIndex(ctx, st.fence.Identity.Shard(s.name()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = value.Close() }() // read-only

	return search.ReadShardHead(value)
}

// readPage adds the vectors of a page to a shard.
func (st shardStore) readPage(ctx context.Context, s storedShard, into *search.Shard, page int) error {
	value, err := st.store.OpenIndex(ctx, st.fence.Identity.Shard(s.pageName(int64(page))))
	if err != nil {
		return err
	}
	defer func() { _ = value.Close() }() // read-only

	return into.ReadPage(page, value)
}

// putPages stores the pages of a new build of s, each in a commit of its own, and returns its head.
func (st shardStore) putPages(ctx context.Context, s *storedShard, shard *search.Shard) (head []byte, err error) {
	s.build, s.pageCount, s.pages = rand.Uint64(), shard.Pages(), nil

	for page := range shard.Pages() {
		s.pages = append(s.pages, int64(page))
		put := map[string][]byte{s.pageName(int64(page)): shard.EncodePage(page)}
		if err := st.change(ctx, storeapi.ShardChange{Put: put}); err != nil {
			return nil, err
		}
	}
	return shard.EncodeHead(), nil
}

func (st shardStore) change(ctx context.Context, c storeapi.ShardChange) error {
	return st.store.ChangeIndexShards(ctx, st.fence, c)
}

// remove deletes values in order, a few in each commit so that other writes need not wait. A marker goes after its
// blocks. It works on a full disk.
func (st shardStore) remove(ctx context.Context, names []string) error {
	const valuesPerCommit = 4

	for len(names) > 0 {
		if prefix, isMarker := strings.CutPrefix(names[0], markerPrefix); isMarker {
			if err := st.store.DeleteIndexBlocks(ctx, st.fence, prefix); err != nil {
				return err
			}
		}

		n := 1
		for n < min(len(names), valuesPerCommit) && !strings.HasPrefix(names[n], markerPrefix) {
			n++
		}
		if err := st.change(ctx, storeapi.ShardChange{Remove: names[:n]}); err != nil {
			return err
		}
		names = names[n:]
	}
	return nil
}

// largeIndex is the number of chunks from which an index is sharded, and the usual number in a shard.
func (c *Config) largeIndex() int { return cmp.Or(c.LargeIndex, checkpointChunks) }

// shardOwner returns the [search.ShardLabel.Owner] of the loader's index: the incarnation and its vectors.
func (l *loader) shardOwner() string {
	return l.scope.UID + " " + vectorsLabel(l.model.Name(), l.externalVectors)
}

// descriptionRules is the version of [descriptionOf] and of the methods that it calls. Raise it when a stored document
// gets another description, so that loads stop relying on those in the shards.
const descriptionRules = 1

// generationLabel returns the [search.ShardLabel.Generation] of a knowledge base. Under one label, a document's content
// and description change only together with its page of the table.
func generationLabel(k *kb.KB) string {
	serving := k.Generations.Serving()
	return fmt.Sprint(descriptionRules, serving.ID, serving.Promoted.UnixMicro())
}

// committedGeneration returns the label of [Manager.Documents], or "" while a switch of generations is being committed.
func (m *Manager) committedGeneration() string {
	if switchedGeneration(m.core.Uncommitted()) != 0 {
		return ""
	}
	return generationLabel(m.host.State())
}

// shardState relates an index to its stored shards.
type shardState struct {
	inUse    bool    // the index is stored in shards
	hasPaged bool    // some of them are not in blocks
	dirty    []int64 // CreatedSeq of the documents that the shards lack or have outdated; only while inUse
}

func (s *shardState) markDirty(created ...int64) {
	if s.inUse {
		s.dirty = append(s.dirty, created...)
	}
}

// usesShards reports whether the next save of a ready index writes shards.
func (m *Manager) usesShards(ix *index) bool {
	view := ix.engine.View()
	switch {
	case !m.cfg.Allows(kb.FeaturePostingShards), view.HasLegacyTerms():
		return false // only a snapshot can be read by earlier releases, and can hold their terms
	case ix.shards.inUse, view.ReadsInPlace():
		return true
	case max(view.Chunks(), len(ix.loaded)) < m.cfg.largeIndex():
		return false
	}

	// Shards are no use if each load would have to read most chunks from their rows.
	return 2*view.ChunksOfDocumentsOver(maxShardedChunks) <= view.Chunks()
}
