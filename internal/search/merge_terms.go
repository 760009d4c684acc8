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
		blob = max(blob, len(d.blob))
		largest = max(largest, len(d.postings))
		postings += len(d.postings)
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
	var hits []occurrence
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

		if m.hasNoDead(group) {
			out.postings = m.concatenate(out.postings, group)
		} else if hits = m.collect(group, hits[:0]); len(hits) > 0 {
			out.postings = appendPostings(out.postings, hits)
		} else {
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

func (m *merger) hasNoDead(group []cursor) bool {
	for i := range group {
		if m.segs[group[i].source].dead > 0 {
			return false
		}
	}
	return true
}

// concatenate appends the postings of one term, whose sources have no dead chunk. Only the first gap of each list
// changes, so the rest is copied.
func (m *merger) concatenate(to []byte, group []cursor) []byte {
	count := 0
	for i := range group {
		count += postingCount(m.segs[group[i].source].seg.terms.list(group[i].term))
	}

	w := beginPostings(to, count)
	for i := range group {
		c := &group[i]
		p := readPostings(m.segs[c.source].seg.terms.list(c.term))
		p.next()
		w.add(uint32(m.chunkAt[c.source][0])+uint32(p.chunk), p.freq)
		w.out = append(w.out, p.data...)

		if i < len(group)-1 {
			w.last += sumOfGaps(p.data)
		}
	}
	return w.out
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

// collect gathers the live postings of one term. They are sorted, because sources are laid out in order.
func (m *merger) collect(group []cursor, hits []occurrence) []occurrence {
	for _, c := range group {
		at := m.chunkAt[c.source]
		r := readPostings(m.segs[c.source].seg.terms.list(c.term))
		for r.next() {
			if to := at[r.chunk]; to >= 0 {
				hits = append(hits, occurrence{chunk: uint32(to), freq: r.freq})
			}
		}
	}
	return hits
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
