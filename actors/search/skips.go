package search

import (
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
	p := readPostings(list)
	if n := sort.Search(len(skips), func(i int) bool { return skips[i].chunk >= chunk }); n > 0 {
		p = postingReader{data: list[skips[n-1].at:], left: p.left - n*skipEvery, chunk: int64(skips[n-1].chunk)}
	}
	for p.chunk < int64(chunk) {
		if p.left > 0 && p.data[0]&0x81 == 0 { // one byte, as most are
			p.chunk, p.freq, p.left, p.data = p.chunk+int64(p.data[0]>>1)+1, 1, p.left-1, p.data[1:]
		} else if !p.next() {
			break
		}
	}
	if p.chunk != int64(chunk) {
		return 0
	}
	return p.freq
}
