package answer

import (
	"regexp"
	"strings"
	"unicode"

	"granary.dev/granary/internal/clip"
)

// noAnswer is what the model writes when the passages do not answer the question.
const noAnswer = "NO_ANSWER"

// These patterns match the start of text with special meaning: tags and chat-template tokens
// (<|im_start|>, </s>, [INST]), and citations ([1]).
var (
	tags  = regexp.MustCompile(`<([^\s\d<=-])`)
	marks = regexp.MustCompile(
		`(?i)([\[【［])(` + citationLabel + `?\d|passage|/?[A-Z_]{3,}\])|(\()(` + sourceLabel + `\d)`,
	)
)

// sanitize makes untrusted text safe to include in a prompt. The text stays readable, but special
// tokens are broken up with a space, and invisible characters are removed.
func sanitize(text string) string {
	text = marks.ReplaceAllString(tags.ReplaceAllString(withoutControls(text), "< $1"), "$1$3 $2$4")
	return strings.ReplaceAll(text, noAnswer, "NO ANSWER")
}

// withoutControls removes invisible characters.
func withoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return r
		case r == '\u200c' || r == '\u200d': // joiners, needed by some scripts and by emoji
			return r
		case r == '\u2028' || r == '\u2029' || r == '\u0085':
			return '\n'
		case unicode.In(r, unicode.Cc, unicode.Cf, unicode.Co):
			return -1
		}
		return r
	}, text)
}

// sanitizeLine returns the sanitized text on one line of at most n bytes.
func sanitizeLine(text string, n int) string {
	return clip.Bytes(oneLine(sanitize(clip.Bytes(text, 4*n))), n)
}
