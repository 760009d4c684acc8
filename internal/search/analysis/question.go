package analysis

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// questionMarks are those of the Latin, East Asian and Arabic scripts.
const questionMarks = "?？؟"

// IsQuestion reports whether a text ends with a question mark or starts with an interrogative.
func IsQuestion(text string) bool {
	text = strings.TrimSpace(text)
	if last, _ := utf8.DecodeLastRuneInString(text); strings.ContainsRune(questionMarks, last) {
		return true
	}

	first := text[:len(text)-len(strings.TrimLeftFunc(text, unicode.IsLetter))]
	if HasInnerCapital(first) {
		return false // a name or a keyword: WHO, WHERE
	}

	switch word := strings.ToLower(first); word {
	case "how", "what", "when", "where", "which", "who", "whom", "whose", "why":
		return true
	default:
		return IsQuestionWord(word)
	}
}
