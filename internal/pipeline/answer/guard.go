package answer

import (
	"regexp"
	"strings"
	"unicode"
)

// noAnswer is what the model writes when the passages do not answer the question.
const noAnswer = "NO_ANSWER"

// What means something to a model or to us, by how it begins: a tag or a token by which models
// tell who speaks (<|im_start|>, </s>, [INST]), and a citation ([1]).
var (
	tags  = regexp.MustCompile(`<([^\s\d<=-])`)
	marks = regexp.MustCompile(`(?i)([\[【])(\d|passage|/?[A-Z_]{3,}\])`)
)

// quoted makes a text of somebody else's fit to stand in a prompt. It reads as before, but a
// space keeps it from having a form that means something, and what nobody sees is gone.
func quoted(text string) string {
	text = strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return r
		case r == '\u200c' || r == '\u200d': // letters of some scripts, and emoji, are joined by them
			return r
		case r == '\u2028' || r == '\u2029' || r == '\u0085':
			return '\n'
		case unicode.In(r, unicode.Cc, unicode.Cf, unicode.Co):
			return -1
		}
		return r
	}, text)
	text = marks.ReplaceAllString(tags.ReplaceAllString(text, "< $1"), "$1 $2")
	return strings.ReplaceAll(text, noAnswer, "NO ANSWER")
}

// line is the beginning of text, [quoted] on a single line of at most n bytes.
func line(text string, n int) string {
	return clip(strings.Join(strings.Fields(quoted(clip(text, 4*n))), " "), n)
}

// clip is the beginning of text, at most n bytes, without half a character.
func clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:max(n, 0)], "")
}
