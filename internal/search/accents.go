package search

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// letters have no accent that Unicode could take off them, and are typed like this
// by people who lack them.
var letters = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ð", "d", "þ", "th",
	"ħ", "h", "ŧ", "t", "ı", "i", "ŋ", "n")

// umlauts are typed like this by people who lack them in languages that write so.
var umlauts = strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue", "ø", "oe", "å", "aa")

// unaccented returns a lower-case word without its accents.
func unaccented(word string) string {
	if ascii(word) {
		return word
	}
	var b strings.Builder
	var base rune
	for _, r := range norm.NFD.String(word) {
		if accent(r) && (r != '\u0306' || !unicode.Is(unicode.Cyrillic, base)) { // й is no и
			continue
		}
		base = r
		b.WriteRune(r)
	}
	return letters.Replace(norm.NFC.String(b.String()))
}

// accent tells the marks without which a word can still be read. Those of Indian
// scripts are vowels.
func accent(r rune) bool {
	return r >= 0x0300 && r <= 0x036F || r >= 0x0591 && r <= 0x05C7 || r >= 0x064B && r <= 0x065F || r == 0x0670
}

// spelledOut returns word with its umlauts as two letters; it is word in languages
// whose umlauts are letters of their own, and frequent.
func spelledOut(word, language string) string {
	switch language {
	case "fi", "et", "hu", "tr", "az":
		return word
	}
	return umlauts.Replace(word)
}

func ascii(s string) bool {
	var bits byte
	for ; len(s) >= 8; s = s[8:] {
		bits |= s[0] | s[1] | s[2] | s[3] | s[4] | s[5] | s[6] | s[7]
	}
	for i := range len(s) {
		bits |= s[i]
	}
	return bits < utf8.RuneSelf
}
