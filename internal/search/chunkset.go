package search

import "math/bits"

// chunkSet is an open-addressing hash set of chunks with a fixed capacity. A search needs several
// sets, and a map would cost as much as scoring its chunks.
type chunkSet []uint32 // each slot is a chunk plus one; 0: empty

func newChunkSet(most int) chunkSet { return make(chunkSet, 2<<bits.Len(uint(most))) }

// slot returns the slot that holds chunk, or the empty slot where it belongs.
func (s chunkSet) slot(chunk uint32) *uint32 {
	at := int(uint64(chunk*0x9E3779B1) * uint64(len(s)) >> 32)
	for s[at] != 0 && s[at] != chunk+1 {
		at = (at + 1) & (len(s) - 1)
	}
	return &s[at]
}

func (s chunkSet) has(chunk uint32) bool { return *s.slot(chunk) != 0 }

// add inserts chunk and reports whether it is new.
func (s chunkSet) add(chunk uint32) bool {
	p := s.slot(chunk)
	isNew := *p == 0
	*p = chunk + 1
	return isNew
}
