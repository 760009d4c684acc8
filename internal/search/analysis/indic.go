package analysis

import "strings"

// isIndic reports whether r is in the nine blocks from Devanagari to Malayalam.
func isIndic(r rune) bool { return r >= 0x0900 && r <= 0x0D7F }

// indicSequences unifies the spellings that look or sound the same, but that Unicode normalization keeps apart.
// Most are a vowel typed in pieces.
var indicSequences = newReplacer(
	"अाॅ ऑ  अाे ओ  अाै औ  अा आ  अॅ ॲ  अॉ ऑ  अो ओ  अौ औ  आॅ ऑ  आे ओ  आै औ  उु ऊ  एॅ ऍ  एे ऐ  ाॅ ॉ  ाे ो  ाै ौ  न् ं " + // Devanagari
		"অা আ  ৎ ত্ " + // Bengali
		"ਅਾ ਆ  ਅੈ ਐ  ਅੌ ਔ  ੲਿ ਇ  ੲੀ ਈ  ੲੇ ਏ  ੳੁ ਉ  ੳੂ ਊ  ੳੋ ਓ " + // Gurmukhi
		"અાે ઓ  અાૈ ઔ  અા આ  અૅ ઍ  અે એ  અૈ ઐ  અૉ ઑ  અો ઓ  અૌ ઔ  આે ઓ  આૈ ઔ  ાૅ ૉ  ાે ો  ાૈ ૌ " + // Gujarati
		"ଅା ଆ  ଏୗ ଐ  ଓୗ ଔ  உௗ ஊ  ఒౕ ఓ  ఒౌ ఔ  ెౕ ే  ಒೌ ಔ " + // Odia, Tamil, Telugu, Kannada
		"ഇൗ ഈ  ഉൗ ഊ  എെ ഐ  ഒാ ഓ  ഒൗ ഔ  െെ ൈ  ൺ ണ്  ൻ ന്  ർ ര്  ൽ ല്  ൾ ള്",
) // Malayalam

// indicLetters unifies the letters that writers confuse: long and short vowels, those of loanwords, and nasals.
var indicLetters = newReplacer(
	"आ अ  ॲ अ  ई इ  ऊ उ  ॠ ऋ  ऐ ए  ऍ ए  ऎ ए  औ ओ  ऑ ओ  ऒ ओ  ी ि  ू ु  ॄ ृ  ै े  ॅ े  ॆ े  ौ ो  ॉ ो  ॊ ो  ँ ं " + // Devanagari
		"ী ি  ূ ু  ঙ ং  ণ ন  শ স  ষ স " + // Bengali
		"ఆ అ  ఈ ఇ  ఊ ఉ  ఐ ఏ  ఔ ఓ  ీ ి  ూ ు  ే ె  ో ొ  ఁ ం",
) // Telugu

// optionalIndicSigns are the nuktas, the Devanagari virama, the Bengali candrabindu and the Telugu visarga.
const optionalIndicSigns = "\u093C\u09BC\u0A3C\u0B3C\u094D\u0981\u0C03"

// foldIndic maps the variant spellings of a word in NFD to one of them.
func foldIndic(word string) string {
	if !strings.ContainsFunc(word, isIndic) {
		return word
	}
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(optionalIndicSigns, r) {
			return -1
		}
		return r
	}, indicLetters.Replace(indicSequences.Replace(word)))
}
