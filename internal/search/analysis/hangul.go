package analysis

import (
	"slices"
	"strings"
)

// A Korean keyboard builds a syllable from two to five keys, and the text shows each stage: ㄱ, 가, 갑, 가바, 가방.
// Unicode orders the syllables by initial consonant, vowel and final consonant, and puts a letter of two keys
// right after its first key. So the syllables that one may grow into are a range.

const (
	firstSyllable, lastSyllable = '가', '힣'
	firstInitial, lastInitial   = '\u1100', '\u1112' // NFKC writes a lone consonant as one of these

	vowelCount = 21
	finalCount = 28 // including none
)

// The letters in Unicode's order, as the keys that are typed for them.
var (
	initialKeys = strings.Fields("ㄱ ㄲ ㄴ ㄷ ㄸ ㄹ ㅁ ㅂ ㅃ ㅅ ㅆ ㅇ ㅈ ㅉ ㅊ ㅋ ㅌ ㅍ ㅎ")
	vowelKeys   = strings.Fields("ㅏ ㅐ ㅑ ㅒ ㅓ ㅔ ㅕ ㅖ ㅗ ㅗㅏ ㅗㅐ ㅗㅣ ㅛ ㅜ ㅜㅓ ㅜㅔ ㅜㅣ ㅠ ㅡ ㅡㅣ ㅣ")
	finalKeys   = strings.Split(" ㄱ ㄲ ㄱㅅ ㄴ ㄴㅈ ㄴㅎ ㄷ ㄹ ㄹㄱ ㄹㅁ ㄹㅂ ㄹㅅ ㄹㅌ ㄹㅍ ㄹㅎ ㅁ ㅂ ㅂㅅ ㅅ ㅆ ㅇ ㅈ ㅊ ㅋ ㅌ ㅍ ㅎ", " ")
)

// RuneRange has the characters from From up to, but not including, To.
type RuneRange struct{ From, To rune }

// LongerSyllables returns what further keys can make of a Hangul syllable or an initial consonant. The range is
// empty for any other character.
func LongerSyllables(r rune) RuneRange {
	if firstInitial <= r && r <= lastInitial {
		from := firstSyllable + (r-firstInitial)*vowelCount*finalCount
		return RuneRange{from, from + vowelCount*finalCount}
	}
	if r < firstSyllable || r > lastSyllable {
		return RuneRange{}
	}

	vowel, final := (r-firstSyllable)/finalCount%vowelCount, (r-firstSyllable)%finalCount
	if final > 0 {
		return RuneRange{r + 1, r + spanOfFirst(finalKeys[final:])}
	}
	return RuneRange{r + 1, r + spanOfFirst(vowelKeys[vowel:])*finalCount}
}

// spanOfFirst counts the letters up to the last one whose keys begin with those of the first.
func spanOfFirst(letters []string) (n rune) {
	for i, keys := range letters {
		if strings.HasPrefix(keys, letters[0]) {
			n = rune(i + 1)
		}
	}
	return n
}

// CutFinalConsonant splits a Hangul syllable as a following vowel would: its last key begins the next syllable.
func CutFinalConsonant(r rune) (shorter, initial rune, ok bool) {
	final := (r - firstSyllable) % finalCount
	if r < firstSyllable || r > lastSyllable || final == 0 {
		return 0, 0, false
	}

	keys := finalKeys[final]
	last := len(keys) - len("ㄱ")
	shorter = r - final + rune(slices.Index(finalKeys, keys[:last]))
	return shorter, firstInitial + rune(slices.Index(initialKeys, keys[last:])), true
}
