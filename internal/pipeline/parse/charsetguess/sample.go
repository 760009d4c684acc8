package charsetguess

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
)

const (
	sampleBytes = 1200    // of words that are taken as they come
	sampleTries = 1 << 14 // words looked at for that: the rows of a table repeat theirs
	wordBytes   = 96      // Chinese and Thai have no spaces
	wordLead    = 16      // bytes in ASCII that a word may start with
	plainWords  = 48
	timesSeen   = 2 // a later word is taken if it has a byte that was seen less often
)

// sample is what is priced of a text. Each word is in it once, since a repetition proves nothing.
type sample struct {
	words [][]byte // with bytes beyond ASCII
	plain [][]rune // without, from next to those
}

// parts tells the bytes that are a character of their own in every candidate, and no letter.
func parts(c byte) bool { return c < '0' || c > '9' && c < '@' }

// sampleOf takes the first words, and any later one that brings a new byte: charsets that differ in
// two letters are told apart wherever these stand.
func sampleOf(raw []byte) sample {
	var s sample
	var seen [256]int
	taken, size, tries := map[string]bool{}, 0, 0
	for at, end := 0, 0; at < len(raw); at++ {
		if raw[at] < utf8.RuneSelf {
			continue
		}
		start := at
		for start > end && at-start < wordLead && !parts(raw[start-1]) {
			start--
		}
		wanted := size < sampleBytes && tries < sampleTries
		for end = at; end < len(raw) && !parts(raw[end]); end++ {
			wanted = wanted || raw[end] >= utf8.RuneSelf && seen[raw[end]] < timesSeen && end-start < wordBytes
		}
		word := raw[start:min(end, start+wordBytes)]
		at, tries = end, tries+1
		if !wanted || taken[string(word)] {
			continue
		}
		taken[string(word)], size = true, size+len(word)
		for _, c := range word {
			seen[c]++
		}
		s.words = append(s.words, word)
		s.addPlain(raw[max(0, start-32):min(len(raw), start+len(word)+32)], taken)
	}
	return s
}

func (s *sample) addPlain(around []byte, taken map[string]bool) {
	if len(s.plain) >= plainWords {
		return
	}
	for word := range bytes.FieldsFuncSeq(around, func(r rune) bool { return r < 'A' }) {
		if len(word) > 1 && !taken[string(word)] &&
			!bytes.ContainsFunc(word, func(r rune) bool { return !isASCIILetter(r) }) {
			taken[string(word)] = true
			s.plain = append(s.plain, bytes.Runes(word))
		}
	}
}

// decode reads the words in one charset.
func (s sample) decode(enc encoding.Encoding) [][]rune {
	words := make([][]rune, len(s.words))
	table, single := enc.(*charmap.Charmap)
	decoder := enc.NewDecoder()
	for i, word := range s.words {
		if single {
			words[i] = make([]rune, len(word))
			for k, c := range word {
				words[i][k] = table.DecodeByte(c)
			}
			continue
		}
		text, err := decoder.Bytes(word)
		if err != nil {
			text = []byte("\uFFFD")
		}
		if len(word) == wordBytes { // it may be cut inside of a character
			text = bytes.TrimSuffix(text, []byte("\uFFFD"))
		}
		words[i] = bytes.Runes(text)
	}
	return words
}
