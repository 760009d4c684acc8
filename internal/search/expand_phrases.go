package search

import (
	"cmp"
	"context"
	"strings"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/topk"
)

// The index has no positions, so an alternative of several words is verified in the texts of the chunks
// that have all of them. If there are too many, those that were read stand for the others.
const (
	maxVerifiedTexts   = 128 // per phrase
	maxVerifiedPhrases = 8   // per search
	minVerifiedShare   = 0.1 // of the texts that were read, for the others to match at all

	// A search that counts its matches reads more, and first compares the titles, which are in memory.
	maxCountedTexts  = 1000 // per search
	maxCountedTitles = 5000 // per phrase
)

// verifiedPhrase has the allowed chunks with all words of a phrase, by segment.
type verifiedPhrase struct {
	matches, unread [][]occurrence
	share           float32 // of the texts that were read and have the phrase
}

// verifyPhrases replaces the alternatives of a word that have a phrase with alternatives that have chunks. Without
// texts, the words of a phrase may be anywhere in a chunk. t may be nil.
func (e *expander) verifyPhrases(ctx context.Context, t *wordTerm, alternatives []alternative) ([]alternative, error) {
	for i, a := range alternatives { // not over those that it appends
		if a.phrase == "" || e.query.Texts == nil {
			continue
		}

		// "e-mail" has both the word and its halves, and need not be read. Synonyms are shared by several words.
		var matched []wordList
		key := phraseKey{phrase: a.phrase, isUnfinished: a.prefixes != nil}
		if t != nil && t.Word == strings.ReplaceAll(a.phrase, " ", "") {
			matched, key.lacksWord = t.lists, true
		}

		p, known := e.verified[key]
		if !known {
			var err error
			if p, err = e.verifyPhrase(ctx, key, e.chunksWithAll(&a, matched)); err != nil {
				return nil, err
			}
		}
		if alternatives[i].chunks = p.matches; p.unread != nil && p.share >= minVerifiedShare {
			alternatives = append(alternatives, alternative{share: a.share * p.share, chunks: p.unread})
		}
	}
	return alternatives, nil
}

// phraseKey identifies a [verifiedPhrase].
type phraseKey struct {
	phrase       string
	isUnfinished bool // its last word may go on
	lacksWord    bool // only the chunks without the phrase as one word were verified
}

// verifyPhrase looks for a phrase in the chunks that have its words. It returns the zero value if it cannot.
func (e *expander) verifyPhrase(ctx context.Context, key phraseKey, found []occurrence) (p verifiedPhrase, err error) {
	if p.matches = make([][]occurrence, len(e.view.segs)); len(found) == 0 {
		return p, nil
	}
	if len(e.verified) == maxVerifiedPhrases {
		e.unverified = true
		return verifiedPhrase{}, nil
	}

	term, matches := analysis.Words(key.phrase), make(map[uint32]bool)
	isInTitle := func(chunk uint32) bool {
		s := e.view.segmentOf(chunk)
		return e.containsTerm(s.seg.docs[s.seg.docOf(chunk-s.base)].title, term, key.isUnfinished)
	}
	for i := 0; e.query.exhaustive && i < min(len(found), maxCountedTitles); i++ {
		if isInTitle(found[i].chunk) {
			matches[found[i].chunk] = true
		}
	}

	read := e.chunksToRead(found, matches)
	texts, err := e.readTexts(ctx, read)
	if err != nil || len(texts) < len(read) {
		e.unverified = true
		return verifiedPhrase{}, err
	}
	for i, o := range read {
		if matches[o.chunk] = e.containsTerm(texts[i], term, key.isUnfinished) || isInTitle(o.chunk); matches[o.chunk] {
			p.share += 1 / float32(len(read))
		}
	}

	if len(found) > len(matches) {
		e.unverified = true
		p.unread = make([][]occurrence, len(e.view.segs))
	}
	for _, o := range found {
		seg := e.view.segmentAt(o.chunk)
		local := occurrence{chunk: o.chunk - e.view.segs[seg].base, freq: o.freq}
		if match, wasRead := matches[o.chunk]; match {
			p.matches[seg] = append(p.matches[seg], local)
		} else if !wasRead {
			p.unread[seg] = append(p.unread[seg], local)
		}
	}
	put(&e.verified, key, p)
	return p, nil
}

// chunksToRead picks the chunks in which the words of a phrase are most frequent, apart from the known matches.
func (e *expander) chunksToRead(found []occurrence, matches map[uint32]bool) []occurrence {
	// Reading more than a sample pays only if it makes the count exact.
	limit := maxVerifiedTexts
	if open := len(found) - len(matches); e.query.exhaustive && e.textsRead+open <= maxCountedTexts {
		limit = max(open, 1)
	}

	top := topk.New(limit, func(x, y occurrence) int {
		if x.freq != y.freq {
			return cmp.Compare(y.freq, x.freq)
		}
		return e.view.compareChunks(x.chunk, y.chunk)
	})
	for _, o := range found {
		if !matches[o.chunk] {
			top.Add(o)
		}
	}
	return top.Sorted()
}

func (e *expander) readTexts(ctx context.Context, chunks []occurrence) ([]string, error) {
	hits := make([]Hit, len(chunks))
	for i, o := range chunks {
		hits[i] = e.view.referenceTo(o.chunk)
	}
	e.textsRead += len(hits)
	return e.query.Texts(ctx, hits)
}

// chunksWithAll returns the allowed chunks that have all words of an alternative and are in none of some lists. They
// are numbered within the view, and in order.
func (e *expander) chunksWithAll(a *alternative, except []wordList) (found []occurrence) {
	for seg := range e.view.segs {
		s := &e.view.segs[seg]
		matches := a.matchIn(s.seg, s.hiddenChunks())
		for i := range except {
			if except[i].seg == seg {
				matches = except[i].removeFrom(matches)
			}
		}

		for _, o := range matches {
			if e.isAllowed(seg, o.chunk) {
				found = append(found, occurrence{chunk: s.base + o.chunk, freq: o.freq})
			}
		}
	}
	return found
}

// containsTerm reports whether a text has the words of a term in a row.
func (e *expander) containsTerm(text string, term []analysis.Word, isUnfinished bool) bool {
	last := len(term) - 1
	for _, words := range analysis.Readings(analysis.Excerpts(text, term)) {
		for i := 0; i+last < len(words); i++ {
			required := term
			if isUnfinished && strings.HasPrefix(words[i+last].Text, term[last].Text) {
				required = term[:last]
			}
			if e.startsWith(words[i:], required) {
				return true
			}
		}
	}
	return false
}
