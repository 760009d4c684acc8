package simd

import "math"

// BM25Block is how many consecutive scores share a maximum.
const BM25Block = 64

// BM25 has the parameters of one term. None is negative, and Fixed is positive. The assembly depends on the field order.
type BM25 struct{ Weight, Fixed, PerTerm float32 }

// Score returns what the term adds to the score of a text. The conversion keeps the compiler from fusing the
// multiply and add at some call sites but not at others.
func (t BM25) Score(frequency float32, length uint16) float32 {
	return t.Weight * frequency / (frequency + t.Fixed + float32(t.PerTerm*float32(length)))
}

// AddsBM25 reports whether [AddBM25] is vectorized. Otherwise a posting list is faster.
func AddsBM25() bool { return hasBM25Asm && accelerated() }

// AddBM25 adds a term to all scores, given its frequency in each text. It keeps maxima[i] the bits of the highest
// score in block i.
func AddBM25(scores []float32, maxima []uint32, frequencies []uint8, lengths []uint16, t BM25) {
	from := 0
	if blocks := len(scores) / BM25Block; blocks > 0 && AddsBM25() {
		from = blocks * BM25Block
		_, _, _ = maxima[blocks-1], frequencies[from-1], lengths[from-1]
		addBM25Asm(&scores[0], &maxima[0], &frequencies[0], &lengths[0], blocks, &t)
	}
	for i := from; i < len(scores); i++ {
		scores[i] += t.Score(float32(frequencies[i]), lengths[i])
		maxima[i/BM25Block] = max(maxima[i/BM25Block], math.Float32bits(scores[i]))
	}
}
