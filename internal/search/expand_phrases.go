package search

import (
	"cmp"
	"context"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/topk"
)

// The index has no positions, so an alternative of several words is verified in the texts of the chunks
// that have all of them. If there are too many, those that were read stand for the others.
const (
	maxVerifiedTexts   = 128 // per phrase
	maxVerifiedPhrases = 8   // per search
	minVerifiedShare   = 0.1 // of the texts that were read, for the others to match at all
)

// verifiedPhrase has the allowed chunks with all words of a phrase, by segment.
type verifiedPhrase struct {
	matches, unread [][]occurrence
	share           float32 // of the texts that were read and have the phrase
}

// verifyPhrases replaces the alternatives that have a phrase with alternatives that have chunks. Without
// texts, the words of a phrase may be anywhere in a chunk.
func (e *expander) verifyPhrases(ctx context.Context, alternatives []alternative) ([]alternative, error) {
	for i, a := range alternatives { // not over those that it appends
		if a.phrase == "" || e.query.Texts == nil {
			continue
		}
		p, known := e.verified[a.phrase]
		if !known && len(e.verified) < maxVerifiedPhrases {
			var err error
			if p, err = e.verifyPhrase(ctx, a); err != nil {
				return nil, err
			}
		}
		if alternatives[i].chunks = p.matches; p.unread != nil && p.share >= minVerifiedShare {
			alternatives = append(alternatives, alternative{share: a.share * p.share, chunks: p.unread})
		}
	}
	return alternatives, nil
}

// verifyPhrase reads the chunks in which the words of a phrase are most frequent.
func (e *expander) verifyPhrase(ctx context.Context, a alternative) (p verifiedPhrase, err error) {
	found := e.chunksWithAll(a.words)
	if p.matches = make([][]occurrence, len(e.view.segs)); len(found) == 0 {
		return p, nil
	}

	top := topk.New(maxVerifiedTexts, func(x, y occurrence) int {
		if x.freq != y.freq {
			return cmp.Compare(y.freq, x.freq)
		}
		return e.view.compareChunks(x.chunk, y.chunk)
	})
	for _, o := range found {
		top.Add(o)
	}
	read, hits := top.Sorted(), []Hit(nil)
	for _, o := range read {
		hits = append(hits, e.view.referenceTo(o.chunk))
	}
	texts, err := e.query.Texts(ctx, hits)
	if err != nil || texts == nil {
		return verifiedPhrase{}, err
	}

	term, matches := analysis.Words(a.phrase), make(map[uint32]bool, len(read))
	for i, o := range read {
		s := e.view.segmentOf(o.chunk)
		title := s.seg.docs[s.seg.docOf(o.chunk-s.base)].title
		if matches[o.chunk] = e.containsTerm(texts[i], term) || e.containsTerm(title, term); matches[o.chunk] {
			p.share += 1 / float32(len(read))
		}
	}

	if len(found) > len(read) {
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
	put(&e.verified, a.phrase, p)
	return p, nil
}

// chunksWithAll returns the allowed chunks that contain all words, numbered within the view and in order.
func (e *expander) chunksWithAll(words []forms) (found []occurrence) {
	for i := range e.view.segs {
		s := &e.view.segs[i]
		for _, o := range s.seg.match(words, s.hiddenChunks()) {
			if e.isAllowed(i, o.chunk) {
				found = append(found, occurrence{chunk: s.base + o.chunk, freq: o.freq})
			}
		}
	}
	return found
}

func (e *expander) containsTerm(text string, term []analysis.Word) bool {
	for _, words := range analysis.Readings(analysis.Excerpts(text, term)) {
		for i := range words {
			if e.startsWith(words[i:], term) {
				return true
			}
		}
	}
	return false
}
