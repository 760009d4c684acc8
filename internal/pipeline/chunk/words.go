package chunk

import (
	"unicode"
	"unicode/utf8"
)

// Sizes are counted in quarters of a word, so that scripts without spaces can
// be weighed by the character.
const (
	costWord     = 4  // one word between white space
	costIdeogram = 2  // Han, kana, Hangul: two characters make a word
	costSyllable = 1  // Thai, Lao, Khmer, Myanmar: four characters make a word
	longWord     = 24 // a word this long in runes costs one more
)

// Words returns the size of text in words, rounded up: the measure of every
// limit in [Options].
func Words(text string) int {
	var m meter
	for _, r := range text {
		m.add(r)
	}
	return (m.cost + costWord - 1) / costWord
}

func cost(text string) int {
	var m meter
	for _, r := range text {
		m.add(r)
	}
	return m.cost
}

// meter measures text rune by rune. A text's size never exceeds the sum of its pieces' sizes,
// wherever it is split.
type meter struct {
	cost int
	left int // runes that the current word may still have before it costs more; 0 between words
}

func (m *meter) add(r rune) {
	switch {
	case r > ' ' && r < utf8.RuneSelf: // ASCII fast path
		m.word()
	case unicode.IsSpace(r):
		m.left = 0
	case isIdeogram(r):
		m.cost += costIdeogram
		m.left = 0
	case isSyllable(r):
		m.cost += costSyllable
		m.left = 0
	default:
		m.word()
	}
}

func (m *meter) word() {
	if m.left == 0 {
		m.cost += costWord
		m.left = longWord
	}
	m.left--
}

func isIdeogram(r rune) bool {
	if r < 0x1100 {
		return false
	}
	return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul)
}

func isSyllable(r rune) bool {
	if r < 0x0E00 || r > 0x17FF {
		return false
	}
	return unicode.In(r, unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar)
}
