package search

import (
	"encoding/binary"
	"slices"
	"sort"
)

// sparseIndexStep is the number of terms per entry of a dictionary's sparse index.
const sparseIndexStep = 8

// prefixKey returns the first eight bytes of a term as a number that sorts like them.
func prefixKey[T string | []byte](term T) uint64 {
	var head [8]byte
	copy(head[:], term)
	return binary.BigEndian.Uint64(head[:])
}

// buildSparseIndex prepares a complete dictionary for lookups. Every query word is looked up in
// every segment. With the sparse index, most steps of a lookup compare integers that are adjacent
// in memory.
func (d *termDict) buildSparseIndex() {
	d.cache = new(termCache)
	d.sparseIndex = make([]uint64, d.len()/sparseIndexStep)
	for i := range d.sparseIndex {
		d.sparseIndex[i] = prefixKey(d.term((i+1)*sparseIndexStep - 1))
	}
	if n := d.len(); n > 0 {
		d.lastPrefix = prefixKey(d.term(n - 1))
	}
}

// search returns the index of the first term that is not less than term.
func (d *termDict) search(term string) int {
	head := prefixKey(term)
	if head > d.lastPrefix { // typical for folded terms in a language without accents
		return d.len()
	}
	before, tied := slices.BinarySearch(d.sparseIndex, head)
	after := before
	if tied {
		after += sort.Search(len(d.sparseIndex)-before, func(i int) bool { return d.sparseIndex[before+i] > head })
	}
	from, to := before*sparseIndexStep, min(d.len(), (after+1)*sparseIndexStep-1)
	return from + sort.Search(to-from, func(i int) bool { return string(d.term(from+i)) >= term })
}
