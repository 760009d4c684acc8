package conversation

import (
	"slices"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Warnings go into the text of an answer, because chat front ends show no other field.

// WithMarks returns the text of a statement, followed by marks and by a warning about its unsupported figures.
func WithMarks(text, marks string, figures []string) string {
	if len(figures) > 0 {
		marks = strings.TrimSpace(marks + " (not in the source: " + Escape(strings.Join(figures, "; ")) + ")")
	}
	said := strings.TrimRight(text, " \t\r\n")
	switch {
	case marks == "":
	case endsBlock(said):
		// The marks get a paragraph. It is indented like the block, so that a list around both goes on.
		lastLine := said[strings.LastIndexByte(said, '\n')+1:]
		marks = "\n\n" + lastLine[:len(lastLine)-len(strings.TrimLeft(lastLine, " "))] + marks
		if strings.Count(text[len(said):], "\n") == 1 {
			marks += "\n"
		}
	default:
		marks = " " + marks
	}
	return said + marks + text[len(said):]
}

// PartialNote returns a paragraph on what an answer lacks or why it is doubtful, or "".
func PartialNote(end *v1.AnswerEnd) string {
	if !end.GetPartial() && !end.GetDoubtful() {
		return ""
	}
	return "\n\n" + Escape(end.GetMessage())
}

// Refusal returns the text for a question that has no answer. An owner's own words keep their links, but like any
// answer they have no image or HTML.
func Refusal(end *v1.AnswerEnd) string {
	refusal := strings.NewReplacer("![", "! [", "<", "&lt;").Replace(end.GetRefusal())
	notes := Escape(strings.TrimPrefix(end.GetMessage(), end.GetRefusal()))
	return strings.TrimSpace(refusal + " " + notes)
}

// endsBlock reports whether text ends with a code block, a table or a display formula, which a
// citation on the same line would break.
func endsBlock(text string) bool {
	return slices.ContainsFunc([]string{"```", "|", "$$", `\]`}, func(end string) bool {
		return strings.HasSuffix(text, end)
	})
}

// Escape returns untrusted text on one line, in a form that Markdown shows as it is.
func Escape(s string) string {
	var b strings.Builder
	for _, r := range strings.Join(strings.Fields(s), " ") {
		if r < 0x80 && strings.ContainsRune("\\`*_{}[]()<>#+!|&~:", r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
