package analysis

import (
	"bytes"
	"strings"
	"unicode"
)

// firstVariant is below every character that [foldLetter] changes.
const firstVariant = 0x0600

// foldLetter maps the characters that keyboards and writers use for one another to one of them. It
// returns -1 for a character that may be left out.
func foldLetter(r rune) rune {
	switch r {
	case 'ک': // Persian kaf
		return 'ك'
	case 'ی', 'ى', 'ے': // Persian yeh, alef maksura, yeh barree
		return 'ي'
	case 'ة', 'ہ', 'ھ', 'ە': // ta marbuta, and heh in Urdu and Kurdish
		return 'ه'
	case 'ٱ': // alef wasla
		return 'ا'
	case 'ڕ', 'ڒ': // Kurdish trilled reh
		return 'ر'
	case '\u0640': // tatweel
		return -1
	}
	if !unicode.IsDigit(r) {
		return r
	}
	zero := r // Unicode keeps digits in runs of ten that begin with zero
	for unicode.IsDigit(zero - 1) {
		zero--
	}
	return '0' + (r-zero)%10
}

// HasVariants reports whether the terms of an earlier release have characters that are now analyzed differently.
func HasVariants(text []byte) bool {
	return bytes.ContainsFunc(text, func(r rune) bool {
		return r == 'æ' || r == 'đ' ||
			r >= firstVariant && (isIndic(r) || foldLetter(r) != r || strings.ContainsRune("ۀۂۓ\u3099\u309A", r))
	})
}

// newReplacer returns a replacer for pairs of an old and a new text, separated by white space.
func newReplacer(pairs string) *strings.Replacer {
	return strings.NewReplacer(strings.Fields(pairs)...)
}

// newSwapper is like newReplacer, but replaces in both directions.
func newSwapper(pairs string) *strings.Replacer {
	list := strings.Fields(pairs)
	for i := range len(list) {
		list = append(list, list[i^1])
	}
	return strings.NewReplacer(list...)
}

var (
	nordicLetters    = newSwapper("æ ä  ø ö")
	romanianLetters  = newSwapper("ș ş  ț ţ") // the stemmer treats comma and cedilla differently
	serbianAlphabets = newSwapper(`љ lj  њ nj  џ dž  а a  б b  в v  г g  д d  ђ đ  е e  ж ž  з z  и i  ј j  к k
		л l  м m  н n  о o  п p  р r  с s  т t  ћ ć  у u  ф f  х h  ц c  ч č  ш š`)
)

// Respell returns a lower-case word in the other letters that a language is typed in, or else the word.
func Respell(word, language string) string {
	switch language {
	case "da", "nb", "nn", "no", "sv":
		return nordicLetters.Replace(word)
	case "ro":
		return romanianLetters.Replace(word)
	case "sr", "hr", "bs": // language detection confuses them
		return serbianAlphabets.Replace(word)
	}
	return word
}
