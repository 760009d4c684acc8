package column

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

// Magnitudes has the numbers of one metadata key in a segment, on a logarithmic scale that keeps their sign and order.
// On a linear one, a single bestseller would make all other sales look alike.
type Magnitudes []magnitudeBlock

type magnitudeBlock struct {
	values []float64 // by document; NaN: none. It is nil if no document has the key
	sorted []uint16  // the documents with a value, from the lowest
}

// Magnitudes returns the column of a metadata key.
func (r Reader) Magnitudes(key string) Magnitudes {
	return loadBlocks(r, partMagnitudes, key, func(block int) (magnitudeBlock, int) {
		b := magnitudeBlock{values: slices.Repeat([]float64{math.NaN()}, r.lengthOf(block))}
		for doc, v := range r.metadataOf(block, key) {
			if number, ok := numberOf(v); ok {
				b.values[doc] = math.Copysign(math.Log1p(math.Abs(number)), number)
				b.sorted = append(b.sorted, doc)
			}
		}

		slices.SortFunc(b.sorted, func(x, y uint16) int { return cmp.Compare(b.values[x], b.values[y]) })
		return b, 8*len(b.values) + 2*cap(b.sorted)
	})
}

// numberOf returns the finite number that a value compares as in filters, or 1 and 0 for true and false.
func numberOf(v Value) (float64, bool) {
	if v.Type.Unmarked() == kb.ValueBoolean {
		if v.Text == "true" {
			return 1, true
		}
		return 0, true
	}

	plain, ok := filter.PlainNumber(v.Text)
	if !ok {
		return 0, false
	}
	number, err := strconv.ParseFloat(plain, 64)
	return number, err == nil && !math.IsNaN(number) && !math.IsInf(number, 0)
}

// Of returns the value of a document, or NaN.
func (m Magnitudes) Of(doc uint32) float64 {
	if values := m[doc/blockSize].values; values != nil {
		return values[doc%blockSize]
	}
	return math.NaN()
}

// Range returns the lowest and the highest value of the documents that pass a test, or +Inf and -Inf.
func (m Magnitudes) Range(among func(doc uint32) bool) (low, high float64) {
	low, high = math.Inf(1), math.Inf(-1)
	for block, b := range m {
		passes := func(doc uint16) bool { return among(uint32(block*blockSize) + uint32(doc)) }
		first := slices.IndexFunc(b.sorted, passes)
		if first < 0 {
			continue
		}

		last := len(b.sorted) - 1
		for !passes(b.sorted[last]) {
			last--
		}
		low, high = min(low, b.values[b.sorted[first]]), max(high, b.values[b.sorted[last]])
	}
	return low, high
}
