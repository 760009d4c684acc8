package search

import "math/bits"

// bitmap is a set of small integers; nil is the empty set.
type bitmap []uint64

func newBitmap(n int) bitmap { return make(bitmap, (n+63)/64) }

func (b bitmap) has(i uint32) bool { return b != nil && b[i>>6]&(1<<(i&63)) != 0 }

// word returns the members from 64i to 64i+63 of a filter, for which nil means all.
func (b bitmap) word(i int) uint64 {
	if b == nil {
		return ^uint64(0)
	}
	return b[i]
}

func (b bitmap) set(i uint32) { b[i>>6] |= 1 << (i & 63) }

// setRange adds [from, to).
func (b bitmap) setRange(from, to uint32) {
	for i := from >> 6; i<<6 < to; i++ {
		b[i] |= rangeInWord(i, from, to)
	}
}

// rangeInWord returns the bits that [from, to) has in word i of a bitmap.
func rangeInWord(i, from, to uint32) uint64 {
	const all = ^uint64(0)

	first := i << 6
	return all << (max(from, first) - first) &^ (all << (max(to, first) - first))
}

func (b bitmap) count() int {
	n := 0
	for _, w := range b {
		n += bits.OnesCount64(w)
	}
	return n
}

// next returns the first member ≥ i, and false when there is none.
func (b bitmap) next(i uint32) (uint32, bool) {
	w := int(i >> 6)
	if w >= len(b) {
		return 0, false
	}
	word := b[w] >> (i & 63) << (i & 63)
	for word == 0 {
		w++
		if w >= len(b) {
			return 0, false
		}
		word = b[w]
	}
	return uint32(w<<6 + bits.TrailingZeros64(word)), true
}

// without returns the complement of b in [0, n) as a new set.
func (b bitmap) without(n int) bitmap {
	out := newBitmap(n)
	out.setRange(0, uint32(n))
	out.remove(b)
	return out
}

func (b bitmap) remove(members bitmap) {
	for i, word := range members {
		b[i] &^= word
	}
}

func (b bitmap) add(members bitmap) {
	for i, word := range members {
		b[i] |= word
	}
}

// intersect removes the members that other, a set of the same range, lacks.
func (b bitmap) intersect(other bitmap) {
	for i, word := range other {
		b[i] &= word
	}
}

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

func clearChunks(b bitmap, from, to uint32) {
	for c := from; c < to; c++ {
		b[c>>6] &^= 1 << (c & 63)
	}
}
