package kbindex

import (
	"cmp"
	"context"
	"fmt"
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
// The store has a value for the head of a shard, and one for each page. The head is written last. Values that do not
// make a complete shard are leftovers of an interrupted write or removal, or of re-encryption.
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
	build             uint64 // random; tells the pages of two builds apart
	pageCount         int
	pages             []int64 // the number of each, ascending
}

const headName = "%016x-%016x-%d-%d-%016x-%d"

func (s storedShard) name() string {
	return fmt.Sprintf(headName, s.first, s.last, s.documents, s.chunks, s.build, s.pageCount)
}

func (s storedShard) pageName(page int64) string { return fmt.Sprintf("%s.%016x", s.name(), page) }

func (s storedShard) pageNames() (names []string) {
	for _, page := range s.pages {
		names = append(names, s.pageName(page))
	}
	return names
}

func (s storedShard) names() []string { return append([]string{s.name()}, s.pageNames()...) }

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
		} else if s, ok := parseHeadName(name); ok && !isPage {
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
	return shards, leftovers, err
}

func parseHeadName(name string) (s storedShard, ok bool) {
	_, err := fmt.Sscanf(name, headName, &s.first, &s.last, &s.documents, &s.chunks, &s.build, &s.pageCount)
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

// putPages stores all pages of a shard under the names of s, each in a commit of its own.
func (st shardStore) putPages(ctx context.Context, s storedShard, shard *search.Shard) error {
	for page := range shard.Pages() {
		put := map[string][]byte{s.pageName(int64(page)): shard.EncodePage(page)}
		if err := st.change(ctx, storeapi.ShardChange{Put: put}); err != nil {
			return err
		}
	}
	return nil
}

func (st shardStore) change(ctx context.Context, c storeapi.ShardChange) error {
	return st.store.ChangeIndexShards(ctx, st.fence, c)
}

// remove deletes values in order, a few in each commit so that other writes need not wait. It works on a full disk.
func (st shardStore) remove(ctx context.Context, names []string) error {
	for some := range slices.Chunk(names, 4) {
		if err := st.change(ctx, storeapi.ShardChange{Remove: some}); err != nil {
			return err
		}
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
	inUse bool    // the index is stored in shards
	dirty []int64 // CreatedSeq of the documents that the shards lack or have outdated; only while inUse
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
	case ix.shards.inUse:
		return true
	case max(view.Chunks(), len(ix.loaded)) < m.cfg.largeIndex():
		return false
	}

	// Shards are no use if each load would have to read most chunks from their rows.
	return 2*view.ChunksOfDocumentsOver(maxShardedChunks) <= view.Chunks()
}
