package slacktext

import (
	"html"
	"strings"
	"unicode"
)

// Body returns the text and the blocks of a message, or only one of them if it has all words of the other.
// A person's blocks repeat the text. An app's text may repeat its blocks, summarize them, or say something else.
func Body(text string, blocks any) []string {
	lines := AppendLines(nil, blocks)
	textWords := wordsOf(text)
	blockWords := wordsOf(strings.Join(lines, " "))

	switch {
	case text != "" && isSubsequence(blockWords, textWords):
		return []string{text}
	case isSubsequence(textWords, blockWords):
		return lines
	}
	return append([]string{text}, lines...)
}

// styles removes the marks of bold, italic, struck and code text, which may be inside a word.
var styles = strings.NewReplacer("*", "", "_", "", "~", "", "`", "")

func wordsOf(text string) []string {
	return strings.FieldsFunc(styles.Replace(html.UnescapeString(text)), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// isSubsequence reports whether whole has all words of part, in their order.
func isSubsequence(part, whole []string) bool {
	for _, word := range whole {
		if len(part) > 0 && part[0] == word {
			part = part[1:]
		}
	}
	return len(part) == 0
}
