// Package column indexes the fields of a segment's documents for filters, facets and sorted lists.
//
// Nothing is stored. A column is built on first use, for one field and one block of documents, and again after
// that field changes in one of them. Sets of documents are bitmaps in words of 64 bits.
package column

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"granary.dev/granary/internal/search/filter"
)

// blockSize lets a block number its documents in 16 bits.
const blockSize = 1 << 16

// Table holds the columns of one segment. The zero value is ready, and it is safe for concurrent use.
type Table struct {
	mu      sync.Mutex // never held while a part is built
	parts   map[partKey]*part
	clock   int64 // counts the uses of parts
	bytes   atomic.Int64
	changes atomic.Int64
}

// Reader is a table with the documents that it indexes.
type Reader struct {
	*Table
	Documents int
	// Read fills in the current fields of a document. Columns keep its strings.
	Read func(doc uint32, to *filter.Document)
}

type partKind uint8

const (
	partValues partKind = iota
	partKeys
	partOrder
	partSelection
	partRanks
	partMagnitudes
	partGroups
)

const (
	// maxParts bounds the sort orders, magnitudes and groups of a block, and the cached selections of a table.
	maxParts = 8
	// maxRankParts bounds the rank columns of a block, which are an eighth of the size of a sort order.
	maxRankParts = 32
)

type partKey struct {
	kind       partKind
	block      int
	field      filter.Field
	descending bool
	filter     string // of a selection
	changes    int64  // before a selection
}

type part struct {
	once          sync.Once
	value         any
	bytes, usedAt int64 // guarded by Table.mu
}

// Bytes returns the approximate memory that the table holds.
func (t *Table) Bytes() int64 { return t.bytes.Load() }

// load returns a part that reflects all changes before the call. build also returns its size.
func load[T any](t *Table, key partKey, build func() (T, int)) T {
	p := t.use(key)
	p.once.Do(func() {
		value, size := build()
		t.mu.Lock()
		defer t.mu.Unlock()
		if p.value = value; t.parts[key] == p {
			p.bytes = int64(size)
			t.bytes.Add(p.bytes)
		}
	})
	return p.value.(T)
}

// loadBlocks returns a part of each block for a metadata key. It is zero for a block in which no document has the key.
func loadBlocks[T any](r Reader, kind partKind, key string, build func(block int) (T, int)) []T {
	field := filter.Field{Kind: filter.KindMetadata, Key: key}
	parts := make([]T, (r.Documents+blockSize-1)/blockSize)
	for block := range parts {
		if r.keysOf(block)[key] != nil {
			at := partKey{kind: kind, block: block, field: field}
			parts[block] = load(r.Table, at, func() (T, int) { return build(block) })
		}
	}
	return parts
}

// use returns a part, which it adds if needed. Adding it before the documents are read lets a change remove it.
func (t *Table) use(key partKey) *part {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.parts[key]
	if p == nil {
		if t.parts == nil {
			t.parts = make(map[partKey]*part)
		}
		switch key.kind {
		case partOrder, partSelection, partMagnitudes, partGroups:
			t.evictFor(key, maxParts)
		case partRanks:
			t.evictFor(key, maxRankParts)
		}
		p = new(part)
		t.parts[key] = p
	}
	t.clock++
	p.usedAt = t.clock
	return p
}

// evictFor removes the least recently used of the parts that compete with a new one, if they are at their limit.
func (t *Table) evictFor(key partKey, limit int) {
	oldest, n := key, 0
	for k, p := range t.parts {
		if k.kind == key.kind && k.block == key.block {
			n++
			if n == 1 || p.usedAt < t.parts[oldest].usedAt {
				oldest = k
			}
		}
	}
	if n >= limit {
		t.removeLocked(oldest)
	}
}

func (t *Table) remove(keys ...partKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		t.removeLocked(key)
	}
}

func (t *Table) removeLocked(key partKey) {
	if p := t.parts[key]; p != nil {
		t.bytes.Add(-p.bytes)
		delete(t.parts, key)
	}
}

// Invalidate records a change of a document that [Reader.Read] already returns. It waits for no build.
func (t *Table) Invalidate(doc uint32, was, now *filter.Document) {
	var stale []partKey
	block := int(doc / blockSize)
	for _, f := range was.ChangedFields(now) {
		for _, kind := range []partKind{partValues, partMagnitudes, partGroups} {
			stale = append(stale, partKey{kind: kind, block: block, field: f})
		}
		for _, kind := range []partKind{partOrder, partRanks} {
			stale = append(stale,
				partKey{kind: kind, block: block, field: f},
				partKey{kind: kind, block: block, field: f, descending: true})
		}
	}
	if !slices.EqualFunc(was.Metadata, now.Metadata, func(a, b filter.Entry) bool { return a.Key == b.Key }) {
		stale = append(stale, partKey{kind: partKeys, block: block})
	}
	if len(stale) > 0 {
		t.remove(stale...)
		t.changes.Add(1) // last, so that a selection under the new count reads no stale column
	}
}

// Selection returns the result of evaluate for a filter, which is cached until a document changes. It must not be modified.
func (t *Table) Selection(f *filter.Filter, evaluate func() []uint64) []uint64 {
	return load(t, partKey{kind: partSelection, changes: t.changes.Load(), filter: f.String()}, func() ([]uint64, int) {
		set := evaluate()
		return set, 8*len(set) + len(f.String())
	})
}

// blocks yields each block in which a set has documents, with its words of the set.
func blocks(set []uint64) iter.Seq2[int, []uint64] {
	return func(yield func(int, []uint64) bool) {
		for at := 0; at < len(set); at += blockSize / 64 {
			words := set[at:min(len(set), at+blockSize/64)]
			if slices.ContainsFunc(words, func(w uint64) bool { return w != 0 }) && !yield(at*64/blockSize, words) {
				return
			}
		}
	}
}

func bit(words []uint64, doc uint16) uint64 { return words[doc>>6] >> (doc & 63) & 1 }

// documentsOf yields the documents of a block.
func (r Reader) documentsOf(block int) iter.Seq[uint16] {
	return func(yield func(uint16) bool) {
		for doc := range r.lengthOf(block) {
			if !yield(uint16(doc)) {
				return
			}
		}
	}
}

// lengthOf returns the number of documents in a block.
func (r Reader) lengthOf(block int) int { return min(blockSize, r.Documents-block*blockSize) }

// metadataOf yields the documents of a block that have a metadata key, with their whole values.
func (r Reader) metadataOf(block int, key string) iter.Seq2[uint16, Value] {
	return func(yield func(uint16, Value) bool) {
		var d filter.Document
		for _, doc := range r.keysOf(block)[key] {
			r.Read(uint32(block*blockSize)+uint32(doc), &d)
			text, typ, ok := d.Value(filter.Field{Kind: filter.KindMetadata, Key: key})
			if ok && !yield(doc, Value{Text: text, Type: typ}) {
				return
			}
		}
	}
}

// keysOf returns the documents of a block by metadata key, so that a rare or unknown key costs little.
func (r Reader) keysOf(block int) map[string][]uint16 {
	return load(r.Table, partKey{kind: partKeys, block: block}, func() (map[string][]uint16, int) {
		keys, cells := make(map[string][]uint16), 0
		var d filter.Document
		for doc := range r.documentsOf(block) {
			r.Read(uint32(block*blockSize)+uint32(doc), &d)
			for _, e := range d.Metadata {
				keys[e.Key] = append(keys[e.Key], doc)
			}
			cells += len(d.Metadata)
		}
		return keys, 64*len(keys) + 2*cells
	})
}

// Keys returns the metadata keys that the selected documents may have.
func (r Reader) Keys(selected []uint64) (keys []string) {
	for block := range blocks(selected) {
		keys = slices.AppendSeq(keys, maps.Keys(r.keysOf(block)))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
