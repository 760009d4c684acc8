package search

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

// Description holds the attributes of a document that can change without reindexing it.
type Description struct {
	Version  int64
	Name     string    // display or file name
	Date     time.Time // the document's own; zero: none
	Metadata map[string]string
	Types    kb.ValueTypes // types of the values that are not text
}

// storedDescription is the immutable form of a Description inside the index.
type storedDescription struct {
	version  int64
	name     string
	date     int64         // see [filter.Nanos]
	metadata filter.Packed // sorted by key
}

func newDescription(d Description) *storedDescription {
	return &storedDescription{
		version:  d.Version,
		name:     strings.Clone(d.Name),
		date:     filter.Nanos(d.Date),
		metadata: filter.Packed(d.packMetadata(make([]byte, 0, 256))),
	}
}

// packMetadata appends the metadata in the form of [filter.Packed].
func (d Description) packMetadata(packed []byte) []byte {
	keys := make([]string, 0, 8)
	for key := range d.Metadata {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for _, key := range keys {
		packed = filter.AppendPacked(packed, key, d.Metadata[key], d.Types[key])
	}
	return packed
}

// equals reports whether now has the same content as d.
func (d *storedDescription) equals(now Description) bool {
	left := len(now.Metadata)
	for e := range d.metadata.All {
		if value, there := now.Metadata[e.Key]; !there || value != e.Value || now.Types[e.Key] != e.Type {
			return false
		}
		left--
	}
	return left == 0 && d.version == now.Version && d.name == now.Name && d.date == filter.Nanos(now.Date)
}

// descriptions holds the description of each document in a segment. Each is replaced atomically.
type descriptions []atomic.Pointer[storedDescription]

func newDescriptions(of []*storedDescription) descriptions {
	out := make(descriptions, len(of))
	for i, d := range of {
		out[i].Store(d)
	}
	return out
}

// Describe updates the descriptions of documents, by id. Running searches may see the change.
// Unknown ids are ignored.
func (x *Index) Describe(descs map[string]Description) {
	x.mu.Lock() // keeps a finishing merge from copying a description that is being replaced
	defer x.mu.Unlock()
	for _, s := range x.view.Load().segs {
		s.describe(descs)
	}
}

func (s *segView) describe(descs map[string]Description) {
	const few = 16 // one lookup in a segment costs as much as reading this many of its documents
	if len(descs)*few < len(s.seg.docs) {
		for id, d := range descs {
			if doc, there := s.seg.find(id); there && !s.deadDocs.has(doc) {
				s.seg.setDescription(doc, newDescription(d))
			}
		}
		return
	}
	s.describeAll(func(id string) (Description, bool) {
		d, ok := descs[id]
		return d, ok
	})
}

// DescribeAll is like [Index.Describe], and asks for each live document. It keeps none of the maps that it gets.
func (x *Index) DescribeAll(describe func(id string) (Description, bool)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range x.view.Load().segs {
		s.describeAll(describe)
	}
}

func (s *segView) describeAll(describe func(id string) (Description, bool)) {
	for doc := range s.seg.docs {
		if s.deadDocs.has(uint32(doc)) {
			continue
		}
		if d, ok := describe(s.seg.docs[doc].id); ok && !s.seg.descs[doc].Load().equals(d) {
			s.seg.setDescription(uint32(doc), newDescription(d))
		}
	}
}
