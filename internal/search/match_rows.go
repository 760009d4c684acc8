package search

import (
	"cmp"
	"context"
	"math/bits"
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// BM25 and embeddings see a part of a table as a bag of words, so they cannot tell the row "Kai
// Cedar" from a "Kai" and a "Cedar" in different rows. A chunk that has the query's words in one
// row is therefore moved above the table chunks that have no more of them, but scattered.

const (
	deepRowSearch   = 1000 // keyword matches that are examined if tables dominate the candidates
	maxRowWinners   = 10   // chunks that are moved up
	minRowShare     = 0.7  // of a chunk's matching words, by weight, that must be in the row
	minQueryShare   = 0.5  // of the query's indexed words that a row needs to overtake other documents
	weightTolerance = 1e-6
)

// rowMatch describes how a table chunk matches the query. Weights are sums of IDFs.
type rowMatch struct {
	chunk uint32
	total float64 // of the query words in the chunk
	inRow float64 // of those in its best row, or in its header and headings
	words int     // in the cells of that row
}

func (m *rowMatch) isComplete() bool { return m.words > 1 && m.inRow >= minRowShare*m.total }

// rowList is a row term of a query word.
type rowList struct {
	word, bank int
	list       []byte
	skips      []skip
}

// rowMatcher matches table chunks against the query.
type rowMatcher struct {
	lists   map[int][]rowList // by segment, ordered by word
	matches map[uint32]rowMatch
}

// tableChunks returns the chunks of a segment that contain a table.
func (s *Segment) tableChunks() bitmap {
	c := s.terms.cache
	c.tablesOnce.Do(func() {
		if at, ok := s.terms.find(string(analysis.MarkRow)); ok {
			c.tables = newBitmap(s.Chunks())
			p := readPostings(s.terms.list(at))
			for p.next() {
				c.tables.set(uint32(p.chunk))
			}
		}
	})
	return c.tables
}

// matchRows returns how a chunk matches the query, and false if it has no table.
func (x *exactMatcher) matchRows(chunk uint32) (rowMatch, bool) {
	seg := x.view.segmentAt(chunk)
	local := chunk - x.view.segs[seg].base
	if !x.view.segs[seg].seg.tableChunks().has(local) {
		return rowMatch{}, false
	}
	m, known := x.rows.matches[chunk]
	if known {
		return m, true
	}
	var weights [maxBanks * rowsPerBank]float32
	var words [maxBanks * rowsPerBank]uint8
	m.chunk = chunk
	best, lists := 0, x.rowLists(seg)
	for i := range x.keywords.terms {
		var banks [maxBanks]uint32
		for ; len(lists) > 0 && lists[0].word == i; lists = lists[1:] {
			banks[lists[0].bank] |= frequencyIn(lists[0].list, lists[0].skips, local)
		}
		x.addRowsOfCompounds(&banks, &x.keywords.terms[i], chunk)
		t, inCells := &x.keywords.terms[i], banks != [maxBanks]uint32{}
		if !inCells && !x.view.contains(t, seg, local) {
			continue
		}
		m.total += t.idf
		if !inCells {
			m.inRow += t.idf
		}
		for bank, rows := range banks {
			for rows &= 1<<rowsPerBank - 1; rows != 0; rows &= rows - 1 {
				row := bank*rowsPerBank + bits.TrailingZeros32(rows)
				weights[row] += float32(t.idf)
				if !t.Whole {
					words[row]++
				}
				if weights[row] > weights[best] {
					best = row
				}
			}
		}
	}
	m.inRow, m.words = m.inRow+float64(weights[best]), int(words[best])
	x.rows.matches[chunk] = m
	return m, true
}

// addRowsOfCompounds adds the rows of a chunk that have a compound with a word.
func (x *exactMatcher) addRowsOfCompounds(banks *[maxBanks]uint32, t *wordTerm, chunk uint32) {
	expanded := x.keywords.expansion
	if expanded.compounds[t.Word] == nil || !x.view.hasInText(t, chunk) {
		return
	}

	s := x.view.segmentOf(chunk)
	d := &s.seg.terms
	for _, term := range expanded.compoundsIn(x.view, docRef(x.view.documentOf(chunk)), t.Word) {
		for at, bank := range d.withPrefix(rowPrefix(term)) {
			if len(bank) == 1 && bank[0] < maxBanks {
				banks[bank[0]] |= frequencyIn(d.list(at), d.skipsOf(at), chunk-s.base)
			}
		}
	}
}

// rowLists returns the row terms of the query words in a segment.
func (x *exactMatcher) rowLists(seg int) []rowList {
	if x.rows.lists == nil {
		x.rows = rowMatcher{lists: make(map[int][]rowList), matches: make(map[uint32]rowMatch)}
	}
	lists, known := x.rows.lists[seg]
	d := &x.view.segs[seg].seg.terms
	for i := 0; i < len(x.keywords.terms) && !known; i++ {
		t := &x.keywords.terms[i]
		for _, term := range append(analysis.TermsOfForms(t.Forms), x.keywords.expansion.indexTerms[t.Word]...) {
			for at, bank := range d.withPrefix(rowPrefix(term)) {
				if len(bank) == 1 && bank[0] < maxBanks {
					lists = append(lists, rowList{i, int(bank[0]), d.list(at), d.skipsOf(at)})
				}
			}
		}
	}
	x.rows.lists[seg] = lists
	return lists
}

// hasInText reports whether the text, headings or title of a chunk of the view match a word.
func (v *View) hasInText(t *wordTerm, chunk uint32) bool {
	seg := v.segmentAt(chunk)
	for i := range t.lists {
		if l := &t.lists[i]; l.seg == seg && l.frequency(chunk-v.segs[seg].base) > 0 {
			return true
		}
	}
	return false
}

// contains reports whether a chunk of a segment, or the name of its document, matches a word.
func (v *View) contains(t *wordTerm, seg int, chunk uint32) bool {
	s := v.segs[seg].seg
	return v.hasInText(t, v.segs[seg].base+chunk) || slices.ContainsFunc(t.named, func(n namedDoc) bool {
		return n.seg == seg && s.docStart[n.doc] <= chunk && chunk < s.docStart[n.doc+1]
	})
}

// addRowMatches adds chunks with a matching row to the keyword candidates. Chunks that repeat the
// words in several rows score higher, and may have displaced them.
func (x *exactMatcher) addRowMatches(ctx context.Context, words []scoredChunk) ([]scoredChunk, error) {
	if len(x.keywords.terms) < 2 {
		return words, nil
	}
	scattered := 0
	for _, w := range words {
		if m, ok := x.matchRows(w.chunk); ok && m.inRow < m.total*(1-weightTolerance) {
			scattered++
		}
	}
	depth := x.query.Candidates
	if 2*scattered > len(words) {
		depth = deepRowSearch
	}
	if scattered == 0 || len(words) >= depth || x.query.Mode != ModeKeyword && len(words) < x.query.Candidates {
		return words, nil
	}
	more, err := x.keywords.words.best(ctx, x.allowed, depth)
	var matches []rowMatch
	for _, w := range more {
		if m, ok := x.matchRows(w.chunk); ok && m.isComplete() {
			matches = append(matches, m)
		}
	}
	for _, m := range x.bestRows(matches) {
		words = x.keywords.withCandidate(words, m.chunk)
	}
	return words, err
}

// bestRows returns the matches with the heaviest rows.
func (x *exactMatcher) bestRows(matches []rowMatch) []rowMatch {
	slices.SortFunc(matches, func(a, b rowMatch) int {
		if order := cmp.Compare(b.inRow, a.inRow); order != 0 {
			return order
		}
		return x.view.compareChunks(a.chunk, b.chunk)
	})
	return matches[:min(maxRowWinners, len(matches))]
}
