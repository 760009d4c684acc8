package search

import (
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/suggest"
)

// browseIndex holds what is derived from the documents of a segment. Each part is built on first use.
type browseIndex struct {
	columns      derived[columns]
	dictionaries [suggestionKinds]derived[*suggest.Dictionary]
	profiles     profileIndex
}

func (b *browseIndex) bytes() int64 {
	n := b.columns.bytes.Load() + b.profiles.bytes.Load()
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
func (s *segView) selectDocuments(f *filter.Filter) bitmap {
	live := s.deadDocs.without(len(s.seg.docs))
	if f == nil {
		return live
	}
	return s.seg.selectAmong(live, f.Root())
}

// selectAmong returns the candidates that match a condition, as a new set. It evaluates conditions
// on columns once per distinct value, and the others once per candidate.
func (s *Segment) selectAmong(candidates bitmap, condition filter.Node) bitmap {
	out := newBitmap(len(s.docs))
	switch n := condition.(type) {
	case filter.AllOf:
		out = candidates
		for _, part := range n {
			out = s.selectAmong(out, part)
		}
		return out
	case filter.AnyOf:
		for _, part := range n {
			for i, word := range s.selectAmong(candidates, part) {
				out[i] |= word
			}
		}
		return out
	case filter.Not:
		for i, word := range s.selectAmong(candidates, n.Node) {
			out[i] = candidates[i] &^ word
		}
		return out
	case filter.ValueCondition:
		if field, ok := n.Column(); ok {
			s.columns()[field].selectInto(out, candidates, func(v columnValue) bool { return n.MatchValue(v.text, v.typ, v.inList) })
			return out
		}
	}
	var d filter.Document
	for doc, ok := candidates.next(0); ok; doc, ok = candidates.next(doc + 1) {
		if s.readFields(doc, &d); condition.Match(&d, 0) {
			out.set(doc)
		}
	}
	return out
}

// columns holds the dictionary-encoded values of each field that a segment's documents have.
type columns map[filter.Field]*column

// column has one cell for each value of each document, so a rare key takes little memory.
type column struct {
	values []columnValue // distinct
	cells  []cell        // by document
}

type columnValue struct {
	text   string
	typ    kb.ValueType
	inList bool
	repeat bool // an earlier item of the list has the same text, perhaps with another type
}

type cell struct{ doc, value uint32 }

// columns returns the columns of the segment's current metadata.
func (s *Segment) columns() columns { return s.browse.columns.get(s.buildColumns) }

func (s *Segment) buildColumns() (columns, int64) {
	types, languages, days, byKey := new(columnBuilder), new(columnBuilder), new(columnBuilder), make(map[string]*columnBuilder)
	for i := range s.docs {
		doc := uint32(i)
		if t := s.docs[i].mediaType; t != "" {
			types.add(doc, columnValue{text: t, typ: kb.ValueText})
		}
		if l := s.docs[i].language; l != "" {
			languages.add(doc, columnValue{text: l, typ: kb.ValueText})
		}
		desc := s.descs[i].Load()
		if desc.date != 0 {
			days.add(doc, columnValue{text: time.Unix(0, desc.date).UTC().Format(time.DateOnly), typ: kb.ValueTime})
		}
		for e := range desc.metadata.All {
			b := byKey[e.Key]
			if b == nil {
				b = new(columnBuilder)
				byKey[e.Key] = b
			}
			values, isList := kb.FieldValues(e.Key, e.Value, e.Type)
			for text, typ := range values {
				b.add(doc, columnValue{text: text, typ: typ, inList: isList})
			}
		}
	}
	out := columns{{Kind: filter.KindType}: types.finish(), {Kind: filter.KindLanguage}: languages.finish(), {Kind: filter.KindDate}: days.finish()}
	for key, b := range byKey {
		out[filter.Field{Kind: filter.KindMetadata, Key: key}] = b.finish()
	}
	var size int
	for _, c := range out {
		size += 96 + 24*len(c.values) + 8*len(c.cells)
	}
	return out, int64(size)
}

type columnBuilder struct {
	column
	ordinals map[columnValue]uint32
}

// add gives a document a value. Filters see a repeated one, but it is not counted.
func (b *columnBuilder) add(doc uint32, v columnValue) {
	for i := len(b.cells) - 1; i >= 0 && b.cells[i].doc == doc; i-- {
		if b.values[b.cells[i].value].text == v.text {
			v.repeat = true
		}
	}
	ordinal, known := b.ordinals[v]
	if !known {
		if b.ordinals == nil {
			b.ordinals = make(map[columnValue]uint32)
		}
		ordinal = uint32(len(b.values))
		b.ordinals[v], b.values = ordinal, append(b.values, v)
	}
	b.cells = append(b.cells, cell{doc, ordinal})
}

func (b *columnBuilder) finish() *column {
	return &column{values: shrinkToFit(b.values), cells: shrinkToFit(b.cells)}
}

// selectInto adds to out the candidates that have a matching value. c may be nil.
func (c *column) selectInto(out, candidates bitmap, match func(columnValue) bool) {
	if c == nil {
		return
	}
	matches := make([]uint64, len(c.values)) // 0 or 1: the loop below has no branch to mispredict
	for i, v := range c.values {
		if match(v) {
			matches[i] = 1
		}
	}
	for _, x := range c.cells {
		out[x.doc>>6] |= matches[x.value] << (x.doc & 63) & candidates[x.doc>>6]
	}
}

// countValues returns how many selected documents have each value.
func (c *column) countValues(selected bitmap) []int32 {
	counts := make([]int32, len(c.values))
	for _, x := range c.cells {
		counts[x.value] += int32(selected[x.doc>>6] >> (x.doc & 63) & 1)
	}
	return counts
}

// countDocuments returns how many selected documents have any value.
func (c *column) countDocuments(selected bitmap) (n int) {
	for i, x := range c.cells {
		if i == 0 || c.cells[i-1].doc != x.doc {
			n += int(selected[x.doc>>6] >> (x.doc & 63) & 1)
		}
	}
	return n
}

// matchingChunks evaluates a filter over the live documents of a segment. It evaluates each
// chunk only if a condition refers to pages.
func (s *segView) matchingChunks(f *filter.Filter) bitmap {
	out, starts := newBitmap(s.seg.Chunks()), s.seg.docStart
	if !f.RefersToPages() {
		docs := s.selectDocuments(f)
		for doc, ok := docs.next(0); ok; doc, ok = docs.next(doc + 1) {
			out.setRange(starts[doc], starts[doc+1])
		}
		return out
	}
	var d filter.Document
	live := s.selectDocuments(nil)
	for doc, ok := live.next(0); ok; doc, ok = live.next(doc + 1) {
		s.seg.readFields(doc, &d)
		for c := starts[doc]; c < starts[doc+1]; c++ {
			if f.Root().Match(&d, s.seg.page(c)) {
				out.set(c)
			}
		}
	}
	return out
}

// readFields fills to with the fields of a document.
func (s *Segment) readFields(doc uint32, to *filter.Document) {
	d, desc := &s.docs[doc], s.descs[doc].Load()
	to.ID, to.Title, to.MediaType, to.Language, to.Created = d.id, d.title, d.mediaType, d.language, d.created
	to.Name, to.Version, to.Date, to.Metadata = desc.name, desc.version, desc.date, desc.metadata.Unpack(to.Metadata)
}

// Matches evaluates a filter that does not refer to pages on a document outside an index. f may be nil.
func (d SegmentDoc) Matches(f *filter.Filter) bool {
	if f == nil {
		return true
	}
	fields := filter.Document{ID: d.ID, Name: d.Name, Title: d.Title, MediaType: d.MediaType, Language: d.Language,
		Version: d.Version, Created: filter.Nanos(d.Created), Date: filter.Nanos(d.Date)}
	for _, key := range f.Keys() {
		if value, ok := d.Metadata[key]; ok {
			fields.Metadata = append(fields.Metadata, filter.Entry{Key: key, Value: value, Type: d.Types[key]})
		}
	}
	return f.Root().Match(&fields, 0)
}
