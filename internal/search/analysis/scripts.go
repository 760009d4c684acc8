package analysis

import (
	"bytes"
	"strings"
	"unicode"
)

// firstVariant is below every character that [foldLetter] changes.
const firstVariant = 0x0600

// halfNa is one of two ways to write a nasal in Hindi: हिन्दी or हिंदी.
const halfNa = "न्"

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
	case '\u0640', '\u093C', '\u09BC', '\u0A3C': // tatweel; nukta in Devanagari, Bengali and Gurmukhi
		return -1
	case '\u0901': // candrabindu
		return '\u0902'
	case '\u0945': // the Devanagari vowels of loanwords
		return '\u0947'
	case '\u0949':
		return '\u094B'
	case 'ऍ':
		return 'ए'
	case 'ऑ':
		return 'ओ'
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

// HasVariants reports whether text has letters or digits that [StripAccents] folds, other than accented ones.
func HasVariants(text []byte) bool {
	return bytes.Contains(text, []byte(halfNa)) || bytes.ContainsFunc(text, func(r rune) bool {
		return r >= firstVariant && (foldLetter(r) != r || strings.ContainsRune("ۀۂۓऩऱऴ", r)) // these decompose into such letters
	})
}
