package search

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// englishEnding is how many letters at the end of an English stem may differ from its word's:
// dying has the stem die.
const englishEnding = 2

// sieve tells by its beginning that a word of a text is none of a question's. Most are not, and
// to stem them all would cost more than the search did. It relies on stemmers that work from the
// end of a word, and lets pass whatever it is not sure of.
type sieve struct {
	open     bool // all words pass
	english  bool
	latin    [utf8.RuneSelf]bool // first letters and digits
	cyrillic ['я' - 'а' + 1]bool
	second   [26]uint32 // by first letter, a bit for each second one
	stems    []string   // without their English endings
	heads    []head     // of the stems
}

// head is up to eight bytes that begin a word, and a mask of as many.
type head struct{ bytes, mask uint64 }

func newHead(stem string) head {
	return head{headOf(stem), ^(^uint64(0) >> (8 * len(stem)))}
}

func newSieve(language string) sieve {
	// Turkish stems get another last letter, which may be their first.
	return sieve{open: language == "tr", english: language == "en"}
}

// add lets the words pass that may have an index term.
func (s *sieve) add(term string) {
	term = strings.TrimLeft(term, string(markFolded)+string(markSpelled))
	switch first, _ := utf8.DecodeRuneInString(term); {
	case first < utf8.RuneSelf:
		s.latin[first] = true
		stem := term[:max(1, len(term)-englishEnding)]
		if !slices.Contains(s.stems, stem) {
			s.stems, s.heads = append(s.stems, stem), append(s.heads, newHead(stem))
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

// mayBegin tells whether a word of small letters of ASCII may pass, by its first two.
func (s *sieve) mayBegin(first, second byte) bool {
	return s == nil || s.open || s.second[first-'a']>>(second-'a')&1 != 0
}

// mayBe tells whether a text begins with a simple word that may pass, of one that may begin so.
func (s *sieve) mayBe(text string) bool {
	if s == nil || !s.english || len(text) < 8 {
		return true
	}
	word := headOf(text[:8]) | 0x20<<56 // its first letter may be a capital
	for _, h := range s.heads {
		if word&h.mask == h.bytes {
			return true
		}
	}
	return false
}

// passes takes the text of a token.
func (s *sieve) passes(word []byte) bool {
	switch first, _ := utf8.DecodeRune(word); {
	case s.open:
		return true
	case first >= 'а' && first <= 'я':
		return s.cyrillic[first-'а']
	case first >= utf8.RuneSelf || asciiClass[first] == classBreak:
		return true
	case !s.latin[first]:
		return false
	case !s.english || !ascii(string(word)):
		return true
	}
	for _, stem := range s.stems {
		if len(word) >= len(stem) && string(word[:len(stem)]) == stem {
			return true
		}
	}
	return false
}
