package embed

import (
	"strings"
	"unicode"

	"github.com/abadojack/whatlanggo"

	"granary.dev/granary/internal/pipeline/langid"
)

// English is the ISO 639-1 code of the legacy model's only language.
const English = "en"

// multilingual16 lists the languages of [BuiltinModel]. Chinese counts twice.
const multilingual16 = " ar de en es fr it ja ko nl pl pt ru th tr zh "

// knownShare is the fraction of letters that must be in supported scripts for a text of unknown
// language to count as supported.
const knownShare = 0.9

// englishSupports reports whether an English-only model suits the input. Other Latin-script
// languages with few accents pass too: the model is a better guess for them than for Cyrillic or
// Chinese, which it cannot read at all.
func englishSupports(in Input) bool {
	if in.Language != "" {
		return strings.EqualFold(in.Language, English)
	}
	return mostly(in.Text, func(r rune) bool { return r < unicode.MaxASCII })
}

// multilingualSupports reports whether [BuiltinModel] suits the input.
func multilingualSupports(in Input) bool {
	if in.Language != "" {
		language, _, _ := strings.Cut(strings.ToLower(in.Language), "-")
		return strings.Contains(multilingual16, " "+language+" ")
	}
	return mostly(in.Text, func(r rune) bool {
		return unicode.In(
			r,
			unicode.Latin,
			unicode.Han,
			unicode.Cyrillic,
			unicode.Arabic,
			unicode.Hangul,
			unicode.Hiragana,
			unicode.Katakana,
			unicode.Thai,
		)
	})
}

// isEnglishQuery reports whether a query is in English. Function words decide most cases.
// Statistical detection over fifty languages misclassifies one in four English queries,
// so it is only the fallback.
func isEnglishQuery(text string) bool {
	first := ""
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) }) {
		switch word = strings.ToLower(word); word {
		case "how", "what", "why", "where", "when", "which", "who", "does", "should", "would", "could":
			return true // no other language has these
		case "the", "and", "with", "from", "into", "without", "between", "because", "this", "that", "there", "these",
			"did", "are", "can", "get", "much", "many", "some", "any", "my", "your", "you", "our", "not":
			// One such word may be a name or a foreign word; two different ones are not.
			if first != "" && word != first {
				return true
			}
			first = word
		}
	}
	return langid.Detect(text).Lang == whatlanggo.Eng
}

func mostly(text string, known func(rune) bool) bool {
	letters, good := 0, 0
	for _, r := range text {
		if !unicode.IsLetter(r) {
			continue
		}
		letters++
		if known(r) {
			good++
		}
	}
	return float64(good) >= knownShare*float64(letters)
}
