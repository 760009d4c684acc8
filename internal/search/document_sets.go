package search

import (
	"math/bits"
	"slices"

	"granary.dev/granary/internal/search/filter"
)

// documentLayout is what results pages need to know about the order of a segment's documents.
type documentLayout struct {
	idRanks      []uint32 // by document: its place in the order of ids
	oneChunkEach bool     // as with most records; a set of chunks is then also a set of documents
}

func (s *Segment) documentLayout() documentLayout {
	return s.browse.layout.get(func() (documentLayout, int64) {
		layout := documentLayout{idRanks: make([]uint32, len(s.docs)), oneChunkEach: true}
		for rank, doc := range s.byID {
			layout.idRanks[doc] = uint32(rank)
			layout.oneChunkEach = layout.oneChunkEach && s.docStart[doc+1] == doc+1
		}
		return layout, 4 * int64(len(s.docs))
	})
}

// documentsWith returns the documents that have any of some chunks. The result may be the argument.
func (s *Segment) documentsWith(chunks bitmap) bitmap {
	if s.documentLayout().oneChunkEach {
		return chunks
	}

	docs := newBitmap(len(s.docs))
	for c, ok := chunks.next(0); ok; {
		doc := s.docOf(c)
		docs.set(doc)
		c, ok = chunks.next(s.docStart[doc+1])
	}
	return docs
}

// chunksOfDocuments returns the chunks of some documents as a new set.
func (s *Segment) chunksOfDocuments(docs bitmap) bitmap {
	if s.documentLayout().oneChunkEach {
		return slices.Clone(docs)
	}

	chunks := newBitmap(s.Chunks())
	for i, word := range docs {
		for ; word != 0; word &= word - 1 {
			doc := 64*i + bits.TrailingZeros64(word)
			chunks.setRange(s.docStart[doc], s.docStart[doc+1])
		}
	}
	return chunks
}

// documentRef is a document of a view.
type documentRef struct {
	seg int
	doc uint32
}

// documentOf returns the document of a chunk of the view.
func (v *View) documentOf(chunk uint32) documentRef {
	seg := v.segmentAt(chunk)
	return documentRef{seg, v.segs[seg].seg.docOf(chunk - v.segs[seg].base)}
}

// documentSets has a set of documents for each segment of a view.
type documentSets []bitmap

func (v *View) noDocuments() documentSets {
	sets := make(documentSets, len(v.segs))
	for i := range sets {
		sets[i] = newBitmap(len(v.segs[i].seg.docs))
	}
	return sets
}

func (d documentSets) count() (n int) {
	for _, docs := range d {
		n += docs.count()
	}
	return n
}

// all yields the documents. The current one may be removed meanwhile.
func (d documentSets) all(yield func(documentRef) bool) {
	for seg, docs := range d {
		for i, word := range docs {
			for ; word != 0; word &= word - 1 {
				if !yield(documentRef{seg, uint32(64*i + bits.TrailingZeros64(word))}) {
					return
				}
			}
		}
	}
}

func (d documentSets) clone() documentSets {
	out := make(documentSets, len(d))
	for i := range d {
		out[i] = slices.Clone(d[i])
	}
	return out
}

// intersect removes the documents that other lacks, and returns d.
func (d documentSets) intersect(other documentSets) documentSets {
	for i := range d {
		d[i].intersect(other[i])
	}
	return d
}

// add adds the documents of other, and returns d.
func (d documentSets) add(other documentSets) documentSets {
	for i := range d {
		d[i].add(other[i])
	}
	return d
}

// narrow returns those of some documents that match a filter. The filter must not refer to pages.
func (v *View) narrow(docs documentSets, f *filter.Filter) documentSets {
	out := make(documentSets, len(docs))
	for i := range docs {
		out[i] = v.segs[i].seg.columns().Select(docs[i], f.Root())
	}
	return out
}

// selectionsOf prepares documents for counting.
func (v *View) selectionsOf(docs documentSets) (selections []selection) {
	for i := range docs {
		selections = append(selections, selection{v.segs[i].seg, docs[i]})
	}
	return selections
}
