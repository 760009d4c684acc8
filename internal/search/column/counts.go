package column

import (
	"math/bits"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

// forward maps the documents of a block to their values, so that counting a few documents reads only those. A
// column has one if its field is common, and no document has several values.
type forward struct {
	present  []uint64
	ordinals []uint16 // by document: an index of values.distinct
}

// minForwardShare: a field is common if one document in this many has it.
const minForwardShare = 4

// newForward returns the forward index of a column in a block of n documents, or nil if it needs none.
func newForward(c *values, n int) *forward {
	if len(c.docs) != len(c.present) || len(c.present)*minForwardShare < n {
		return nil
	}

	f := &forward{present: make([]uint64, (n+63)/64), ordinals: make([]uint16, n)}
	for i := range c.distinct {
		for _, doc := range c.docsOf(i) {
			f.present[doc>>6] |= 1 << (doc & 63)
			f.ordinals[doc] = uint16(i)
		}
	}
	return f
}

func (f *forward) bytes() int {
	if f == nil {
		return 0
	}
	return 8*len(f.present) + 2*len(f.ordinals)
}

func (c *values) docsOf(ordinal int) []uint16 { return c.docs[c.starts[ordinal]:c.starts[ordinal+1]] }

func countAmong(selected []uint64, docs []uint16) (n int) {
	for _, doc := range docs {
		n += int(bit(selected, doc))
	}
	return n
}

// counts returns the number of selected documents for each distinct value, in the room of buffer.
func (c *values) counts(buffer []int32, selected []uint64) []int32 {
	counts := slices.Grow(buffer[:0], len(c.distinct))[:len(c.distinct)]
	clear(counts)
	if c.forward == nil {
		for i := range counts {
			counts[i] = int32(countAmong(selected, c.docsOf(i)))
		}
		return counts
	}

	for i, word := range selected {
		for word &= c.forward.present[i]; word != 0; word &= word - 1 {
			counts[c.forward.ordinals[64*i+bits.TrailingZeros64(word)]]++
		}
	}
	return counts
}

// CountValues calls add with each value of the selected documents and their number, once for each block.
func (r Reader) CountValues(selected []uint64, f filter.Field, add func(Value, int)) {
	for block, words := range blocks(selected) {
		c := r.valuesOf(block, f)
		for i, n := range c.counts(nil, words) {
			if n > 0 && !c.distinct[i].repeat {
				add(c.distinct[i], int(n))
			}
		}
	}
}

// CountDocuments returns how many selected documents have a value of a field.
func (r Reader) CountDocuments(selected []uint64, f filter.Field) (n int) {
	for block, words := range blocks(selected) {
		c := r.valuesOf(block, f)
		if c.forward == nil {
			n += countAmong(words, c.present)
			continue
		}

		for i, word := range words {
			n += bits.OnesCount64(word & c.forward.present[i])
		}
	}
	return n
}

// Extremes calls add with some values of the selected documents. Among them are the lowest and highest number and
// time, and a value of each type.
func (r Reader) Extremes(selected []uint64, f filter.Field, add func(Value)) {
	for block, words := range blocks(selected) {
		c := r.valuesOf(block, f)

		ordinals, areFew := c.fewOrdinals(words)

		start := 0
		for _, end := range c.classes {
			from, to := start, end
			if start = end; areFew {
				from, to = narrowTo(ordinals, from, to)
			}
			c.addFirst(words, from, to, +1, add)
			c.addFirst(words, to-1, from-1, -1, add)
		}
	}
}

// fewOrdinals returns the sorted values of a few selected documents. A walk would pass most others to find them.
func (c *values) fewOrdinals(selected []uint64) (ordinals []int, ok bool) {
	const few = 64
	if c.forward == nil {
		return nil, false
	}

	for i, word := range selected {
		for word &= c.forward.present[i]; word != 0; word &= word - 1 {
			if len(ordinals) == few {
				return nil, false
			}
			ordinals = append(ordinals, int(c.forward.ordinals[64*i+bits.TrailingZeros64(word)]))
		}
	}
	slices.Sort(ordinals)
	return ordinals, true
}

// narrowTo returns the shortest part of a range that has the same of some sorted numbers.
func narrowTo(sorted []int, from, to int) (int, int) {
	first, _ := slices.BinarySearch(sorted, from)
	end, _ := slices.BinarySearch(sorted, to)
	if first == end {
		return from, from
	}
	return sorted[first], sorted[end-1] + 1
}

// addFirst walks the values of one class, and calls add with the first that a selected document has. It goes on
// after words that sort among the numbers, such as Infinity, and through numbers that round to the same double,
// because those are in no order.
func (c *values) addFirst(selected []uint64, from, end, step int, add func(Value)) {
	var first float64
	found := false
	for i := from; i != end; i += step {
		if !found && !anyAmong(selected, c.docsOf(i)) {
			continue
		}

		v := c.distinct[i]
		number, err := strconv.ParseFloat(v.Text, 64)
		switch {
		case err != nil:
			add(v)
			return
		case found && number != first:
			return
		case anyAmong(selected, c.docsOf(i)):
			add(v)
		}

		first = number
		found = found || IsNumber(v.Text)
	}
}

func anyAmong(selected []uint64, docs []uint16) bool {
	for _, doc := range docs {
		if bit(selected, doc) != 0 {
			return true
		}
	}
	return false
}

// IsNumber reports whether a value is a plain number.
func IsNumber(text string) bool {
	key := sortKeyOf(text, kb.ValueText)
	return key.Class == sortNumber && key.Text == text
}

// HasKey reports whether a document that passes a test has a metadata key.
func (r Reader) HasKey(key string, among func(doc uint32) bool) bool {
	for first := 0; first < r.Documents; first += blockSize {
		for _, doc := range r.keysOf(first / blockSize)[key] {
			if among(uint32(first) + uint32(doc)) {
				return true
			}
		}
	}
	return false
}
