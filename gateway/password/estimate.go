package password

import (
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The lengths of patterns, in bytes. Shorter ones occur in any text.
const (
	minPatternLength = 3
	maxPatternLength = 32
)

// What an attacker has to guess of each part of a password, in bits.
const (
	variantBits  = 1 // whether a word has capitals or leet, in addition to its rank
	repeatBits   = 2
	sequenceBits = 5
	yearBits     = 6

	spaceBits       = 1
	punctuationBits = 3 // people use few of the symbols
	digitBits       = 3.3
	letterBits      = 4.7
	otherBits       = 6 // a character outside ASCII
)

// sequences are what people type by running along the alphabet or a row of the keyboard.
var sequences = []string{
	"abcdefghijklmnopqrstuvwxyz", "01234567890", "qwertyuiop", "qwertzuiop", "azertyuiop", "asdfghjkl", "zxcvbnm",
	"1q2w3e4r5t6y7u8i9o0p", "1qaz2wsx3edc4rfv5tgb", "!@#$%^&*()",
}

// estimator estimates how hard a password is to guess, in the manner of zxcvbn: as the cheapest way to put it together
// from words, sequences, years, repetitions and single characters.
type estimator struct {
	common ranks
	known  ranks // from the context of this password
}

// bits returns the logarithm of the number of guesses for a password in lower case.
func (e estimator) bits(password string) float64 {
	folded := foldLeet(password)
	cheapest := slices.Repeat([]float64{math.Inf(1)}, len(password)+1) // for each prefix
	cheapest[0] = 0

	var previous rune
	for start, r := range password {
		_, size := utf8.DecodeRuneInString(password[start:])
		cheapest[start+size] = min(cheapest[start+size], cheapest[start]+characterBits(r, previous))
		previous = r

		for end := start + minPatternLength; end <= min(len(password), start+maxPatternLength); end++ {
			bits := min(e.wordBits(folded[start:end]), patternBits(password[start:end], password[:end-1]))
			cheapest[end] = min(cheapest[end], cheapest[start]+bits)
		}
	}
	return cheapest[len(password)]
}

func characterBits(r, previous rune) float64 {
	switch {
	case r == previous, r == ' ':
		return spaceBits
	case r > unicode.MaxASCII:
		return otherBits
	case unicode.IsLetter(r):
		return letterBits
	case unicode.IsDigit(r):
		return digitBits
	}
	return punctuationBits
}

// wordBits is infinite for a text that is no word.
func (e estimator) wordBits(folded string) float64 {
	for _, words := range []ranks{e.known, e.common} {
		if rank, found := words[folded]; found {
			return math.Log2(float64(rank)) + variantBits
		}
	}
	return math.Inf(1)
}

// patternBits is infinite for a text that follows no pattern. before is the password up to the text's last byte.
func patternBits(text, before string) float64 {
	switch {
	case strings.Contains(before, text):
		return repeatBits
	case isInSequence(text):
		return sequenceBits
	case len(text) == 4 && text >= "1900" && text <= "2099" && strings.Trim(text, "0123456789") == "":
		return yearBits
	}
	return math.Inf(1)
}

// isInSequence reports whether a text occurs in one of the sequences, in either direction.
func isInSequence(text string) bool {
	backwards := []byte(text)
	slices.Reverse(backwards)
	return slices.ContainsFunc(sequences, func(sequence string) bool {
		return strings.Contains(sequence, text) || strings.Contains(sequence, string(backwards))
	})
}
