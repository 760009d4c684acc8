package charsetguess

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
)

const (
	sampleBytes = 1200    // bytes of words that are sampled unconditionally
	sampleTries = 1 << 14 // words inspected to fill sampleBytes, because table rows repeat theirs
	wordBytes   = 96      // maximum word length, because Chinese and Thai have no spaces
	wordLead    = 16      // maximum ASCII prefix of a sampled word
	plainWords  = 48
	timesSeen   = 2 // a later word is sampled if one of its bytes was seen less often
)

// sample is the part of a text that is scored. It has each word only once, because repeats add no evidence.
type sample struct {
	words [][]byte // words with non-ASCII bytes
	plain [][]rune // ASCII words next to those
}

// isSeparator reports whether c separates words: in every candidate charset, it is a whole character and not a
// letter.
func isSeparator(c byte) bool { return c < '0' || c > '9' && c < '@' }

// sampleOf samples the first words, and any later word with a new byte. Charsets that differ in only two
// letters are thus distinguished wherever those occur.
func sampleOf(raw []byte) sample {
	var s sample
	var seen [256]int
	taken, size, tries := map[string]bool{}, 0, 0
	for at, end := 0, 0; at < len(raw); at++ {
		if raw[at] < utf8.RuneSelf {
			continue
		}
		start := at
		for start > end && at-start < wordLead && !isSeparator(raw[start-1]) {
			start--
		}
		wanted := size < sampleBytes && tries < sampleTries
		for end = at; end < len(raw) && !isSeparator(raw[end]); end++ {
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
		if len(word) == wordBytes { // it may end in the middle of a character
			text = bytes.TrimSuffix(text, []byte("\uFFFD"))
		}
		words[i] = bytes.Runes(text)
	}
	return words
}
