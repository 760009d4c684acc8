package search

import (
	"math"

	"granary.dev/granary/internal/search/simd"
)

// blockChunks is the number of chunks in a block, and of bits in a word of a [bitmap].
const blockChunks = simd.BM25Block

// accumulator holds a keyword score for each chunk of a view, and the highest score of each block
// of chunks. Selecting and clearing read only the blocks that matter. All scores are zero between uses.
type accumulator struct {
	view   *View
	scores []float32
	maxima []uint32        // float bits, which are ordered like the scores; see [accumulator.segment]
	near   [][]scoredChunk // by segment, buffers for [segmentScores.collect]
	best   []scoredChunk   // buffer for [topChunks]
	found  []candidate     // buffer for the candidates of a search
}

// acquireAccumulator returns a pooled accumulator for the view.
func (v *View) acquireAccumulator() *accumulator {
	a, _ := v.shared.scores.Get().(*accumulator)
	if a == nil {
		a = new(accumulator)
	}
	a.view, a.scores, a.maxima = v, resize(a.scores, v.chunks), resize(a.maxima, v.chunks/blockChunks+len(v.segs))
	a.near = resize(a.near, len(v.segs))
	return a
}

// resize returns n zeros, in the buffer of zeros if it is large enough. A new buffer leaves room for a growing index.
func resize[T any](zeros []T, n int) []T {
	if cap(zeros) < n {
		return make([]T, n, n+n/4)
	}
	return zeros[:n]
}

// release zeroes the scores and returns the accumulator to the pool.
func (a *accumulator) release() {
	for seg := range a.view.segs {
		clearScores(a.segment(seg))
	}
	clear(a.found) // they point into segments
	a.found = a.found[:0]

	shared := a.view.shared
	a.view = nil
	shared.scores.Put(a)
}

func clearScores(scores []float32, maxima []uint32) {
	for block := 0; block < len(maxima); block++ {
		first := block
		for block < len(maxima) && maxima[block] != 0 {
			block++
		}
		if first < block {
			clear(scores[first*blockChunks : min(len(scores), block*blockChunks)])
		}
	}
	clear(maxima)
}

// segment returns the scores and block maxima of a segment. Its first chunk begins a block, so that
// blocks correspond to the words of its bitmaps.
func (a *accumulator) segment(seg int) (scores []float32, maxima []uint32) {
	base, n := int(a.view.segs[seg].base), a.view.segs[seg].seg.Chunks()
	return a.scores[base:][:n], a.maxima[base/blockChunks+seg:][:(n+blockChunks-1)/blockChunks]
}

// add raises the scores of the chunks [from, to) of a segment.
func (a *accumulator) add(seg int, from, to uint32, score float32) {
	scores, maxima := a.segment(seg)
	for c := from; c < to; c++ {
		scores[c] += score
		maxima[c/blockChunks] = max(maxima[c/blockChunks], math.Float32bits(scores[c]))
	}
}

// atLeast returns the bits of mask whose scores reach floor. It does not branch on a score.
func atLeast(scores []float32, floor uint32, mask uint64) (found uint64) {
	if mask == 0 {
		return 0
	}
	for i := len(scores) - 1; i >= 0; i-- {
		found = found<<1 | uint64((floor-1-math.Float32bits(scores[i]))>>31)
	}
	return found & mask
}

// scoreHistogram counts scores in 16 buckets for each power of two from 1/256 to 256.
type scoreHistogram [256]int32

const (
	bucketShift = 19             // leaves the exponent and four bits of the fraction
	firstBucket = (127 - 8) << 4 // those bits of 1/256
)

func bucketOf(scoreBits uint32) uint8 {
	return uint8(min(max(scoreBits>>bucketShift, firstBucket)-firstBucket, math.MaxUint8))
}

// threshold returns a score that at least n of the counted ones reach, or 0.
func (h *scoreHistogram) threshold(n int) float32 {
	for bucket := len(h) - 1; bucket > 0; bucket-- {
		n -= int(h[bucket])
		if n <= 0 {
			return math.Float32frombits(uint32(firstBucket+bucket) << bucketShift)
		}
	}
	return 0
}

// countFrom returns about how many of the counted scores reach a positive score.
func (h *scoreHistogram) countFrom(score float32) (n int) {
	for _, count := range h[bucketOf(math.Float32bits(score)):] {
		n += int(count)
	}
	return n
}
