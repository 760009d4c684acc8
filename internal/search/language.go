package search

import (
	"math"
	"slices"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
)

// A query word is evidence for a language according to the share of the language's chunks that
// contain it. The evidence is zero at neutralShare. Its negative value is bounded, because a word
// that no chunk contains may still belong to the language.
const (
	neutralShare        = 0.003
	unknownWordEvidence = -1.5
	smoothingChunks     = 20   // added to the chunk count, since few chunks say little about a language
	minEvidence         = 1.0  // needed to detect a language
	minEvidenceMargin   = 1.5  // over the next best language
	sampledWords        = 32   // per query
	sampledPostings     = 1000 // per word and segment
)

// Language detects the language of a query. A query is often too short to classify by itself, so
// the result is the language whose chunks contain its words. It is "" if the evidence is unclear.
func (v *View) Language(question string) string {
	languages, words := v.presentLanguages(), evidenceWords(question)
	counter := languageCounter{view: v, languages: languages, counts: make(map[string][]float64)}

	best, first, second := "", math.Inf(-1), math.Inf(-1)
	for i, language := range languages {
		switch evidence := counter.evidence(i, words); {
		case evidence > first:
			best, first, second = language.code, evidence, first
		case evidence > second:
			second = evidence
		}
	}
	if first < minEvidence || first < second+minEvidenceMargin {
		return ""
	}
	return best
}

// presentLanguage is a language that the visible documents of a view have.
type presentLanguage struct {
	code   string
	chunks int
}

func (v *View) presentLanguages() (out []presentLanguage) {
	for _, code := range v.languages {
		l := presentLanguage{code: code}
		for i := range v.segs {
			l.chunks += v.segs[i].chunksInLanguage(code)
		}
		if code != "" && l.chunks > 0 {
			out = append(out, l)
		}
	}
	return out
}

// evidenceWord is a word of a query, with the flags of its [analysis.Token].
type evidenceWord struct {
	text        string
	dense, stem bool
}

// evidenceWords returns the distinct words of a query that count for its language.
func evidenceWords(question string) (words []evidenceWord) {
	t := analysis.Tokenizer{Emit: func(t analysis.Token) {
		isRepeated := slices.ContainsFunc(words, func(w evidenceWord) bool { return w.text == string(t.Text) })
		if t.Counted && !t.Name && len(words) < sampledWords && !isRepeated {
			words = append(words, evidenceWord{string(t.Text), t.Dense, t.Stem})
		}
	}}
	t.Run(norm.NFC.String(analysis.Truncate(question)))
	return words
}

// languageCounter estimates how many chunks of each language contain the terms of a query. Most languages turn a
// word into the same term, so it counts a term for all of them at once.
type languageCounter struct {
	view      *View
	languages []presentLanguage
	counts    map[string][]float64 // by term, and then by language

	decoded, sample sparseBitmap // buffers
}

// evidence sums the evidence of the query's words for one of the languages.
func (c *languageCounter) evidence(language int, words []evidenceWord) (sum float64) {
	stemmer := analysis.NewStemmer(c.languages[language].code)
	chunks := float64(c.languages[language].chunks + smoothingChunks)

	for _, w := range words {
		term := w.text
		if !w.dense {
			term = stemmer.Terms(term, w.stem)[0]
		}

		if c.counts[term] == nil {
			c.counts[term] = make([]float64, len(c.languages))
			for i := range c.view.segs {
				c.countIn(&c.view.segs[i], term)
			}
		}
		sum += max(unknownWordEvidence, math.Log(c.counts[term][language]/chunks/neutralShare))
	}
	return sum
}

// countIn adds the visible chunks of a segment to the counts of a term. Their languages are those of the first ones.
func (c *languageCounter) countIn(s *segView, term string) {
	at, ok := s.seg.terms.find(term)
	if !ok {
		return
	}

	counts := c.counts[term]
	if len(s.seg.languageChunks) == 1 && s.mask == nil {
		for i, language := range c.languages {
			if s.chunksInLanguage(language.code) > 0 {
				counts[i] += float64(postingCount(s.seg.terms.list(at)))
			}
		}
		return
	}

	l := s.seg.postingsAt(at)
	sampled := l.memberSet(&c.decoded).firstExcept(s.hiddenChunks(), sampledPostings, &c.sample)
	visible := sampled
	if sampled == sampledPostings {
		visible = s.countVisible(&l)
	}

	for i, language := range c.languages {
		isAbsent := l.index != nil && l.index.languages&analysis.LanguageOf(language.code) == 0
		if sampled == 0 || isAbsent || s.chunksInLanguage(language.code) == 0 {
			continue
		}
		found := sampled - c.sample.countExcept(s.seg.chunksIn(language.code))
		counts[i] += float64(found) * float64(visible) / float64(sampled)
	}
}

// chunksIn returns the chunks of the documents in a language.
func (s *Segment) chunksIn(language string) bitmap {
	if known, ok := s.browse.chunksByLanguage.Load(language); ok {
		return known.(bitmap)
	}
	chunks := newBitmap(s.Chunks())
	for i := range s.docs {
		if s.docs[i].language == language {
			chunks.setRange(s.docStart[i], s.docStart[i+1])
		}
	}
	s.browse.chunksByLanguage.Store(language, chunks)
	return chunks
}

// countLanguages counts the chunks of documents in each language, and the records.
func (s *Segment) countLanguages() {
	s.languageChunks, s.records = make(map[string]int), 0
	for i := range s.docs {
		s.languageChunks[s.docs[i].language] += int(s.docStart[i+1] - s.docStart[i])
		if s.docs[i].mediaType == kb.RecordType {
			s.records++
		}
	}
}
