package search

import (
	"encoding/binary"
	"sort"
	"sync"
)

// skipEvery is the number of postings between two skips. Skips therefore take at most an eighth of
// a list's size.
const skipEvery = 64

// termCache caches what searches compute from long posting lists. Nothing in it is stored or
// precomputed, because few terms are ever queried.
type termCache struct {
	skips          sync.Map // index of a term → []skip
	languageCounts sync.Map // termLanguage → float64, see [Segment.countInLanguage]
	chunks         sync.Map // language → bitmap

	compoundsOnce, tablesOnce sync.Once
	compounds                 compoundIndex
	tables                    bitmap // chunks that contain a table
}

// skip is a position in a posting list where decoding can resume.
type skip struct {
	chunk uint32 // of the posting before it
	at    uint32 // in bytes
}

// skipsOf returns the skips of term i; none for a short list.
func (d *termDict) skipsOf(i int) []skip {
	list := d.list(i)
	if postingCount(list) < 2*skipEvery {
		return nil
	}
	if known, ok := d.cache.skips.Load(i); ok {
		return known.([]skip)
	}
	skips := buildSkips(list)
	d.cache.skips.Store(i, skips)
	return skips
}

// buildSkips returns the skips of a list. The result is never nil.
func buildSkips(list []byte) []skip {
	p := readPostings(list)
	skips := make([]skip, 0, p.left/skipEvery)
	for read := 1; p.next(); read++ {
		if read%skipEvery == 0 {
			skips = append(skips, skip{uint32(p.chunk), uint32(len(list) - len(p.data))})
		}
	}
	return skips
}

// frequency returns how often the list's term occurs in a chunk. d is the dictionary of its segment.
func (l *wordList) frequency(d *termDict, chunk uint32) uint32 {
	if l.skips == nil {
		l.skips = d.skipsOf(l.term)
	}
	return frequencyIn(l.list, l.skips, chunk)
}

// frequencyIn returns how often the term of a list occurs in a chunk.
func frequencyIn(list []byte, skips []skip, chunk uint32) uint32 {
	data, at, now := readPostings(list).data, 0, int64(-1)
	if n := sort.Search(len(skips), func(i int) bool { return skips[i].chunk >= chunk }); n > 0 {
		data, now = list[skips[n-1].at:], int64(skips[n-1].chunk)
	}
	for at < len(data) { // postingReader, inlined
		gap, frequency := uint64(data[at]), uint64(1)
		if at++; gap >= 0x80 {
			v, size := binary.Uvarint(data[at-1:])
			gap, at = v, at+size-1
		}
		if gap&1 != 0 {
			f, size := binary.Uvarint(data[at:])
			frequency, at = f+2, at+size
		}
		if now += int64(gap>>1) + 1; now == int64(chunk) {
			return uint32(frequency)
		} else if now > int64(chunk) {
			break
		}
	}
	return 0
}
