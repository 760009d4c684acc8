package search

import "math/bits"

// sparseBitmap is a [bitmap] without its empty words.
type sparseBitmap struct {
	at    []uint32 // the index of each word in a bitmap, ascending
	words []uint64
}

func newSparseBitmap(words int) sparseBitmap {
	return sparseBitmap{make([]uint32, 0, words), make([]uint64, 0, words)}
}

// append adds a member that is greater than all others.
func (b *sparseBitmap) append(member uint32) {
	if n := len(b.at); n == 0 || b.at[n-1] != member>>6 {
		b.at = append(b.at, member>>6)
		b.words = append(b.words, 0)
	}
	b.words[len(b.words)-1] |= 1 << (member & 63)
}

// countExcept counts the members that are not in other.
func (b *sparseBitmap) countExcept(other bitmap) (n int) {
	for i, at := range b.at {
		n += bits.OnesCount64(b.words[i] &^ other[at])
	}
	return n
}

// countRange counts the members in [from, to). None of them may precede word i.
func (b *sparseBitmap) countRange(i int, from, to uint32) (n int) {
	for ; i < len(b.at) && b.at[i]<<6 < to; i++ {
		n += bits.OnesCount64(b.words[i] & rangeInWord(b.at[i], from, to))
	}
	return n
}

// firstExcept copies the first n members that are not in other to buffer, and counts them. other may be nil.
func (b *sparseBitmap) firstExcept(other bitmap, n int, buffer *sparseBitmap) (count int) {
	buffer.at, buffer.words = buffer.at[:0], buffer.words[:0]
	for i := 0; i < len(b.at) && count < n; i++ {
		word := b.words[i]
		if other != nil {
			word &^= other[b.at[i]]
		}

		for count += bits.OnesCount64(word); count > n; count-- {
			word &^= 1 << (bits.Len64(word) - 1)
		}
		buffer.appendWord(b.at[i], word)
	}
	return count
}

// intersects reports whether any member is in other.
func (b *sparseBitmap) intersects(other bitmap) bool {
	for i, at := range b.at {
		if b.words[i]&other[at] != 0 {
			return true
		}
	}
	return false
}

// split returns the members that are in other, and the rest.
func (b *sparseBitmap) split(other bitmap) (in, out sparseBitmap) {
	for i, at := range b.at {
		in.appendWord(at, b.words[i]&other[at])
		out.appendWord(at, b.words[i]&^other[at])
	}
	return in, out
}

func (b *sparseBitmap) appendWord(at uint32, word uint64) {
	if word != 0 {
		b.at = append(b.at, at)
		b.words = append(b.words, word)
	}
}

// advance drops the words before from, and counts the members in [from, to).
func (b *sparseBitmap) advance(from, to uint32) int {
	for len(b.at) > 0 && b.at[0] < from>>6 {
		b.at, b.words = b.at[1:], b.words[1:]
	}
	return b.countRange(0, from, to)
}

func (b *sparseBitmap) shrink() { b.at, b.words = shrinkToFit(b.at), shrinkToFit(b.words) }

// removeFrom removes the members from sorted occurrences.
func (b *sparseBitmap) removeFrom(found []occurrence) []occurrence {
	kept, i := found[:0], 0
	for _, o := range found {
		for i < len(b.at) && b.at[i] < o.chunk>>6 {
			i++
		}
		if i == len(b.at) || b.at[i] != o.chunk>>6 || b.words[i]>>(o.chunk&63)&1 == 0 {
			kept = append(kept, o)
		}
	}
	return kept
}
