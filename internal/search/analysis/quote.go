package analysis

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

// CutQuotes splits a query into its quoted phrases and the rest.
func CutQuotes(query string) (quoted []string, rest string) {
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
			if to, after := findClosingQuote(query, i+size, closingQuotes[r]); to > 0 && HasWords(query[i+size:to]) {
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

// HasWords reports whether text has a token.
func HasWords(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool {
		class := classOf(r)
		return class != classBreak && class != classSkip
	})
}

// CountWords returns about how many words text has. A path or a code counts as one, and so do two characters
// of a script without spaces.
func CountWords(text string) (n int) {
	for field := range strings.FieldsSeq(text) {
		dense := 0
		t := Tokenizer{Emit: func(t Token) {
			if t.Dense {
				dense++
			}
		}}
		t.Run(field)

		if HasWords(field) {
			n += max(1, dense/2)
		}
	}
	return n
}

// PhraseText is a text normalised for phrase matching: lower case, without accents, and without
// separators except between numbers. So hyphens and line breaks do not matter. Word boundaries are
// kept in words, so that a word never matches a part of another.
type PhraseText struct {
	Text  string
	Words []WordSpan // in order
}

// WordSpan locates a word in the normalised text and in the original text.
type WordSpan struct {
	at, end int
	In      Range
}

// NewPhraseText normalizes text.
func NewPhraseText(text string) PhraseText {
	var b strings.Builder
	var out PhraseText
	add := func(word string, in Range) {
		if n := b.Len(); n > 0 && isDigit(word[0]) && isDigit(b.String()[n-1]) {
			b.WriteByte(' ')
		}
		at := b.Len()
		b.WriteString(word)
		out.Words = append(out.Words, WordSpan{at, b.Len(), in})
	}
	t := Tokenizer{Emit: func(t Token) {
		switch {
		case t.Dense && (t.Counted || t.tail): // bigrams: each character begins one
			_, size := utf8.DecodeRune(t.Text)
			_, length := utf8.DecodeRuneInString(text[t.Start:])
			add(string(t.Text[:size]), Range{t.Start, t.Start + length})
		case t.Counted:
			if word := StripAccents(string(t.Text)); word != "" {
				add(word, Range{t.Start, t.End})
			}
		}
	}}
	t.Run(text)
	out.Text = FoldSigma(b.String())
	return out
}

// Find returns the ranges where the words of phrase occur consecutively.
func (s *PhraseText) Find(phrase string) []Range {
	var out []Range
	for i := 0; i < len(s.Words); i++ {
		first := s.Words[i]
		if !strings.HasPrefix(s.Text[first.at:], phrase) {
			continue
		}
		for j := i; j < len(s.Words) && s.Words[j].end <= first.at+len(phrase); j++ {
			if s.Words[j].end == first.at+len(phrase) {
				out = append(out, Range{first.In.Start, s.Words[j].In.End})
				i = j
				break
			}
		}
	}
	return out
}
