package search

import (
	"encoding/binary"
	"slices"
	"sort"
)

// guideEvery is how many terms there are for each that is in a dictionary's guide.
const guideEvery = 8

// headOf is the first eight bytes of a term, as a number that has their order.
func headOf[T string | []byte](term T) uint64 {
	var head [8]byte
	copy(head[:], term)
	return binary.BigEndian.Uint64(head[:])
}

// mark prepares searches, when all terms are there. Each word of a question is looked for in
// each segment; the guide has most steps of that compare numbers that lie together.
func (d *termDict) mark() {
	d.learnt = new(learnt)
	d.guide = make([]uint64, d.len()/guideEvery)
	for i := range d.guide {
		d.guide[i] = headOf(d.term((i+1)*guideEvery - 1))
	}
	if n := d.len(); n > 0 {
		d.last = headOf(d.term(n - 1))
	}
}

// search returns the place of the first term that is not before this one.
func (d *termDict) search(term string) int {
	head := headOf(term)
	if head > d.last { // as folded terms are, in a language without accents
		return d.len()
	}
	before, tied := slices.BinarySearch(d.guide, head)
	after := before
	if tied {
		after += sort.Search(len(d.guide)-before, func(i int) bool { return d.guide[before+i] > head })
	}
	from, to := before*guideEvery, min(d.len(), (after+1)*guideEvery-1)
	return from + sort.Search(to-from, func(i int) bool { return string(d.term(from+i)) >= term })
}
