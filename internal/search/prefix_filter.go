package search

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// englishEnding is how many final letters of an English stem may differ from the word: dying has
// the stem die.
const englishEnding = 2

// prefixFilter rejects, by their first letters, words of a text that cannot match the query. Most
// words do not match, and stemming them all would cost more than the search. The filter relies on
// stemmers changing only the end of a word, and passes every word that it is unsure about.
type prefixFilter struct {
	passAll  bool // all words pass
	english  bool
	latin    [utf8.RuneSelf]bool // first letters and digits
	cyrillic ['я' - 'а' + 1]bool
	second   [26]uint32     // by first letter, a bit for each second one
	stems    []string       // without their English endings
	prefixes []maskedPrefix // parallel to stems
}

// maskedPrefix is the first bytes of a word, at most eight, and a mask that selects them.
type maskedPrefix struct{ bytes, mask uint64 }

func newMaskedPrefix(stem string) maskedPrefix {
	return maskedPrefix{prefixKey(stem), ^(^uint64(0) >> (8 * len(stem)))}
}

func newPrefixFilter(language string) prefixFilter {
	// Turkish stemming can change the last letter of a stem, which may also be its first.
	return prefixFilter{passAll: language == "tr", english: language == "en"}
}

// add makes the filter pass the words that may produce an index term.
func (s *prefixFilter) add(term string) {
	term = strings.TrimLeft(term, string(markFolded)+string(markExact))
	switch first, _ := utf8.DecodeRuneInString(term); {
	case first < utf8.RuneSelf:
		s.latin[first] = true
		stem := term[:max(1, len(term)-englishEnding)]
		if !slices.Contains(s.stems, stem) {
			s.stems, s.prefixes = append(s.stems, stem), append(s.prefixes, newMaskedPrefix(stem))
		}
		switch letter := stem[0] - 'a'; {
		case letter >= 26:
		case s.english && len(stem) > 1:
			s.second[letter] |= 1 << (stem[1] - 'a')
		default:
			s.second[letter] = 1<<26 - 1
		}
	case first >= 'а' && first <= 'я':
		s.cyrillic[first-'а'] = true
	}
}

// matchesFirstTwo reports whether an ASCII lower-case word may pass, judged by its first two letters.
func (s *prefixFilter) matchesFirstTwo(first, second byte) bool {
	return s == nil || s.passAll || s.second[first-'a']>>(second-'a')&1 != 0
}

// matchesPrefix reports whether the simple word at the start of text may pass. The word has passed
// matchesFirstTwo.
func (s *prefixFilter) matchesPrefix(text string) bool {
	if s == nil || !s.english || len(text) < 8 {
		return true
	}
	word := prefixKey(text[:8]) | 0x20<<56 // its first letter may be a capital
	for _, h := range s.prefixes {
		if word&h.mask == h.bytes {
			return true
		}
	}
	return false
}

// rejectsStart reports whether no ASCII word that begins with these characters passes.
func (s *prefixFilter) rejectsStart(start string) bool {
	if len(start) < 2 {
		return false
	}
	first, second := start[0]|0x20, start[1]|0x20
	return first-'a' < 26 && second-'a' < 26 && !s.matchesFirstTwo(first, second)
}

// passes reports whether the text of a token may match the query.
func (s *prefixFilter) passes(word []byte) bool {
	switch first, _ := utf8.DecodeRune(word); {
	case s.passAll:
		return true
	case first >= 'а' && first <= 'я':
		return s.cyrillic[first-'а']
	case first >= utf8.RuneSelf || asciiClass[first] == classBreak:
		return true
	case !s.latin[first]:
		return false
	case !s.english || !isASCII(string(word)):
		return true
	}
	for _, stem := range s.stems {
		if len(word) >= len(stem) && string(word[:len(stem)]) == stem {
			return true
		}
	}
	return false
}
