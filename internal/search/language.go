package search

import (
	"math"

	"golang.org/x/text/unicode/norm"
)

// What a word of a question says for a language, by the share of the language's chunks
// that have it: as much for it as against it at usualShare. A word that the language's
// chunks lack may still be of it.
const (
	usualShare   = 0.003
	unknownWord  = -1.5
	unknownUpTo  = 20   // chunks that say little about a language
	enoughSaid   = 1.0  // for a language to be told
	aheadOfOther = 1.5  // of the next one
	sampledWords = 32   // of a question
	sampledTexts = 1000 // that have a word, in each segment
)

// Language tells the language of a question, which is often too short to tell by itself:
// the language whose chunks have its words. It is "" when that is not clear.
func (v *View) Language(question string) string {
	best, first, second := "", math.Inf(-1), math.Inf(-1)
	for _, language := range v.languages {
		total := 0
		for i := range v.segs {
			total += v.segs[i].seg.spoken[language]
		}
		if language == "" || total == 0 {
			continue
		}
		switch said := v.speaksFor(language, total, question); {
		case said > first:
			best, first, second = language, said, first
		case said > second:
			second = said
		}
	}
	if first < enoughSaid || first < second+aheadOfOther {
		return ""
	}
	return best
}

// speaksFor sums what the words of a question say for a language with so many chunks.
func (v *View) speaksFor(language string, chunks int, question string) float64 {
	sum, seen := 0.0, make(map[string]bool)
	st := newStemmer(language)
	t := tokenizer{emit: func(t token) {
		if !t.counted || t.name || len(seen) == sampledWords || seen[string(t.text)] {
			return
		}
		word := string(t.text)
		seen[word] = true
		if !t.dense {
			word = st.terms(word, t.stem)[0]
		}
		having := 0.0
		for i := range v.segs {
			having += v.segs[i].seg.having(word, language)
		}
		if having == 0 {
			sum += unknownWord
			return
		}
		sum += max(unknownWord, math.Log(having/float64(chunks+unknownUpTo)/usualShare))
	}}
	t.run(norm.NFC.String(cutText(question, MaxQueryBytes)))
	return sum
}

// having returns how many chunks of documents in a language have a term, judged by the
// first of them that have it.
func (s *Segment) having(term, language string) float64 {
	spoken := s.spoken[language]
	if spoken == 0 {
		return 0
	}
	at := s.terms.search(term)
	if at == s.terms.len() || string(s.terms.term(at)) != term {
		return 0
	}
	list := s.terms.list(at)
	switch n := postingCount(list); {
	case spoken == s.Chunks():
		return float64(n)
	case n < sampledTexts/4: // most words: to remember them all would cost more
		return s.sample(list, language)
	}
	known, ok := s.terms.learnt.spoken.Load(spokenTerm{at, language})
	if !ok {
		known = s.sample(list, language)
		s.terms.learnt.spoken.Store(spokenTerm{at, language}, known)
	}
	return known.(float64)
}

// spokenTerm is the place of a term, and a language.
type spokenTerm struct {
	at       int
	language string
}

func (s *Segment) sample(list []byte, language string) float64 {
	read, found, spoken := 0, 0, s.chunksIn(language)
	for p := readPostings(list); read < sampledTexts && p.next(); read++ {
		if spoken.has(uint32(p.chunk)) {
			found++
		}
	}
	return float64(found) * float64(postingCount(list)) / float64(read)
}

// chunksIn returns the chunks of the documents in a language.
func (s *Segment) chunksIn(language string) bitmap {
	if known, ok := s.terms.learnt.chunks.Load(language); ok {
		return known.(bitmap)
	}
	chunks := newBitmap(s.Chunks())
	for i := range s.docs {
		if s.docs[i].language == language {
			chunks.setRange(s.docStart[i], s.docStart[i+1])
		}
	}
	s.terms.learnt.chunks.Store(language, chunks)
	return chunks
}

// countLanguages counts the chunks of documents in each language.
func (s *Segment) countLanguages() {
	s.spoken = make(map[string]int)
	for i := range s.docs {
		s.spoken[s.docs[i].language] += int(s.docStart[i+1] - s.docStart[i])
	}
}
