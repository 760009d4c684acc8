package search

import (
	"cmp"
	"slices"
	"sync/atomic"

	"granary.dev/granary/internal/domain/kb"
)

// Description is what is said of a document while the same words and vectors are its.
type Description struct {
	Version  int64
	Name     string // display or file name
	Metadata map[string]string
	Types    kb.ValueTypes // of the values that are no text
}

// described is a Description as the index keeps it. It never changes.
type described struct {
	version  int64
	name     string
	metadata []pair // by key
}

type pair struct {
	key, value string
	typ        kb.ValueType // 0: text
}

func describe(d Description) *described {
	out := &described{version: d.Version, name: d.Name}
	for key, value := range d.Metadata {
		out.metadata = append(out.metadata, pair{key, value, d.Types[key]})
	}
	slices.SortFunc(out.metadata, func(a, b pair) int { return cmp.Compare(a.key, b.key) })
	return out
}

// is tells whether nothing else is said now.
func (d *described) is(now Description) bool {
	return d.version == now.Version && d.name == now.Name && len(d.metadata) == len(now.Metadata) && !slices.ContainsFunc(d.metadata, func(p pair) bool {
		value, there := now.Metadata[p.key]
		return !there || value != p.value || now.Types[p.key] != p.typ
	})
}

// lookup gives a metadata value, nil when the key is not there.
func (d *described) lookup(key string) *pair {
	i, found := slices.BinarySearchFunc(d.metadata, key, func(p pair, k string) int { return cmp.Compare(p.key, k) })
	if !found {
		return nil
	}
	return &d.metadata[i]
}

// descriptions are those of a segment's documents. Each is replaced at once.
type descriptions []atomic.Pointer[described]

func newDescriptions(of []*described) descriptions {
	out := make(descriptions, len(of))
	for i, d := range of {
		out[i].Store(d)
	}
	return out
}

// Describe changes what is said of documents, by id. Searches under way may see it too;
// ids that are not there are ignored.
func (x *Index) Describe(said map[string]Description) {
	x.mu.Lock() // no merge takes over in the meantime what is replaced here
	defer x.mu.Unlock()
	for _, s := range x.view.Load().segs {
		s.describe(said)
	}
}

func (s *segView) describe(said map[string]Description) {
	const few = 16 // look-ups in a segment cost as much as reading so many of its documents
	if len(said)*few < len(s.seg.docs) {
		for id, d := range said {
			if doc, there := s.seg.find(id); there && !s.deadDocs.has(doc) {
				s.seg.say(doc, describe(d))
			}
		}
		return
	}
	for doc := range s.seg.docs {
		if d, there := said[s.seg.docs[doc].id]; there && !s.deadDocs.has(uint32(doc)) {
			if !s.seg.said[doc].Load().is(d) {
				s.seg.say(uint32(doc), describe(d))
			}
		}
	}
}
