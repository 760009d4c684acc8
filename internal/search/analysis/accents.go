package analysis

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// letterFolder replaces letters that Unicode does not decompose with their usual ASCII spelling.
var letterFolder = strings.NewReplacer(
	"ß",
	"ss",
	"æ",
	"ae",
	"œ",
	"oe",
	"ø",
	"o",
	"ł",
	"l",
	"đ",
	"d",
	"ð",
	"d",
	"þ",
	"th",
	"ħ",
	"h",
	"ŧ",
	"t",
	"ı",
	"i",
	"ŋ",
	"n",
)

// umlautExpander replaces umlauts and đ with their two-letter ASCII spelling.
var umlautExpander = strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue", "ø", "oe", "å", "aa", "đ", "dj")

// StripAccents returns a lower-case word without its accents, and with the letters and digits of
// [foldLetter] and [foldIndic] in place of their variants.
func StripAccents(word string) string {
	if IsASCII(word) {
		return word
	}
	var b strings.Builder
	b.Grow(len(word))
	for _, r := range word {
		switch {
		case r < utf8.RuneSelf:
			b.WriteByte(byte(r))
		case r < latinEnd:
			b.WriteString(bareLatin[r-utf8.RuneSelf])
		default:
			return decomposeAndStrip(word)
		}
	}
	return b.String()
}

// FoldCase returns the form in which texts compare regardless of case.
func FoldCase(s string) string { return FoldSigma(strings.ToLower(s)) }

// FoldSigma unifies the two lower cases of Σ. It keeps byte offsets.
func FoldSigma(s string) string { return strings.ReplaceAll(s, "ς", "σ") }

// latinEnd is the end of the block Latin Extended-A, which completes most European alphabets.
const latinEnd = 0x180

// bareLatin spares the letters below latinEnd the cost of Unicode normalisation.
var bareLatin = func() (t [latinEnd - utf8.RuneSelf]string) {
	for i := range t {
		t[i] = decomposeAndStrip(string(rune(i + utf8.RuneSelf)))
	}
	return t
}()

func decomposeAndStrip(word string) string {
	var b strings.Builder
	var base rune
	for _, r := range norm.NFD.String(word) {
		if isAccent(r) && (r != '\u0306' || !unicode.Is(unicode.Cyrillic, base)) { // й and и are distinct letters
			continue
		}
		if base = r; r >= firstVariant {
			r = foldLetter(r)
		}
		if r >= 0 {
			b.WriteRune(r)
		}
	}
	return letterFolder.Replace(norm.NFC.String(foldIndic(b.String())))
}

// isAccent reports whether a word stays readable without the mark r. The marks of Indic scripts
// are vowels, not accents.
func isAccent(r rune) bool {
	return r >= 0x0300 && r <= 0x036F || r >= 0x0591 && r <= 0x05C7 || r >= 0x064B && r <= 0x065F || r == 0x0670
}

// expandUmlauts spells the umlauts of word as two letters, except in languages where umlauts are
// distinct and frequent letters.
func expandUmlauts(word, language string) string {
	switch language {
	case "fi", "et", "hu", "tr", "az", "vi":
		return word
	}
	return umlautExpander.Replace(word)
}

// IsASCII reports whether s has only ASCII characters.
func IsASCII(s string) bool {
	var bits byte
	for ; len(s) >= 8; s = s[8:] {
		bits |= s[0] | s[1] | s[2] | s[3] | s[4] | s[5] | s[6] | s[7]
	}
	for i := range len(s) {
		bits |= s[i]
	}
	return bits < utf8.RuneSelf
}
