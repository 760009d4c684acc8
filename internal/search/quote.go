package search

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// quotes gives the marks that may end what a mark begins, in the languages that use it.
var quotes = map[rune]string{
	'"': `"`, '＂': `＂`, '\'': `'`, '〝': `〞〟`,
	'“': `”“"`, '”': `”`, '„': `“”"`, '‘': `’‘`, '’': `’`, '‚': `‘’`,
	'«': `»`, '»': `«»`, '‹': `›`, '›': `‹›`,
	'「': `」`, '『': `』`, '《': `》`, '〈': `〉`,
}

// cutQuotes returns what a query has in quotation marks, and the rest.
func cutQuotes(query string) (quoted []string, rest string) {
	var other strings.Builder
	word := false // the character before is of a word: a mark here is an apostrophe, or inches
	for i := 0; i < len(query); {
		r, size := decode(query, i)
		if ends := quotes[r]; ends != "" && (!word || r >= 0x3000) {
			if to, after := closing(query, i+size, ends); to > 0 && hasWords(query[i+size:to]) {
				quoted = append(quoted, query[i+size:to])
				other.WriteByte(' ')
				i, word = after, false
				continue
			}
		}
		other.WriteString(query[i : i+size])
		word = isWord(r)
		i += size
	}
	return quoted, other.String()
}

// closing returns where the first of the marks stands that ends a quotation begun
// before start, and what follows it; 0 if none does.
func closing(query string, start int, marks string) (at, after int) {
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

// spelt is a text as phrases are compared with it: in small letters, without accents
// and what stands between words, but between numbers. So hyphens and line ends do not
// matter, and no word is taken for a part of another one.
type spelt struct {
	text  string
	words []spot // in order
}

// spot is a word: where it stands in the spelt text, and in the text itself.
type spot struct {
	at, end int
	in      Range
}

func spell(text string) spelt {
	var b strings.Builder
	var out spelt
	add := func(word string, in Range) {
		if n := b.Len(); n > 0 && isDigit(word[0]) && isDigit(b.String()[n-1]) {
			b.WriteByte(' ')
		}
		at := b.Len()
		b.WriteString(word)
		out.words = append(out.words, spot{at, b.Len(), in})
	}
	t := tokenizer{emit: func(t token) {
		switch {
		case t.dense && (t.counted || t.tail): // bigrams: each character begins one
			_, size := utf8.DecodeRune(t.text)
			_, length := utf8.DecodeRuneInString(text[t.start:])
			add(string(t.text[:size]), Range{t.start, t.start + length})
		case t.counted:
			if word := unaccented(string(t.text)); word != "" {
				add(word, Range{t.start, t.end})
			}
		}
	}}
	t.run(text)
	out.text = b.String()
	return out
}

// find returns where the words of phrase stand one after another.
func (s *spelt) find(phrase string) []Range {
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
