package search

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/suggest"
)

// browseIndex holds what is derived from the documents of a segment. Each part is built on first use.
type browseIndex struct {
	columns      column.Table
	dictionaries [suggestionKinds]derived[*suggest.Dictionary]
	profiles     profileIndex
	layout       derived[documentLayout]

	languages        derived[*chunkLanguages]
	chunksByLanguage sync.Map // of bitmaps

	maskBytes atomic.Int64 // of the readers' masks that are cached
	typing    typingIndex
}

func (b *browseIndex) bytes() int64 {
	n := b.columns.Bytes() + b.profiles.bytes.Load() + b.layout.bytes.Load()
	n += b.languages.bytes.Load() + b.maskBytes.Load() + b.typing.bytes()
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

// isBuilt reports whether the value has ever been built.
func (d *derived[T]) isBuilt() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.builtAt > 0
}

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
	return s.seg.columns().Select(live, f.Root())
}

func (s *Segment) columns() column.Reader {
	return column.Reader{Table: &s.browse.columns, Documents: len(s.docs), Read: s.readFields}
}

// DocumentSet is some documents of a view.
type DocumentSet struct {
	view *View
	docs []bitmap // by segment
}

// SelectDocuments returns the live documents that match a filter, except some ids. The filter may be nil, and must not
// refer to pages. The set is incomplete if ctx ends.
func (v *View) SelectDocuments(ctx context.Context, f *filter.Filter, except []string) DocumentSet {
	out := DocumentSet{v, make([]bitmap, len(v.segs))}
	for i := 0; i < len(v.segs) && ctx.Err() == nil; i++ {
		out.docs[i] = v.segs[i].selectDocuments(f)
		if len(except) > 0 {
			out.docs[i].remove(v.segs[i].seg.selectByID(out.docs[i], except))
		}
	}
	return out
}

// Len counts the documents.
func (d DocumentSet) Len() (n int) {
	for _, docs := range d.docs {
		n += docs.count()
	}
	return n
}

// Runs returns the sort keys of the documents.
func (d DocumentSet) Runs(by column.Sort) (runs []column.Run) {
	for i, docs := range d.docs {
		s := &d.view.segs[i]
		runs = append(runs, s.seg.columns().Runs(docs, s.selectDocuments(nil), by)...)
	}
	return runs
}

// matchingChunks returns the live chunks of a segment that match a filter, as a new set.
func (s *segView) matchingChunks(f *filter.Filter) bitmap {
	out := bitmap(slices.Clone(s.seg.browse.columns.Selection(f, func() []uint64 { return s.seg.evaluate(f) })))
	out.remove(s.deadChunks)
	return out
}

// evaluate returns the chunks that match a filter. It tests each chunk only if a condition refers to pages.
func (s *Segment) evaluate(f *filter.Filter) bitmap {
	if !f.RefersToPages() {
		return s.chunksOfDocuments((&segView{seg: s}).selectDocuments(f))
	}

	out, starts := newBitmap(s.Chunks()), s.docStart
	var d filter.Document
	for doc := range uint32(len(s.docs)) {
		s.readFields(doc, &d)
		for c := starts[doc]; c < starts[doc+1]; c++ {
			if f.Root().Match(&d, s.page(c)) {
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
	fields := filter.Document{
		ID:        d.ID,
		Name:      d.Name,
		Title:     d.Title,
		MediaType: d.MediaType,
		Language:  d.Language,
		Version:   d.Version,
		Created:   filter.Nanos(d.Created),
		Date:      filter.Nanos(d.Date),
	}
	for _, key := range f.Keys() {
		if value, ok := d.Metadata[key]; ok {
			fields.Metadata = append(fields.Metadata, filter.Entry{Key: key, Value: value, Type: d.Types[key]})
		}
	}
	return f.Root().Match(&fields, 0)
}
