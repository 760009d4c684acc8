package core

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline/langid"
)

// Thresholds of language detection. With fewer than minLanguageLetters letters, the result would be a guess.
// Ideographic scripts belong to few languages and need less. From sureLanguageLetters on, about 30 words, the
// best guess is accepted even if the detector calls it unreliable: it was right for 80 of 82 excerpts of an
// English design document.
const (
	minLanguageLetters  = 24
	minLanguageIdeo     = 8
	sureLanguageLetters = 150
	languageSample      = 1 << 10
)

// LanguageOf returns the ISO 639-1 code of the text's language, or "" if the text is too short or the result is
// unreliable.
func LanguageOf(text string) string {
	sample := languageSampleOf(text)
	if isClearlyEnglish(sample) {
		return "en"
	}
	return detectLanguage(sample)
}

// isClearlyEnglish reports whether a quarter of the words are English stop words, including enough that no other
// language has. This fast path is several times faster than the detector.
func isClearlyEnglish(sample string) bool {
	const minWords = 40
	words, common, own := 0, 0, 0
	for word := range strings.FieldsSeq(sample) {
		words += max(1, (len(word)+8)/12) // scripts without spaces have many words in one
		switch strings.ToLower(word) {
		case "the", "and", "that", "with", "this", "from", "which", "have", "you", "your", "they", "their",
			"were", "when":
			own++
			common++
		case "a", "an", "of", "to", "in", "is", "it", "its", "for", "on", "as", "at", "by", "be", "or", "if",
			"are", "was", "not", "has", "can", "will", "we", "but":
			common++
		}
	}
	return words >= minWords && 4*common >= words && 12*own >= words
}

func detectLanguage(sample string) string {
	letters, ideo := 0, 0
	for _, r := range sample {
		switch {
		case r > unicode.MaxLatin1 && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul):
			ideo++
		case unicode.IsLetter(r):
			letters++
		}
	}
	if letters < minLanguageLetters && ideo < minLanguageIdeo {
		return ""
	}
	info := langid.Detect(sample)
	if !info.IsReliable() && letters < sureLanguageLetters {
		return ""
	}
	return langid.Code(info.Lang)
}

// languageSampleOf returns the start and the middle of a long text, because documents often begin with titles
// and names.
func languageSampleOf(text string) string {
	if len(text) <= 2*languageSample {
		return text
	}
	mid := len(text) / 2
	return strings.ToValidUTF8(text[:languageSample], "") + " " + strings.ToValidUTF8(text[mid:mid+languageSample], "")
}

// LanguageTag shortens a declared tag such as "de-AT" to its ISO 639-1 code.
func LanguageTag(tag string) string {
	tag, _, _ = strings.Cut(strings.ToLower(strings.TrimSpace(tag)), "-")
	tag, _, _ = strings.Cut(tag, "_")
	if len(tag) != 2 || !utf8.ValidString(tag) || tag[0] < 'a' || tag[0] > 'z' || tag[1] < 'a' || tag[1] > 'z' {
		return ""
	}
	return tag
}
