package search

import (
	"bytes"
	"math"
)

// cursor is a position in the sorted terms of one source.
type cursor struct {
	source, term int
	text         []byte
	prefix       uint64 // prefixKey of text, which decides most comparisons
}

func (c *cursor) before(o *cursor) bool {
	if c.prefix != o.prefix {
		return c.prefix < o.prefix
	}
	order := bytes.Compare(c.text, o.text)
	return order < 0 || order == 0 && c.source < o.source
}

// mergeTerms merges the dictionaries and postings. It returns false if stop interrupted it.
func (m *merger) mergeTerms(stop func() bool) bool {
	h := make([]*cursor, 0, len(m.segs))
	var terms, blob, largest, postings int
	for i := range m.segs {
		d := &m.segs[i].seg.terms
		terms = max(terms, d.len())
		blob = max(blob, d.termBytes())
		largest = max(largest, d.postingBytes())
		postings += d.postingBytes()
		if d.len() > 0 {
			h = append(h, &cursor{source: i, text: d.term(0), prefix: prefixKey(d.term(0))})
		}
	}
	for i := len(h)/2 - 1; i >= 0; i-- {
		siftDown(h, i)
	}

	// A vocabulary grows with about the square root of its text (Heaps' law).
	growth := math.Sqrt(float64(postings) / float64(max(1, largest)))
	terms = int(float64(terms) * growth)
	out := termDict{
		blob:     make([]byte, 0, int(float64(blob)*growth)),
		postings: make([]byte, 0, postings+postings/32),
		offsets:  make([]uint32, 1, terms+1),
		starts:   make([]uint32, 1, terms+1),
	}
	var group []cursor
	for n := 0; len(h) > 0; n++ {
		if n%4096 == 0 && stop() {
			return false
		}
		term := h[0].text
		group = group[:0]
		for len(h) > 0 && bytes.Equal(h[0].text, term) {
			group = append(group, *h[0])
			h = m.advance(h)
		}

		before := len(out.postings)
		if out.postings = m.appendLive(out.postings, group); len(out.postings) == before {
			continue
		}
		out.blob = append(out.blob, term...)
		out.offsets = append(out.offsets, uint32(len(out.blob)))
		out.starts = append(out.starts, uint32(len(out.postings)))
	}
	out.blob = shrinkToFit(out.blob)
	out.postings = shrinkToFit(out.postings)
	out.offsets = shrinkToFit(out.offsets)
	out.starts = shrinkToFit(out.starts)
	out.buildSparseIndex()
	m.out.terms = out
	return true
}

// appendLive appends the posting list of one term, unless it is only in dead chunks. The postings are sorted, because
// sources are laid out in order.
func (m *merger) appendLive(to []byte, group []cursor) []byte {
	w, count := postingWriter{out: m.postings[:0], last: -1}, 0
	for i := range group {
		source, chunkAt := &m.segs[group[i].source], m.chunkAt[group[i].source]
		list := source.seg.terms.list(group[i].term)
		p := readPostings(list)

		// Without dead chunks only the first gap changes, and the rest can be copied.
		if source.dead == 0 && p.next() {
			w.add(uint32(chunkAt[0])+uint32(p.chunk), p.freq)
			w.out = append(w.out, p.data...)
			w.last += sumOfGaps(p.data)
			count += postingCount(list)
			continue
		}

		for p.next() {
			if chunk := chunkAt[p.chunk]; chunk >= 0 {
				w.add(uint32(chunk), p.freq)
				count++
			}
		}
	}

	if m.postings = w.out; count == 0 {
		return to
	}
	return append(beginPostings(to, count).out, w.out...)
}

// sumOfGaps returns by how many chunks some postings advance a reader. It has no branch that depends on them.
func sumOfGaps(data []byte) (sum int64) {
	var value, shift, isFrequency int64
	for _, b := range data {
		value |= int64(b&0x7f) << (shift & 63)
		continues := int64(int8(b) >> 7) // like the other flags, all ones or zero
		endsGap := ^continues &^ isFrequency

		sum += (value>>1 + 1) & endsGap
		isFrequency = isFrequency&continues | endsGap&-(value&1)
		value &= continues
		shift = (shift + 7) & continues
	}
	return sum
}

// advance moves the first cursor of the heap to its next term.
func (m *merger) advance(h []*cursor) []*cursor {
	c := h[0]
	d := &m.segs[c.source].seg.terms
	c.term++
	if c.term < d.len() {
		c.text = d.term(c.term)
		c.prefix = prefixKey(c.text)
	} else {
		h[0] = h[len(h)-1]
		h = h[:len(h)-1]
	}
	siftDown(h, 0)
	return h
}

// siftDown restores the heap below i.
func siftDown(h []*cursor, i int) {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].before(h[child]) {
			child++
		}
		if !h[child].before(h[i]) {
			return
		}
		h[i], h[child] = h[child], h[i]
		i = child
	}
}
