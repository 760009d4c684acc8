package search

import "math/bits"

// chunkSet is a set of up to a known number of chunks. A search makes several, and each map
// would cost as much as to score its chunks.
type chunkSet []uint32 // each is a chunk plus one; 0: free

func newChunkSet(most int) chunkSet { return make(chunkSet, 2<<bits.Len(uint(most))) }

// place is where a chunk is, or would be.
func (s chunkSet) place(chunk uint32) *uint32 {
	at := int(uint64(chunk*0x9E3779B1) * uint64(len(s)) >> 32)
	for s[at] != 0 && s[at] != chunk+1 {
		at = (at + 1) & (len(s) - 1)
	}
	return &s[at]
}

func (s chunkSet) has(chunk uint32) bool { return *s.place(chunk) != 0 }

// add tells whether the chunk is new.
func (s chunkSet) add(chunk uint32) bool {
	p := s.place(chunk)
	isNew := *p == 0
	*p = chunk + 1
	return isNew
}
