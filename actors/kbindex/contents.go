package kbindex

import (
	"hash/maphash"
	"iter"
	"slices"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// contents records what an index has of each document. It keeps only hashes, so a million documents take no pointer.
type contents map[uint64]uint64

var contentSeed = maphash.MakeSeed()

func hashID(id string) uint64 { return maphash.String(contentSeed, id) }

func (c contents) set(id string, key segmentKey) {
	c[hashID(id)] = maphash.Comparable(contentSeed, key)
}

func (c contents) has(id string, key segmentKey) bool {
	return c[hashID(id)] == maphash.Comparable(contentSeed, key)
}

func (c contents) contains(id string) bool {
	_, found := c[hashID(id)]
	return found
}

// remove forgets a document, and reports whether it was there.
func (c contents) remove(id string) bool {
	had := c.contains(id)
	delete(c, hashID(id))
	return had
}

// selection is the documents that an index should have: the searchable ones of a view.
type selection struct {
	view kb.View
	// rewrite returns a document as it is in the index's generation or revision. It is nil for the serving index.
	rewrite func(*kb.Document) *kb.Document
	// partial means that the index keeps the documents that it has besides these.
	partial bool
}

// selected returns a document of the view as the index should have it, or nil.
func (s selection) selected(d *kb.Document) *kb.Document {
	if d != nil && s.rewrite != nil {
		d = s.rewrite(d)
	}
	if !retrieval.IsSearchable(d) {
		return nil
	}
	return d
}

// get returns a selected document, or nil.
func (s selection) get(id string) *kb.Document { return s.selected(s.view.Get(id)) }

// of visits those of some documents that are selected.
func (s selection) of(docs iter.Seq[*kb.Document]) iter.Seq[*kb.Document] {
	return func(yield func(*kb.Document) bool) {
		for d := range docs {
			if d = s.selected(d); d != nil && !yield(d) {
				return
			}
		}
	}
}

// compare updates the descriptions in the engine. It returns the selected documents whose content the engine lacks,
// and the ids that it should not have.
func (l *loader) compare() (missing iter.Seq[*kb.Document], unwanted []string) {
	s := l.wanted
	switch {
	case l.earlier != nil:
		return l.compareSince(l.earlier)
	case l.present != nil: // the shards were compared while they were read
		return s.of(s.view.Except(l.present)), nil
	case s.partial:
		return s.of(s.view.All), nil
	}
	docs, present := s.view.Cursor(), make([]int64, 0, len(l.loaded))
	l.engine.DescribeAll(func(id string) (search.Description, bool) {
		d := s.selected(docs.Get(id))
		if d == nil {
			unwanted = append(unwanted, id)
			return search.Description{}, false
		}
		if l.loaded.has(id, keyOf(d, l.model)) {
			present = append(present, d.CreatedSeq)
		}
		return descriptionOf(d), true
	})
	slices.Sort(present)
	return s.of(s.view.Except(present)), unwanted
}

// descriptionOf returns the name, date and metadata that searches see.
func descriptionOf(d *kb.Document) search.Description {
	return search.Description{
		Version:  d.Live.Version,
		Name:     d.SearchName(&d.Live.Content),
		Date:     d.OwnDate(&d.Live.Content),
		Metadata: d.Metadata,
		Types:    d.Types,
	}
}
