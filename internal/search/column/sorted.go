package column

import (
	"iter"
	"slices"
	"sort"
	"strings"

	"granary.dev/granary/internal/search/filter"
)

// Sort describes the order of a list. Sorts with the same field and direction must give the same keys.
type Sort struct {
	*Order
	Field filter.Field // the only changeable field that Key reads
	// Key returns false for a document that was deleted meanwhile.
	Key func(*filter.Document) (SortKey, bool)
}

// sorted holds sort keys in their order.
type sorted struct {
	entries []entry
	texts   string
	covered []uint64 // the documents of the block that have an entry
}

type entry struct {
	created int64
	end     uint32 // of its text
	doc     uint16
	class   SortClass
}

// newSorted sorts the keys of docs.
func newSorted(o *Order, keys []SortKey, docs []uint16) *sorted {
	var texts strings.Builder
	entries := make([]entry, len(keys))
	for at, i := range o.sort(keys) {
		texts.WriteString(keys[i].Text)
		entries[at] = entry{keys[i].Created, uint32(texts.Len()), docs[i], keys[i].Class}
	}
	return &sorted{entries: entries, texts: texts.String()}
}

func (s *sorted) key(i int) SortKey {
	e, from := s.entries[i], uint32(0)
	if i > 0 {
		from = s.entries[i-1].end
	}
	return NewSortKey(e.class, s.texts[from:e.end], e.created)
}

func (s *sorted) covers(selected []uint64) bool {
	for i, word := range selected {
		if word&^s.covered[i] != 0 {
			return false
		}
	}
	return true
}

// Run is a sorted sequence of keys, for [Order.Merge].
type Run struct {
	*sorted
	selected []uint64 // nil: all
	next     int
	head     SortKey
}

// NewRun returns the run of some keys.
func (o *Order) NewRun(keys []SortKey) Run {
	return Run{sorted: newSorted(o, keys, make([]uint16, len(keys)))}
}

// Runs returns the keys of the selected documents, which must be among the live ones.
func (r Reader) Runs(selected, live []uint64, by Sort) (runs []Run) {
	for block, words := range blocks(selected) {
		key := partKey{kind: partOrder, block: block, field: by.Field, descending: by.Descending}
		build := func() (*sorted, int) {
			s := r.sortBlock(block, live[block*blockSize/64:][:len(words)], by)
			return s, 16*len(s.entries) + len(s.texts)
		}
		s := load(r.Table, key, build)
		if !s.covers(words) { // it was built for a view with other live documents
			r.remove(key)
			s, _ = build()
		}
		runs = append(runs, Run{sorted: s, selected: words})
	}
	return runs
}

func (r Reader) sortBlock(block int, live []uint64, by Sort) *sorted {
	keys, docs, covered := make([]SortKey, 0, 64*len(live)), make([]uint16, 0, 64*len(live)), make([]uint64, len(live))
	var d filter.Document
	for doc := range r.documentsOf(block) {
		if bit(live, doc) == 0 {
			continue
		}
		r.Read(uint32(block*blockSize)+uint32(doc), &d)
		if key, ok := by.Key(&d); ok {
			keys, docs = append(keys, key), append(docs, doc)
		}
	}
	addAmong(covered, live, docs)
	s := newSorted(by.Order, keys, docs)
	s.covered = covered
	return s
}

// advance moves head to the next selected document, and reports whether there is one.
func (r *Run) advance() bool {
	for i := r.next; i < len(r.entries); i++ {
		if r.selected == nil || bit(r.selected, r.entries[i].doc) != 0 {
			r.head, r.next = r.key(i), i+1
			return true
		}
	}
	return false
}

// Merge yields the keys of runs in order. It starts after a key, unless that is nil.
func (o *Order) Merge(runs []Run, after *SortKey) iter.Seq[SortKey] {
	return func(yield func(SortKey) bool) {
		var queue []*Run // by descending head
		enqueue := func(r *Run) {
			if r.advance() {
				queue = slices.Insert(
					queue,
					sort.Search(len(queue), func(i int) bool { return o.Compare(queue[i].head, r.head) < 0 }),
					r,
				)
			}
		}
		for _, r := range runs {
			if after != nil {
				r.next = sort.Search(len(r.entries), func(i int) bool { return o.Compare(r.key(i), *after) > 0 })
			}
			enqueue(&r)
		}
		for len(queue) > 0 {
			first := queue[len(queue)-1]
			if queue = queue[:len(queue)-1]; !yield(first.head) {
				return
			}
			enqueue(first)
		}
	}
}
