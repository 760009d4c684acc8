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
			for p := readPostings(s.terms.list(at)); p.next(); {
				c.tables.set(uint32(p.chunk))
			}
		}
	})
	return c.tables
}

// matchRows returns how a chunk matches the query, and false if it has no table.
func (r *searchRun) matchRows(chunk uint32) (rowMatch, bool) {
	seg := r.view.segmentAt(chunk)
	local := chunk - r.view.segs[seg].base
	if !r.view.segs[seg].seg.tableChunks().has(local) {
		return rowMatch{}, false
	}
	m, known := r.rows.matches[chunk]
	if known {
		return m, true
	}
	var weights [maxBanks * rowsPerBank]float32
	var words [maxBanks * rowsPerBank]uint8
	m.chunk = chunk
	best, lists := 0, r.rowLists(seg)
	for i := range r.terms {
		var banks [maxBanks]uint32
		for ; len(lists) > 0 && lists[0].word == i; lists = lists[1:] {
			banks[lists[0].bank] |= frequencyIn(lists[0].list, lists[0].skips, local)
		}
		t, inCells := &r.terms[i], banks != [maxBanks]uint32{}
		if !inCells && !r.contains(t, seg, local) {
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
	r.rows.matches[chunk] = m
	return m, true
}

// rowLists returns the row terms of the query words in a segment.
func (r *searchRun) rowLists(seg int) []rowList {
	if r.rows.lists == nil {
		r.rows = rowMatcher{lists: make(map[int][]rowList), matches: make(map[uint32]rowMatch)}
	}
	lists, known := r.rows.lists[seg]
	d := &r.view.segs[seg].seg.terms
	for i := 0; i < len(r.terms) && !known; i++ {
		for _, term := range append(analysis.TermsOfForms(r.terms[i].Forms), r.result.Expansions[r.terms[i].Word]...) {
			for at, bank := range d.withPrefix(rowPrefix(term)) {
				if len(bank) == 1 && bank[0] < maxBanks {
					lists = append(lists, rowList{i, int(bank[0]), d.list(at), d.skipsOf(at)})
				}
			}
		}
	}
	r.rows.lists[seg] = lists
	return lists
}

// hasInText reports whether the text, headings or title of a chunk of the view match a word.
func (v *View) hasInText(t *wordTerm, chunk uint32) bool {
	seg := v.segmentAt(chunk)
	for i := range t.lists {
		if l := &t.lists[i]; l.seg == seg && l.frequency(&v.segs[seg].seg.terms, chunk-v.segs[seg].base) > 0 {
			return true
		}
	}
	return false
}

// contains reports whether a chunk of a segment, or the name of its document, matches a word.
func (r *searchRun) contains(t *wordTerm, seg int, chunk uint32) bool {
	s := r.view.segs[seg].seg
	return r.view.hasInText(t, r.view.segs[seg].base+chunk) || slices.ContainsFunc(t.named, func(n namedDoc) bool {
		return n.seg == seg && s.docStart[n.doc] <= chunk && chunk < s.docStart[n.doc+1]
	})
}

// addRowMatches adds chunks with a matching row to the keyword candidates. Chunks that repeat the
// words in several rows score higher, and may have displaced them.
func (r *searchRun) addRowMatches(ctx context.Context, words []scoredChunk) ([]scoredChunk, error) {
	if len(r.terms) < 2 {
		return words, nil
	}
	scattered := 0
	for _, w := range words {
		if m, ok := r.matchRows(w.chunk); ok && m.inRow < m.total*(1-weightTolerance) {
			scattered++
		}
	}
	depth := r.query.Candidates
	if 2*scattered > len(words) {
		depth = deepRowSearch
	}
	if scattered == 0 || len(words) >= depth || r.query.Mode != ModeKeyword && len(words) < r.query.Candidates {
		return words, nil
	}
	more, err := r.words.best(ctx, r.allowed, depth)
	var matches []rowMatch
	for _, w := range more {
		if m, ok := r.matchRows(w.chunk); ok && m.isComplete() {
			matches = append(matches, m)
		}
	}
	for _, m := range r.bestRows(matches) {
		words = r.withCandidate(words, m.chunk)
	}
	return words, err
}

// bestRows returns the matches with the heaviest rows.
func (r *searchRun) bestRows(matches []rowMatch) []rowMatch {
	slices.SortFunc(matches, func(a, b rowMatch) int {
		if order := cmp.Compare(b.inRow, a.inRow); order != 0 {
			return order
		}
		return r.view.compareChunks(a.chunk, b.chunk)
	})
	return matches[:min(maxRowWinners, len(matches))]
}

// withCandidate adds a chunk to the keyword candidates, unless it is one.
func (r *searchRun) withCandidate(words []scoredChunk, chunk uint32) []scoredChunk {
	if slices.ContainsFunc(words, func(w scoredChunk) bool { return w.chunk == chunk }) {
		return words
	}
	return append(words, scoredChunk{chunk: chunk, score: r.words.score(chunk)})
}

// promoteRows moves the chunks with a matching row above the table chunks that they beat.
func (r *searchRun) promoteRows() {
	var complete []rowMatch
	for _, m := range r.rows.matches {
		if m.isComplete() {
			complete = append(complete, m)
		}
	}
	indexed := 0.0
	for i := range r.terms {
		if r.terms[i].df > 0 {
			indexed += r.terms[i].idf
		}
	}
	for _, m := range slices.Backward(r.bestRows(complete)) { // the best one last, so that it ends up first
		at := slices.IndexFunc(r.found, func(c candidate) bool { return c.chunk == m.chunk })
		if at < 0 {
			continue
		}
		rival := 0.0
		for i := range r.found {
			c := &r.found[i]
			if c.score < r.found[at].score || c.score <= rival {
				continue
			}
			o, ok := r.matchRows(c.chunk)
			if ok && o.total <= m.total*(1+weightTolerance) && o.inRow < m.inRow*(1-weightTolerance) &&
				(m.inRow >= minQueryShare*indexed || r.view.firstOfDocument(c.chunk) == r.view.firstOfDocument(m.chunk)) {
				rival = c.score
			}
		}
		r.found[at].overtake(rival)
	}
}
