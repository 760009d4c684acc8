package search

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
)

// TextReader reads the text of chunks, including their headings, for phrase matching. The results are
// in the order of chunks, and a chunk that no longer exists has empty text. A nil result means
// that texts are unavailable, and phrases are then not matched.
type TextReader func(ctx context.Context, chunks []Hit) ([]string, error)

// maxPhraseTexts limits the texts read for the phrases of one search. Candidates contain all words
// of a phrase, and those with the best keyword scores are read.
const maxPhraseTexts = 2000

// phrase is a part of a query in quotation marks.
type phrase struct {
	text  string // normalised as [analysis.PhraseText]
	words []wordTerm
}

// A query with this many words outside its quotation marks is a question. What it quotes may be a title, an
// example or the format of the answer, which the answering passage need not contain.
const minQuestionWords = 6

// applyPhrases applies the quoted phrases of the query. In a question, the chunks with the most phrases are
// favoured, and in a short one they also come first. Any other query is restricted to them, unless no chunk has a
// phrase and the query has other words.
func (k *keywordSearch) applyPhrases(ctx context.Context) error {
	if k.query.Texts == nil || k.query.Mode == ModeVector {
		return nil
	}
	text := analysis.Truncate(k.query.Text)
	quoted, rest := analysis.CutQuotes(text)
	if len(quoted) == 0 {
		return nil
	}

	matches, known, err := k.matchPhrases(ctx, quoted)
	if err != nil || !known {
		return err
	}

	if analysis.CountWords(rest) >= minQuestionWords {
		k.scorePhrases(matches, 1) // as much as one occurrence of a word
		return nil
	}

	if analysis.HasWords(rest) && analysis.IsQuestion(text) {
		k.scorePhrases(matches, bm25K1+1)
		k.phrased = matches
		return nil
	}

	k.plan.NoPhrase = len(matches) == 0
	if len(matches) > 0 || !analysis.HasWords(rest) {
		k.scorePhrases(matches, bm25K1+1) // the most that a word can score
		k.scope = k.narrowTo(matches)
	}
	return nil
}

// matchPhrases returns the allowed chunks that contain the most of the phrases. known is false if their texts
// are unavailable.
func (k *keywordSearch) matchPhrases(ctx context.Context, quoted []string) (matches []uint32, known bool, err error) {
	var list []phrase
	for _, q := range quoted {
		list = append(list, phrase{
			text:  analysis.NewPhraseText(q).Text,
			words: k.lookUp(phraseWords(q, k.view.languagesFor(k.query.Language))),
		})
	}

	// The candidates are chosen by their complete keyword scores.
	if err := k.words.readAll(ctx); err != nil {
		return nil, false, err
	}
	candidates := k.findPhraseCandidates(list)

	texts, err := k.query.Texts(ctx, candidates.hits)
	if err != nil || texts == nil && len(candidates.hits) > 0 {
		return nil, false, err
	}
	return candidates.bestMatches(k.view, list, texts), true, nil
}

// phraseWords returns the words that a text must contain to match a phrase. A compound counts as
// one word, because the text may have its parts joined.
func phraseWords(quoted string, languages []string) []analysis.QueryTerm {
	var out []analysis.QueryTerm
	for _, w := range analysis.AnalyzeAll(quoted, languages) {
		if strings.Contains(quoted, ": ") { // it may be a line of a record, with the name of its field
			w.Forms = append(w.Forms, formsOf(fieldNameTerm(w.Word))...)
		}
		if n := len(out); w.Part && n > 0 && out[n-1].Whole {
			for _, f := range w.Forms {
				out[n-1].Forms = analysis.AddForm(out[n-1].Forms, f)
			}
			continue
		}
		out = append(out, w)
	}
	return out
}

// phraseCandidates are the chunks whose texts are read for phrase matching.
type phraseCandidates struct {
	chunks []uint32 // numbered within the view
	hits   []Hit
}

// findPhraseCandidates returns the allowed chunks that contain all words of some phrase.
func (k *keywordSearch) findPhraseCandidates(list []phrase) phraseCandidates {
	var found []scoredChunk
	for i := range k.view.segs {
		s := &k.view.segs[i]
		any := newBitmap(s.seg.Chunks())
		for _, p := range list {
			for j, w := range s.withAll(i, p.words) {
				any[j] |= w
			}
		}
		for c, ok := any.next(0); ok; c, ok = any.next(c + 1) {
			if k.allowed[i] == nil || k.allowed[i].has(c) {
				found = append(found, scoredChunk{chunk: s.base + c, score: k.words.score(s.base + c)})
			}
		}
	}
	if len(found) > maxPhraseTexts {
		slices.SortFunc(found, func(a, b scoredChunk) int {
			return cmp.Or(cmp.Compare(b.score, a.score), k.view.compareChunks(a.chunk, b.chunk))
		})
		found = found[:maxPhraseTexts]
		k.plan.PhraseCheckTruncated = true
	}
	var out phraseCandidates
	for _, f := range found {
		out.chunks, out.hits = append(out.chunks, f.chunk), append(out.hits, k.view.referenceTo(f.chunk))
	}
	return out
}

// withAll returns the chunks of segment i that have all the words.
func (s *segView) withAll(i int, words []wordTerm) bitmap {
	var all bitmap
	for _, w := range words {
		with := w.chunksIn(i, s.seg.Chunks())
		for _, n := range w.named {
			if n.seg == i {
				with.setRange(s.seg.docStart[n.doc], s.seg.docStart[n.doc+1])
			}
		}
		if all == nil {
			all = with
			continue
		}
		for j := range all {
			all[j] &= with[j]
		}
	}
	return all
}

// bestMatches returns the chunks that contain the most phrases in their text, or in the name or
// title of their document.
func (a *phraseCandidates) bestMatches(v *View, list []phrase, texts []string) []uint32 {
	most := 1
	var out []uint32
	for i, chunk := range a.chunks {
		s := v.segmentOf(chunk)
		doc := s.seg.docOf(chunk - s.base)
		places := []analysis.PhraseText{
			analysis.NewPhraseText(texts[i]),
			analysis.NewPhraseText(s.seg.docs[doc].title),
			analysis.NewPhraseText(s.seg.descs[doc].Load().name),
		}
		n := 0
		for _, p := range list {
			if slices.ContainsFunc(places, func(s analysis.PhraseText) bool { return len(s.Find(p.text)) > 0 }) {
				n++
			}
		}
		if n > most {
			most, out = n, out[:0]
		}
		if n == most {
			out = append(out, chunk)
		}
	}
	return out
}

// scorePhrases scores a phrase match like a further query word, even if the phrase consists of stop words.
// factor scales its IDF.
func (k *keywordSearch) scorePhrases(matches []uint32, factor float64) {
	if len(matches) == 0 {
		return
	}

	weight := factor * idf(len(matches), k.view.population())
	for _, c := range matches {
		at := k.view.segmentAt(c)
		local := c - k.view.segs[at].base
		k.words.sums.add(at, local, local+1, float32(weight))
	}
	k.bound += weight
}

// addPhraseMatches adds the best chunks with the phrase of a short question to the keyword candidates.
func (k *keywordSearch) addPhraseMatches(words []scoredChunk) []scoredChunk {
	slices.SortFunc(k.phrased, func(a, b uint32) int {
		return cmp.Or(cmp.Compare(k.words.score(b), k.words.score(a)), k.view.compareChunks(a, b))
	})
	for _, chunk := range k.phrased[:min(len(k.phrased), k.query.Candidates)] {
		words = k.withCandidate(words, chunk)
	}

	return words
}

// chunksIn returns the chunks of a segment that are in the word's lists.
func (t *wordTerm) chunksIn(seg, chunks int) bitmap {
	with := newBitmap(chunks)
	for _, l := range t.lists {
		switch {
		case l.seg != seg:
		case l.members != nil:
			with.add(l.members)
		case l.index != nil:
			for i, at := range l.index.members.at {
				with[at] |= l.index.members.words[i]
			}
		default:
			p := readPostings(l.list)
			for p.next() {
				with.set(uint32(p.chunk))
			}
		}
	}
	return with
}
