package embed

import (
	"strings"
	"unicode"

	"github.com/abadojack/whatlanggo"
)

// English is the ISO 639-1 code of the language that [FormerModel] speaks.
const English = "en"

// multilingual16 are the languages that [BuiltinModel] has learnt; Chinese counts twice.
const multilingual16 = " ar de en es fr it ja ko nl pl pt ru th tr zh "

// knownShare of the letters must be of scripts that a model knows for a text of unknown
// language to be taken for one that it reads.
const knownShare = 0.9

// speaksEnglish tells whether [FormerModel] is fit for in. Other Latin scripts without
// many accents pass too: the model is the better guess for them than for Cyrillic or
// Chinese, which it cannot read at all.
func speaksEnglish(in Input) bool {
	if in.Language != "" {
		return strings.EqualFold(in.Language, English)
	}
	return mostly(in.Text, func(r rune) bool { return r < unicode.MaxASCII })
}

// readsMultilingual tells whether [BuiltinModel] is fit for in.
func readsMultilingual(in Input) bool {
	if in.Language != "" {
		language, _, _ := strings.Cut(strings.ToLower(in.Language), "-")
		return strings.Contains(multilingual16, " "+language+" ")
	}
	return mostly(in.Text, func(r rune) bool {
		return unicode.In(r, unicode.Latin, unicode.Han, unicode.Cyrillic, unicode.Arabic, unicode.Hangul, unicode.Hiragana,
			unicode.Katakana, unicode.Thai)
	})
}

// soundsEnglish tells whether a question is in English. Its small words settle it for most.
// To compare the letters with those of fifty languages costs a tenth of what embedding does,
// and takes every fourth question in English for one in another language.
func soundsEnglish(text string) bool {
	first := ""
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) }) {
		switch word = strings.ToLower(word); word {
		case "how", "what", "why", "where", "when", "which", "who", "does", "should", "would", "could":
			return true // no other language has these
		case "the", "and", "with", "from", "into", "without", "between", "because", "this", "that", "there", "these",
			"did", "are", "can", "get", "much", "many", "some", "any", "my", "your", "you", "our", "not":
			// One may be part of a name, or a word of another language. Two are not.
			if first != "" && word != first {
				return true
			}
			first = word
		}
	}
	return whatlanggo.Detect(text).Lang == whatlanggo.Eng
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
