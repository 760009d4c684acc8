package search

import (
	"html"
	"strings"
	"unicode"

	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// snippetRunes is how much of a hit is shown if the server sends no snippet.
const snippetRunes = 280

// formatSnippet formats a hit's snippet as one line, with matches in bold and an ellipsis at each truncated end.
func formatSnippet(o *output.Printer, h *granaryv1.Hit) string {
	text := output.OneLine(h.GetText())
	if h.GetSnippetHtml() == "" {
		return output.Truncate(text, snippetRunes)
	}
	var b, bare strings.Builder
	for i, part := range strings.Split(h.GetSnippetHtml(), "<mark>") {
		matched, rest, _ := strings.Cut(part, "</mark>")
		if i == 0 {
			matched, rest = "", part
		}
		matched, rest = htmlToText(matched), htmlToText(rest)
		b.WriteString(o.Paint(output.Bold, matched) + rest)
		bare.WriteString(matched + rest)
	}
	out := b.String()
	shown := output.OneLine(bare.String())
	if !strings.HasPrefix(text, shown) {
		out = "… " + out
	}
	if !strings.HasSuffix(text, shown) {
		out += " …"
	}
	return out
}

// htmlToText unescapes HTML, removes control characters and collapses white space, without trimming the ends.
func htmlToText(piece string) string {
	piece = html.UnescapeString(piece)
	space := false
	return strings.Map(func(r rune) rune {
		before := space
		space = unicode.IsSpace(r)
		switch {
		case space && before || !space && output.IsControl(r):
			return -1
		case space:
			return ' '
		}
		return r
	}, piece)
}
