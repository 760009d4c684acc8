package search

import (
	"encoding/binary"
	"sort"
	"sync"
)

// skipEvery is how many postings lie between two skips, which so take an eighth of a list at most.
const skipEvery = 64

// learnt is what searches have found out about long posting lists, for the next ones. None of it
// is stored or made ahead: few words are ever asked for.
type learnt struct {
	skips  sync.Map // place of a term → []skip
	spoken sync.Map // spokenTerm → float64, see [Segment.having]
	chunks sync.Map // language → bitmap
}

// skip is a place in a posting list from which it can be read on.
type skip struct {
	chunk uint32 // of the posting before it
	at    uint32 // in bytes
}

// skipsOf returns the skips of term i; none for a short list.
func (d *termDict) skipsOf(i int) []skip {
	list := d.list(i)
	p := readPostings(list)
	if p.left < 2*skipEvery {
		return nil
	}
	if known, ok := d.learnt.skips.Load(i); ok {
		return known.([]skip)
	}
	skips := make([]skip, 0, p.left/skipEvery)
	for read := 1; p.next(); read++ {
		if read%skipEvery == 0 {
			skips = append(skips, skip{uint32(p.chunk), uint32(len(list) - len(p.data))})
		}
	}
	d.learnt.skips.Store(i, skips)
	return skips
}

// frequencyIn tells how often a chunk has the term of a list.
func frequencyIn(list []byte, skips []skip, chunk uint32) uint32 {
	data, at, now := readPostings(list).data, 0, int64(-1)
	if n := sort.Search(len(skips), func(i int) bool { return skips[i].chunk >= chunk }); n > 0 {
		data, now = list[skips[n-1].at:], int64(skips[n-1].chunk)
	}
	for at < len(data) { // as postingReader does, by hand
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
