package search

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// A term is written as one word or as two: helpdesk, help desk. The query is expanded with the other
// spelling, if the documents have it.

const (
	// maxSplitChunks is the frequency up to which a word is searched as two although it has enough matches.
	maxSplitChunks = 32
	// maxJoinedChunks limits the texts that are read for two query words that also occur as one.
	maxJoinedChunks = 32
	// maxTermWords is the length of a query that names a term. Only such a query reads texts to find
	// the other spelling of a word that the documents have; a longer one has other words to rank by.
	maxTermWords = 3
	minHalfBytes = analysis.MinSpellingBytes
	// minStartedLetters of an unfinished second word must be typed. With one, cart would find "car tyre".
	minStartedLetters = 2
)

// isSecondHalf reports whether a word may end a term that is written both ways.
func isSecondHalf(word string) bool {
	return analysis.IsParticle(word) || len(word) >= minHalfBytes && !analysis.IsStopWord(word)
}

func (e *expander) namesTerm() bool {
	return strings.Count(strings.TrimSpace(e.query.Text), " ") < maxTermWords
}

func (e *expander) termsOf(word string) forms {
	return e.assumedForms(e.plainTerm(analysis.QueryTerm{Word: word}).Forms)
}

// splitAlternatives returns the ways to write a query word as two words of visible documents.
func (e *expander) splitAlternatives(t *wordTerm) (out []alternative) {
	isPlainWord := t.Stem && !t.Whole && t.Derived == 0
	if !isPlainWord || e.query.Texts == nil {
		return nil
	}
	isRare := t.df == 0 || e.namesTerm() && (t.df <= maxSplitChunks || !e.hasEnoughMatches(t))
	if !isRare && !e.query.exhaustive {
		return nil
	}

	for at := minHalfBytes; at < len(t.Word); at++ {
		first, second := t.Word[:at], t.Word[at:]
		if !utf8.RuneStart(second[0]) || analysis.IsStopWord(first) || e.countSpelling(first, 1) == 0 {
			continue
		}

		a := alternative{share: splitShare, phrase: first + " " + second}
		if isSecondHalf(second) {
			if terms := e.termsOf(second); e.hasVisibleForm(terms) {
				a.words = []forms{e.termsOf(first), terms}
				out = append(out, a)
			}
		}
		if t.Unfinished && utf8.RuneCountInString(second) >= minStartedLetters && e.startsWord(second) {
			a.words, a.prefixes = []forms{e.termsOf(first)}, []string{analysis.FoldPrefix(second)}
			a.share = completionShare
			out = append(out, a)
		}
	}
	return out
}

// codeAlternatives lets a code of a word and a number match the two in a row: Windows11, "Windows 11". A plain
// search finds them without reading texts, because the pieces are words of the query too.
func (e *expander) codeAlternatives(t *wordTerm) []alternative {
	if !t.Code || !e.query.exhaustive {
		return nil
	}
	first, second, ok := analysis.CutCode(t.Word)
	if !ok {
		return nil
	}

	a := alternative{words: []forms{e.termsOf(first)}, share: splitShare, phrase: first + " " + second}
	if t.Unfinished {
		a.prefixes = []string{analysis.FoldPrefix(second)}
	} else {
		a.words = append(a.words, e.termsOf(second))
	}
	return []alternative{a}
}

// joinedWord is two adjacent words of the query that visible documents have as one.
type joinedWord struct {
	first, second string
	term          analysis.QueryTerm
}

// joinedWords returns those of a query that has a number of distinct words. A long query has enough other words.
func (e *expander) joinedWords(words int) (out []joinedWord) {
	if words > shortQueryWords && !e.query.exhaustive {
		return nil
	}
	first := ""
	for field := range strings.FieldsSeq(analysis.Truncate(e.query.Text)) {
		second := strings.ToLower(strings.TrimRight(field, ".,:;?!)"))
		if len(out) < maxVerifiedPhrases && len(first) >= minHalfBytes && isSecondHalf(second) &&
			!analysis.IsStopWord(first) &&
			e.mayHaveJoined(first, second) {
			term := e.plainTerm(analysis.QueryTerm{Word: first + second, Whole: true, Derived: analysis.DerivedVariant})
			term.Forms = e.assumedForms(term.Forms)
			if e.inCorpus(term.Word) || e.hasVisibleForm(term.Forms) {
				out = append(out, joinedWord{first, second, term})
			}
		}
		if first = strings.TrimLeft(second, "("); len(second) < len(field) {
			first = "" // punctuation follows
		}
	}
	return append(out, e.unfinishedJoinedWord()...)
}

// unfinishedJoinedWord returns the last two words of a query that is being typed, if together they start a word.
func (e *expander) unfinishedJoinedWord() []joinedWord {
	if !e.query.AsYouType {
		return nil
	}
	before, second := analysis.CutUnfinishedWord(e.query.Text)
	_, first := analysis.CutUnfinishedWord(strings.TrimSuffix(before, " "))
	first, second = lowerCase(first), lowerCase(second)

	if second == "" || len(first) < minHalfBytes || analysis.IsStopWord(first) || !e.startsWord(first+second) {
		return nil
	}
	return []joinedWord{{first, second, analysis.QueryTerm{Word: first + second, Unfinished: true}}}
}

// mayHaveJoined is a quick test that most pairs of words fail. It ignores an ending of the second word.
func (e *expander) mayHaveJoined(first, second string) bool {
	const ending = 2
	prefix := string(analysis.MarkSpelling) + first + second[:min(len(second), max(minHalfBytes, len(second)-ending))]
	for i := range e.view.segs {
		d := &e.view.segs[i].seg.terms
		if at := d.search(prefix); at < d.len() && len(d.term(at)) >= len(prefix) &&
			string(d.term(at)[:len(prefix)]) == prefix {
			return true
		}
	}
	return e.inCorpus(first + second)
}

// inCorpus reports whether any of the indexes that are searched together has a query word.
func (e *expander) inCorpus(word string) bool {
	return e.query.Corpus != nil && e.query.Corpus.Frequencies[word] > 0
}

// joinedAlternatives returns the joined words of which a query word is a half.
func joinedAlternatives(joined []joinedWord, word string) (out []alternative) {
	for _, j := range joined {
		switch {
		case j.first != word && j.second != word:
		case j.term.Unfinished:
			out = append(out, alternative{prefixes: []string{analysis.FoldPrefix(j.term.Word)}, share: completionShare})
		default:
			out = append(out, alternative{words: []forms{slices.Clone(j.term.Forms)}, share: joinedShare})
		}
	}
	return out
}

// addJoinedTerms appends a term for each joined word, which matches both spellings. It lifts them above
// the chunks that have the two words apart, if few texts must be read to tell which those are.
func (e *expander) addJoinedTerms(ctx context.Context, terms []wordTerm, joined []joinedWord) ([]wordTerm, error) {
	if !e.namesTerm() {
		return terms, nil
	}
	for _, j := range joined {
		if j.term.Unfinished {
			continue
		}

		apart := alternative{
			words:  []forms{e.termsOf(j.first), e.termsOf(j.second)},
			share:  joinedShare,
			phrase: j.first + " " + j.second,
		}
		if hasWord(terms, j.term.Word) || len(e.chunksWithAll(&apart, nil)) > maxJoinedChunks {
			continue
		}
		alternatives, err := e.verifyPhrases(ctx, nil, []alternative{apart})
		if err != nil {
			return nil, err
		}
		terms = append(terms, e.lookUp([]analysis.QueryTerm{j.term})...)
		e.addAlternatives(&terms[len(terms)-1], alternatives)
	}
	return terms, nil
}
