package search

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// closingQuotes maps an opening quotation mark to the marks that may close it, in any language.
var closingQuotes = map[rune]string{
	'"': `"`, '＂': `＂`, '\'': `'`, '〝': `〞〟`,
	'“': `”“"`, '”': `”`, '„': `“”"`, '‘': `’‘`, '’': `’`, '‚': `‘’`,
	'«': `»`, '»': `«»`, '‹': `›`, '›': `‹›`,
	'「': `」`, '『': `』`, '《': `》`, '〈': `〉`,
}

// cutQuotes splits a query into its quoted phrases and the rest.
func cutQuotes(query string) (quoted []string, rest string) {
	var other strings.Builder
	done := 0
	for _, q := range quotedRanges(query) {
		_, opening := utf8.DecodeRuneInString(query[q.Start:])
		_, closing := utf8.DecodeLastRuneInString(query[:q.End])
		quoted = append(quoted, query[q.Start+opening:q.End-closing])
		other.WriteString(query[done:q.Start] + " ")
		done = q.End
	}
	return quoted, other.String() + query[done:]
}

// quotedRanges returns the quoted phrases of a query, with their quotation marks.
func quotedRanges(query string) (quoted []Range) {
	word := false // the previous character is part of a word, so a mark here is an apostrophe or an inch sign
	for i := 0; i < len(query); {
		r, size := decode(query, i)
		if (r == '"' || r == '\'' || r >= utf8.RuneSelf) && closingQuotes[r] != "" && (!word || r >= 0x3000) {
			if to, after := findClosingQuote(query, i+size, closingQuotes[r]); to > 0 && hasWords(query[i+size:to]) {
				quoted = append(quoted, Range{i, after})
				i, word = after, false
				continue
			}
		}
		word = isWord(r)
		i += size
	}
	return quoted
}

// findClosingQuote returns the position of the first of marks that closes a quotation opened
// before start, and the position after it. It returns zeros if there is none.
func findClosingQuote(query string, start int, marks string) (at, after int) {
	for i := start; i < len(query); {
		r, size := decode(query, i)
		if strings.ContainsRune(marks, r) && i > start {
			before, _ := utf8.DecodeLastRuneInString(query[:i])
			next, _ := utf8.DecodeRuneInString(query[i+size:])
			apostrophe := (r == '\'' || r == '’') && unicode.IsSpace(before)
			if !apostrophe && (r >= 0x3000 || i+size == len(query) || !isWord(next)) {
				return i, i + size
			}
		}
		i += size
	}
	return 0, 0
}

func isWord(r rune) bool {
	class := classOf(r)
	return class == classWord || class == classDigit
}

func hasWords(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { class := classOf(r); return class != classBreak && class != classSkip })
}

// phraseText is a text normalised for phrase matching: lower case, without accents, and without
// separators except between numbers. So hyphens and line breaks do not matter. Word boundaries are
// kept in words, so that a word never matches a part of another.
type phraseText struct {
	text  string
	words []wordSpan // in order
}

// wordSpan locates a word in the normalised text and in the original text.
type wordSpan struct {
	at, end int
	in      Range
}

func newPhraseText(text string) phraseText {
	var b strings.Builder
	var out phraseText
	add := func(word string, in Range) {
		if n := b.Len(); n > 0 && isDigit(word[0]) && isDigit(b.String()[n-1]) {
			b.WriteByte(' ')
		}
		at := b.Len()
		b.WriteString(word)
		out.words = append(out.words, wordSpan{at, b.Len(), in})
	}
	t := tokenizer{emit: func(t token) {
		switch {
		case t.dense && (t.counted || t.tail): // bigrams: each character begins one
			_, size := utf8.DecodeRune(t.text)
			_, length := utf8.DecodeRuneInString(text[t.start:])
			add(string(t.text[:size]), Range{t.start, t.start + length})
		case t.counted:
			if word := stripAccents(string(t.text)); word != "" {
				add(word, Range{t.start, t.end})
			}
		}
	}}
	t.run(text)
	out.text = foldSigma(b.String())
	return out
}

// find returns the ranges where the words of phrase occur consecutively.
func (s *phraseText) find(phrase string) []Range {
	var out []Range
	for i := 0; i < len(s.words); i++ {
		first := s.words[i]
		if !strings.HasPrefix(s.text[first.at:], phrase) {
			continue
		}
		for j := i; j < len(s.words) && s.words[j].end <= first.at+len(phrase); j++ {
			if s.words[j].end == first.at+len(phrase) {
				out = append(out, Range{first.in.Start, s.words[j].in.End})
				i = j
				break
			}
		}
	}
	return out
}
