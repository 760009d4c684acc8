package answering

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/answercheck"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// OpenPart returns the words of a question that name what its answer leaves open, with "…" for the words between them.
// It is "" if the answer names that part in other words, or not at all.
//
// The LLM's own words may quote a passage or an earlier turn. So they only select among the question's, and the result
// is no more confidential than the question, and outlasts no erased document.
func OpenPart(question string, answer []*v1.AnswerStatement) string {
	var open, answered []string
	for _, s := range answer {
		switch {
		case s.GetUnanswered():
			open = append(open, foldedWords(answercheck.UnansweredPart(s.GetText()))...)
		case admitsGap(s):
			open = append(open, foldedWords(s.GetText())...)
		default:
			answered = append(answered, foldedWords(s.GetText())...)
		}
	}

	// A label repeats the subject of the question, as "Hotels in Oslo" does beside an answer about hotels in Bergen.
	isOnlyOpen := func(word string) bool { return hasFormOf(open, word) && !hasFormOf(answered, word) }
	if part := excerpt(question, isOnlyOpen); part != "" {
		return part
	}
	return excerpt(question, func(word string) bool { return hasFormOf(open, word) })
}

// excerpt returns the runs of a text whose words, in lower case, are selected.
func excerpt(text string, isSelected func(word string) bool) string {
	// The search log keeps no more of a question, and each word costs a pass over the answer.
	const maxBytes = 512

	var runs []string
	start := -1 // of the current run
	for _, w := range wordRanges(text) {
		if w.end > maxBytes {
			break
		}
		if !isSelected(strings.ToLower(text[w.start:w.end])) {
			start = -1
			continue
		}

		if start < 0 {
			start, runs = w.start, append(runs, "")
		}
		runs[len(runs)-1] = text[start:w.end]
	}
	return strings.Join(runs, " … ")
}

type wordRange struct{ start, end int }

// wordRanges splits a text into words. In scripts without spaces, each character is one.
func wordRanges(text string) (words []wordRange) {
	isInWord := false
	for i, r := range text {
		if !unicode.In(r, unicode.L, unicode.M, unicode.N) {
			isInWord = false
			continue
		}

		standsAlone := unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana)
		if standsAlone || !isInWord {
			words = append(words, wordRange{start: i})
		}
		words[len(words)-1].end = i + utf8.RuneLen(r)
		isInWord = !standsAlone
	}
	return words
}

func foldedWords(text string) (words []string) {
	for _, w := range wordRanges(text) {
		words = append(words, strings.ToLower(text[w.start:w.end]))
	}
	return words
}

// hasFormOf reports whether a list has a word, perhaps with or without an ending such as that of a plural.
func hasFormOf(words []string, word string) bool {
	const minStemRunes, maxEndingRunes = 3, 2

	extends := func(long, stem string) bool {
		ending, ok := strings.CutPrefix(long, stem)
		return ok && utf8.RuneCountInString(stem) >= minStemRunes && utf8.RuneCountInString(ending) <= maxEndingRunes &&
			!strings.ContainsFunc(ending, unicode.IsDigit)
	}
	return slices.ContainsFunc(words, func(w string) bool { return w == word || extends(w, word) || extends(word, w) })
}
