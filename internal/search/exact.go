package search

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/search/analysis"
)

// A query of one word asks for that word. If only one document has it, that document comes first,
// even if others are closer in meaning or repeat a word with the same stem.

// soleMatch collects the documents that contain a word, as far as needed to tell whether there is only one.
type soleMatch struct {
	documents int    // 0, 1, or 2 for several
	document  uint32 // the first chunk of the first one
	chunk     uint32 // a chunk of it with the word
}

func (m *soleMatch) add(v *View, chunk uint32) {
	if document := v.firstOfDocument(chunk); m.documents == 0 {
		*m = soleMatch{1, document, chunk}
	} else if document != m.document {
		m.documents = 2
	}
}

// singleWord returns the query's only word. A compound or code counts as one.
func (r *searchRun) singleWord() *wordTerm {
	text := strings.TrimSpace(r.query.Text)
	if len(r.terms) == 0 || r.terms[0].Part || r.terms[0].Derived != 0 || r.terms[0].Prefix ||
		strings.ContainsFunc(text, unicode.IsSpace) {
		return nil
	}
	if slices.ContainsFunc(r.terms[1:], func(t wordTerm) bool { return !t.Part && !t.Whole && t.Derived == 0 }) {
		return nil
	}
	return &r.terms[0]
}

// addSoleMatch adds a chunk of the only visible document with the query's only word to the keyword candidates.
func (r *searchRun) addSoleMatch(words []scoredChunk) []scoredChunk {
	if c := r.query.Corpus; c != nil && c.ExactDocuments > 1 {
		return words
	}
	r.findSoleMatch()
	if r.sole.documents != 1 {
		return words
	}
	return r.withCandidate(words, r.sole.chunk)
}

// findSoleMatch sets r.sole.
func (r *searchRun) findSoleMatch() {
	t := r.singleWord()
	if t == nil {
		return
	}
	term := t.Word
	if t.Stem && !t.Whole && len(term) >= analysis.MinSpellingBytes {
		term = string(analysis.MarkSpelling) + term
	}
	for i := range r.view.segs {
		s := &r.view.segs[i]
		if at, ok := s.seg.terms.find(term); ok {
			for p := readPostings(s.seg.terms.list(at)); r.sole.documents < 2 && p.next(); {
				if r.isAllowed(i, uint32(p.chunk)) {
					r.sole.add(r.view, s.base+uint32(p.chunk))
				}
			}
		}
	}
	for i := 0; i < len(t.named) && r.sole.documents < 2; i++ {
		s := &r.view.segs[t.named[i].seg]
		name := analysis.NewPhraseText(s.seg.descs[t.named[i].doc].Load().name)
		if chunk, ok := r.firstAllowedOf(t.named[i]); ok &&
			len(name.Find(analysis.FoldSigma(analysis.StripAccents(t.Word)))) > 0 {
			r.sole.add(r.view, s.base+chunk)
		}
	}
}

// promoteSoleMatch moves the best chunk of the only document with the query's word to the top.
func (r *searchRun) promoteSoleMatch() {
	if r.sole.documents != 1 {
		return
	}
	var best *candidate
	rival := 0.0
	for i := range r.found {
		c := &r.found[i]
		if c.bm25 == 0 || r.view.firstOfDocument(c.chunk) != r.sole.document {
			rival = max(rival, c.score)
		} else if best == nil || r.compare(c, best) < 0 {
			best = c
		}
	}
	if best != nil {
		best.overtake(rival)
		best.sole = true
	}
}

// promoteExactMatches applies the rules that override fused scores, unless keywords have no weight.
func (r *searchRun) promoteExactMatches() {
	if r.result.Plan.Mode != ModeKeyword &&
		(r.result.Plan.Mode == ModeVector || r.query.KeywordWeight != nil && *r.query.KeywordWeight == 0) {
		return
	}
	r.promoteRows()
	r.promotePhraseMatches()
	r.promoteSoleMatch()
	r.promoteTitleMatches()
}

// candidatesAmong returns the candidates that are among some chunks, and the best score of the others.
func (r *searchRun) candidatesAmong(chunks []uint32) (matches []*candidate, rival float64) {
	for i := range r.found {
		if c := &r.found[i]; slices.Contains(chunks, c.chunk) {
			matches = append(matches, c)
		} else {
			rival = max(rival, c.score)
		}
	}

	return matches, rival
}

func (c *candidate) overtake(rival float64) {
	if c.score <= rival {
		c.score, c.promoted = Overtake(c.score, rival), true
	}
}

// Overtake raises a score just above rival, unless it is higher. Scores that overtake the same rival
// keep their order.
func Overtake(score, rival float64) float64 {
	const margin = 0.01
	if score > rival {
		return score
	}
	return rival + (1-rival)*margin*score
}
