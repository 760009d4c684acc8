// Package termset numbers and sorts the distinct terms of a segment while it is built.
//
// Most terms of a small segment occur once, so a map of strings would spend its time on growing and allocating.
// A set keeps its terms in one buffer, and has no pointers for the garbage collector to follow.
package termset

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
)

// Set gives terms consecutive ids from 0. It is a hash table with linear probing, and not safe for concurrent use.
type Set struct {
	seed    maphash.Seed
	slots   []slot // a power of two, at most half full
	text    []byte
	offsets []uint32 // term id is text[offsets[id]:offsets[id+1]]
}

type slot struct {
	hash uint32
	next uint32 // id plus one; 0: empty
}

// New returns a set with room for about n terms.
func New(n int) *Set {
	return &Set{
		seed:    maphash.MakeSeed(),
		slots:   make([]slot, 2<<bits.Len(uint(n))),
		text:    make([]byte, 0, 8*n),
		offsets: make([]uint32, 1, n+1),
	}
}

// Len returns the number of terms.
func (s *Set) Len() int { return len(s.offsets) - 1 }

// Bytes returns the total length of the terms.
func (s *Set) Bytes() int { return len(s.text) }

// Term returns the term with an id. The caller must not change it.
func (s *Set) Term(id uint32) []byte { return s.text[s.offsets[id]:s.offsets[id+1]] }

// Add returns the id of a term, and whether it is new. It copies a new term.
func (s *Set) Add(term []byte) (id uint32, added bool) {
	hash, mask := uint32(maphash.Bytes(s.seed, term)), uint32(len(s.slots)-1)
	at := hash & mask
	for ; s.slots[at].next != 0; at = (at + 1) & mask {
		if id = s.slots[at].next - 1; s.slots[at].hash == hash && bytes.Equal(s.Term(id), term) {
			return id, false
		}
	}
	id, s.text = uint32(s.Len()), append(s.text, term...)
	s.slots[at], s.offsets = slot{hash, id + 1}, append(s.offsets, uint32(len(s.text)))
	if 2*s.Len() > len(s.slots) {
		s.grow()
	}
	return id, true
}

func (s *Set) grow() {
	old := s.slots
	s.slots = make([]slot, 2*len(old))
	s.text, s.offsets = slices.Grow(s.text, len(s.text)), slices.Grow(s.offsets, len(s.offsets))
	mask := uint32(len(s.slots) - 1)
	for _, entry := range old {
		if entry.next == 0 {
			continue
		}
		at := entry.hash & mask
		for s.slots[at].next != 0 {
			at = (at + 1) & mask
		}
		s.slots[at] = entry
	}
}

// Sorted returns all ids in the byte order of their terms.
func (s *Set) Sorted() []uint32 {
	ids := make([]uint32, s.Len())
	for i := range ids {
		ids[i] = uint32(i)
	}
	s.sort(ids, make([]uint32, len(ids)), 0)
	return ids
}

// sort is a radix sort of terms that do not differ before depth.
func (s *Set) sort(ids, scratch []uint32, depth int) {
	const minTerms, maxDepth = 12, 16
	if len(ids) < minTerms || depth == maxDepth {
		slices.SortFunc(ids, func(a, b uint32) int { return bytes.Compare(s.Term(a), s.Term(b)) })
		return
	}
	var ends [256]uint32
	for _, id := range ids {
		ends[s.byteAt(id, depth)]++
	}
	var start uint32
	for b, count := range &ends {
		ends[b], start = start, start+count
	}
	for _, id := range scratch[:copy(scratch, ids)] {
		b := s.byteAt(id, depth)
		ids[ends[b]] = id
		ends[b]++
	}
	for start = 0; int(start) < len(ids); {
		end := ends[s.byteAt(ids[start], depth)]
		if end > start+1 {
			s.sort(ids[start:end], scratch, depth+1)
		}
		start = end
	}
}

// byteAt returns 0 past the end of a term.
func (s *Set) byteAt(id uint32, i int) byte {
	if term := s.Term(id); i < len(term) {
		return term[i]
	}
	return 0
}
