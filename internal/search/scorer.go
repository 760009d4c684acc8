package search

import (
	"encoding/binary"
	"math"

	"granary.dev/granary/internal/search/simd"
)

// scorer adds one posting list to the scores of a segment, or of a [window] of it. Its slices and the bitmaps that
// it gets begin at the chunk first.
type scorer struct {
	first   uint32
	scores  []float32
	maxima  []uint32
	lengths []uint16
	term    simd.BM25
}

// add is the inner loop of every keyword search. It is [postingReader] inlined, without a branch on
// whether a frequency follows, which the CPU cannot predict.
func (s *scorer) add(l *wordList) {
	start, term := l.seek(s.first), s.term
	data, scores, lengths, maxima := start.data, s.scores, s.lengths[:len(s.scores)], s.maxima

	for at, chunk := 0, int(start.chunk)-int(s.first); at < len(data); {
		gap := int(data[at])
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			gap += (int(data[at]) - 1) << (shift & 63)
		}
		more := gap & 1
		at += more
		extra := int(data[at]) & -more
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			extra += (int(data[at]) - 1) << (shift & 63)
		}

		if at, chunk = at+1, chunk+gap>>1+1; chunk < 0 {
			continue
		} else if chunk >= len(scores) {
			return
		}

		score := scores[chunk] + term.Score(float32(1+more+extra), lengths[chunk])
		scores[chunk] = score
		block := uint(chunk) / blockChunks
		maxima[block] = max(maxima[block], math.Float32bits(score))
	}
}

// addDense adds a term by its frequency in each chunk. It skips the blocks without an allowed chunk.
func (s *scorer) addDense(frequencies []uint8, allowed bitmap) {
	frequencies = frequencies[s.first:]
	if allowed == nil {
		simd.AddBM25(s.scores, s.maxima, frequencies, s.lengths, s.term)
		return
	}

	for block := 0; block < len(allowed); block++ {
		first := block
		for block < len(allowed) && allowed[block] != 0 {
			block++
		}
		if from, to := first*blockChunks, min(len(s.scores), block*blockChunks); from < to {
			simd.AddBM25(s.scores[from:to], s.maxima[first:], frequencies[from:], s.lengths[from:], s.term)
		}
	}
}

// addAmong is like add for a few allowed chunks. It skips the parts of the list that have none.
func (s *scorer) addAmong(l *wordList, allowed bitmap) {
	start := l.seek(s.first)
	from, previous := len(l.list)-len(start.data), int(start.chunk)-int(s.first)
	wanted, ok := allowed.next(0)

	for i := skipsBefore(l.skips, s.first); i < len(l.skips) && ok; i++ {
		end := l.skips[i]
		end.chunk -= s.first
		if wanted <= end.chunk {
			s.addAllowed(l.list[from:end.at], previous, allowed)
			wanted, ok = allowed.next(end.chunk + 1)
		}
		from, previous = int(end.at), int(end.chunk)
	}
	if ok {
		s.addAllowed(l.list[from:], previous, allowed)
	}
}

// addAllowed adds the allowed ones of the postings that follow a chunk. It leaves the scores of the others out of the
// CPU's cache.
func (s *scorer) addAllowed(data []byte, chunk int, allowed bitmap) {
	for at := 0; at < len(data); {
		gap := int(data[at])
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			gap += (int(data[at]) - 1) << (shift & 63)
		}
		last := at // of the gap
		for at += gap & 1; data[at] >= 0x80; at++ {
		}

		if at, chunk = at+1, chunk+gap>>1+1; chunk >= len(s.scores) {
			return
		} else if chunk < 0 || allowed[chunk>>6]>>(chunk&63)&1 == 0 {
			continue
		}

		extra, _ := binary.Uvarint(data[last+1 : at])
		s.scores[chunk] += s.term.Score(float32(1+gap&1+int(extra)), s.lengths[chunk])
		s.maxima[chunk/blockChunks] = max(s.maxima[chunk/blockChunks], math.Float32bits(s.scores[chunk]))
	}
}

// countPostings returns about how many postings of a list belong to the scores.
func (s *scorer) countPostings(l *wordList) int {
	parts := skipsBefore(l.skips, s.first+uint32(len(s.scores))) - skipsBefore(l.skips, s.first) + 1
	return postingCount(l.list) * parts / (len(l.skips) + 1)
}
