package analysis

import (
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/search/english"
)

// PrefixFilter rejects, by their first letters, words of a text that cannot match the query. Most
// words do not match, and tokenizing and stemming them all would cost more than the search. The filter
// relies on stemmers changing only the end of a word, and passes every word that it is unsure about.
type PrefixFilter struct {
	passAll  bool // all words pass
	english  bool
	cyrillic ['я' - 'а' + 1]bool   // first letters
	second   [utf8.RuneSelf]uint32 // by first character in either case, a bit for the low five bits of each second one
	prefixes [32][]string          // by the low five bits of the first character; an ASCII word must begin with one
}

// NewPrefixFilter returns a filter for texts in a language, to which terms are then added.
func NewPrefixFilter(language string) PrefixFilter {
	// Turkish stemming can change the last letter of a stem, which may also be its first.
	return PrefixFilter{passAll: language == "tr", english: language == "en"}
}

// Add makes the filter pass the words that may produce an index term.
func (s *PrefixFilter) Add(term string) {
	term = strings.TrimLeft(term, string(markFolded)+string(markExact)+string(markName))
	switch first, _ := utf8.DecodeRuneInString(term); {
	case first < utf8.RuneSelf:
		prefix, second := term[:1], ^uint32(0)
		if s.english {
			prefix = english.WordPrefix(term)
		}
		if len(prefix) > 1 {
			second = 1 << (prefix[1] & 31)
		}
		s.second[first] |= second
		if first >= 'a' && first <= 'z' {
			s.second[first-'a'+'A'] |= second
		}
		if known := &s.prefixes[first&31]; !slices.Contains(*known, prefix) {
			*known = append(*known, prefix)
		}
	case first >= 'а' && first <= 'я':
		s.cyrillic[first-'а'] = true
	}
}

// skip returns where the tokenizer must resume to find the next token that may pass, and how far it must
// then read before it skips again. from is the tokenizer's position.
func (s *PrefixFilter) skip(text string, from int) (resume, until int) {
	if s == nil || s.passAll {
		return from, len(text)
	}
	at := s.findStart(text, from)
	if at == len(text) {
		return at, at
	}
	return fieldStart(text, from, at), at + 1
}

// findStart returns the first position at which a token that passes may begin, or the end of text. In ASCII
// text a token begins anywhere but at a lower-case letter that follows a letter, unless a long word was cut.
func (s *PrefixFilter) findStart(text string, at int) int {
	for word := at; at < len(text); {
		switch c := text[at]; {
		case c >= utf8.RuneSelf:
			return at
		case asciiClass[c] == classBreak:
			at++
			word = at
		case s.matchesFirstTwo(text[at:]) && s.matchesPrefix(text[at:]):
			return at
		case isDigit(c):
			at++
		default:
			if at = skipLowercase(text[:min(len(text), word+maxTokenRunes+1)], at+1); at-word > maxTokenRunes {
				return word
			}
		}
	}
	return at
}

// fieldStart returns the position after the last white space in text[from:at] that no compound spans, or from.
func fieldStart(text string, from, at int) int {
	for ; at > from; at-- {
		if c := text[at-1]; c != ' ' && c != '\n' {
			continue
		}
		end := at - 1
		for end > from && text[end-1] <= ' ' {
			end--
		}
		if end == from || text[end-1] != '-' {
			return at
		}
		at = end
	}
	return from
}

// mayBegin reports whether a token that begins with the ASCII letter or digit at the start of text may pass.
func (s *PrefixFilter) mayBegin(text string) bool {
	return s.passAll || s.matchesFirstTwo(text) && s.matchesPrefix(text)
}

// matchesFirstTwo is a quick test that most words fail.
func (s *PrefixFilter) matchesFirstTwo(text string) bool {
	second := s.second[text[0]&0x7f]
	if len(text) > 1 && text[1]-'a' < 26 {
		second &= 1 << (text[1] & 31)
	}
	return second != 0
}

// matchesPrefix compares text with the prefixes up to the first character that a compound may drop.
func (s *PrefixFilter) matchesPrefix(text string) bool {
	for _, prefix := range s.prefixes[text[0]&31] {
		n := 0
		for n < len(prefix) && n < len(text) && text[n]|0x20 == prefix[n] {
			n++
		}
		switch {
		case n == len(prefix):
			return true
		case n == 0 || n == len(text):
		case text[n] == ' ' && !isDigit(text[n-1]): // only a number is joined with the next word
		case text[n] >= utf8.RuneSelf || asciiClass[text[n]] == classBreak:
			return true
		}
	}
	return false
}

// Passes reports whether the text of a token may match the query.
func (s *PrefixFilter) Passes(word []byte) bool {
	switch first, _ := utf8.DecodeRune(word); {
	case s.passAll:
		return true
	case first >= 'а' && first <= 'я':
		return s.cyrillic[first-'а']
	case first >= utf8.RuneSelf || asciiClass[first] == classBreak:
		return true
	case s.second[first] == 0:
		return false
	}
	for _, prefix := range s.prefixes[word[0]&31] {
		if len(word) >= len(prefix) && string(word[:len(prefix)]) == prefix {
			return true
		}
	}
	return !IsASCII(string(word))
}
