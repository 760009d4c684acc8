package search

import (
	"sync"
	"sync/atomic"

	"granary.dev/granary/internal/search/suggest"
)

// browseIndex holds what facets and suggestions need of a segment. Each part is built on first
// use, so an index that serves only searches pays nothing.
type browseIndex struct {
	columns      derived[columns]
	dictionaries [suggestionKinds]derived[*suggest.Dictionary]
}

func (b *browseIndex) bytes() int64 {
	n := b.columns.bytes.Load()
	for i := range b.dictionaries {
		n += b.dictionaries[i].bytes.Load()
	}
	return n
}

// derived is a value that is computed from the documents of a segment, and again after they change.
type derived[T any] struct {
	changes atomic.Uint64
	bytes   atomic.Int64

	mu      sync.Mutex // held while the value is built
	value   T
	builtAt uint64 // changes plus one; 0: never
}

// invalidate records a change that has already been made. It never blocks.
func (d *derived[T]) invalidate() { d.changes.Add(1) }

// get returns a value that reflects all changes before the call. build also returns the value's size.
func (d *derived[T]) get(build func() (T, int64)) T {
	needed := d.changes.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.builtAt <= needed {
		d.builtAt = d.changes.Load() + 1
		value, size := build()
		d.value = value
		d.bytes.Store(size)
	}
	return d.value
}

// selectDocuments returns the live documents of a segment that match a filter, which may be nil.
// The filter must not refer to pages.
func (s *segView) selectDocuments(f *Filter) bitmap {
	live := s.deadDocs.without(len(s.seg.docs))
	if f == nil {
		return live
	}
	return s.seg.selectAmong(live, f.root)
}

// selectAmong returns the candidates that match a condition, as a new set. It evaluates conditions
// on columns once per distinct value, and the others once per candidate.
func (s *Segment) selectAmong(candidates bitmap, condition node) bitmap {
	out := newBitmap(len(s.docs))
	switch n := condition.(type) {
	case allOf:
		out = candidates
		for _, part := range n {
			out = s.selectAmong(out, part)
		}
		return out
	case anyOf:
		for _, part := range n {
			for i, word := range s.selectAmong(candidates, part) {
				out[i] |= word
			}
		}
		return out
	case not:
		for i, word := range s.selectAmong(candidates, n.node) {
			out[i] = candidates[i] &^ word
		}
		return out
	case *metadataComparison:
		s.columns()[FacetField{fieldMetadata, n.key}].selectInto(out, candidates, func(v columnValue) bool { return n.matchValue(v.text, v.typ, v.inList) })
		return out
	case *textComparison:
		if (n.field == fieldType || n.field == fieldLanguage) && !n.matchText("") { // columns have no empty values
			s.columns()[FacetField{field: n.field}].selectInto(out, candidates, func(v columnValue) bool { return n.matchText(v.text) })
			return out
		}
	}
	var d filterInput
	for doc, ok := candidates.next(0); ok; doc, ok = candidates.next(doc + 1) {
		if d.docMeta, d.storedDescription = &s.docs[doc], s.descs[doc].Load(); condition.match(&d, 0) {
			out.set(doc)
		}
	}
	return out
}
