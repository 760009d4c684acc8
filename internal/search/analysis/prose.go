package analysis

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MinTypoLetters is the length of the shortest word that may have a typo. Typed, it may lack a letter.
const MinTypoLetters = 5

// maxTypoBytes is the length of the longest.
const maxTypoBytes = 80

// PlainWords returns the words of a query that may be corrected.
func PlainWords(text string) (words []Range) {
	quoted := quotedRanges(text)
	inBackticks := false
	for at := 0; at < len(text); {
		end := len(text)
		if n := strings.IndexFunc(text[at:], endsField); n >= 0 {
			end = at + n
		}
		field := strings.TrimRight(text[at:end], ".:")
		isQuoted := slices.ContainsFunc(quoted, func(q Range) bool { return q.Start < end && at < q.End })
		if len(field) >= MinTypoLetters-1 && !inBackticks && !isQuoted && !strings.HasPrefix(text[end:], "(") &&
			isProse(field) {
			words = appendPlainWords(words, field, at)
		}
		inBackticks = inBackticks != (strings.Count(field, "`")%2 == 1)
		_, size := utf8.DecodeRuneInString(text[end:])
		at = end + size
	}
	return words
}

// endsField reports whether r separates words in prose, and is unusual inside codes and paths.
func endsField(r rune) bool {
	if r < utf8.RuneSelf {
		return r <= '"' || r == ',' || r == ';' || r == '?' || r == '(' || r == ')' // from white space to ! and "
	}
	class := classOf(r)
	return class == classDense || class == classSymbol || class == classBreak && !joinsWords(r)
}

func joinsWords(r rune) bool {
	return r == '-' || r == '\'' || r == '’' || r == '\u2010' || r == '\u2011'
}

// isProse reports whether a field is a word or two hyphenated words, and not a code, path or flag.
func isProse(field string) bool {
	return !strings.HasPrefix(field, "-") && strings.Count(field, "-") < 2 &&
		!strings.ContainsFunc(field, func(r rune) bool { return classOf(r) != classWord && !joinsWords(r) })
}

// appendPlainWords appends the long words of a field that are neither acronyms nor in camelCase.
func appendPlainWords(words []Range, field string, offset int) []Range {
	for word := range strings.FieldsFuncSeq(field, joinsWords) {
		at := strings.Index(field, word)
		n := CountLetters(word)
		if n >= MinTypoLetters-1 && len(word) <= maxTypoBytes && (!HasInnerCapital(word) || isWrittenLikeName(word)) {
			words = append(words, Range{offset + at, offset + at + len(word)})
		}
		field, offset = field[at+len(word):], offset+at+len(word)
	}
	return words
}

// HasInnerCapital reports whether a word has a capital after its first letter.
func HasInnerCapital(word string) bool {
	_, first := utf8.DecodeRuneInString(word)
	return strings.ContainsFunc(word[first:], unicode.IsUpper)
}

// isWrittenLikeName reports whether a word has a capital and a small letter at its start, or after its first
// letter: SharePoint, iPhone.
func isWrittenLikeName(word string) bool {
	if first, size := utf8.DecodeRuneInString(word); unicode.IsLower(first) {
		word = word[size:]
	}

	first, size := utf8.DecodeRuneInString(word)
	second, _ := utf8.DecodeRuneInString(word[size:])
	return unicode.IsUpper(first) && unicode.IsLower(second)
}

// CountLetters does not count marks, such as the vowel signs of Indic scripts.
func CountLetters(word string) (n int) {
	for _, r := range word {
		if r < utf8.RuneSelf || !unicode.IsMark(r) {
			n++
		}
	}
	return n
}

// WithCaseOf capitalises a lower-case word as typed is.
func WithCaseOf(typed, word string) string {
	if word == "" {
		return ""
	}
	if first, _ := utf8.DecodeRuneInString(typed); !unicode.IsUpper(first) {
		return word
	}
	first, size := utf8.DecodeRuneInString(word)
	return string(unicode.ToTitle(first)) + word[size:]
}
