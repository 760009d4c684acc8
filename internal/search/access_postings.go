package search

import (
	"math/bits"
)

const (
	// narrowShare: a mask that shows at most one chunk in this many keeps a set of its visible terms.
	narrowShare = 16
	// walksBeforeTerms delays finding the visible terms, which scans the posting lists, until a reader has searched often.
	walksBeforeTerms = 100
)

// countVisible returns the number of chunks in a list. In a restricted view it covers only the visible ones.
func (s *segView) countVisible(l *wordList) (count int) {
	switch {
	case s.mask == nil || s.dead == 0:
		return postingCount(l.list)
	case l.index != nil:
		return l.index.members.countExcept(s.deadChunks)
	case l.members != nil:
		for i, word := range l.members {
			count += bits.OnesCount64(word &^ s.deadChunks[i])
		}
		return count
	}

	p := readPostings(l.list)
	for p.next() {
		if !s.deadChunks.has(uint32(p.chunk)) {
			count++
		}
	}
	return count
}

// hiddenChunks returns the chunks that count in no statistic. It is nil if the segment has no mask.
func (s *segView) hiddenChunks() bitmap {
	if s.mask == nil {
		return nil
	}
	return s.deadChunks
}

// visibleTerms returns the terms that occur in visible chunks, or nil if they are not known. For a reader
// who sees few documents most words look like typos, and their corrections are among few of the terms.
func (s *segView) visibleTerms() bitmap {
	m, d := s.mask, &s.seg.terms
	if m == nil || m.chunks*narrowShare > s.seg.Chunks() || s.seg.files != nil {
		return nil
	}
	m.mu.Lock()
	m.walks++
	terms, build := m.terms, m.walks == walksBeforeTerms
	m.mu.Unlock()
	if !build {
		return terms
	}
	terms = newBitmap(d.len())
	for i := range d.len() {
		p := readPostings(d.list(i))
		for p.next() {
			if !m.deadChunks.has(uint32(p.chunk)) {
				terms.set(uint32(i))
				break
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.terms = terms
	return terms
}

// chunksInLanguage counts the chunks of the documents in a language.
func (s *segView) chunksInLanguage(language string) int {
	if s.mask != nil {
		return s.mask.languageChunks[language]
	}
	return s.seg.languageChunks[language]
}
