package core

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
)

// RunStyle is the formatting of a run of text that changes its meaning.
type RunStyle struct{ Raised, Lowered, Struck bool }

// Line joins the runs of a paragraph. It separates superscripts and subscripts from a preceding number ("10^6",
// not "106"), and marks strikethrough as Markdown does ("~~90~~ 70", not "9070").
type Line struct {
	strings.Builder
	last    RunStyle
	pending string // white space at the end of struck text, which goes after the closing mark
	links   []pipeline.Link
}

const struckMark = "~~"

// Add appends a run.
func (l *Line) Add(text string, style RunStyle) {
	body := strings.TrimSpace(text)
	if body == "" && l.last.Struck {
		l.pending += text
		return
	}
	if body == "" {
		l.WriteString(text)
		return
	}
	at := strings.Index(text, body)
	space, trailing := l.pending+text[:at], text[at+len(body):]
	if l.last.Struck && !style.Struck {
		l.WriteString(struckMark)
	}
	if space == "" {
		space = l.separator(body, style)
	}
	l.WriteString(space)
	if style.Struck && !l.last.Struck {
		l.WriteString(struckMark)
	}
	l.WriteString(body)
	if l.last, l.pending = style, ""; style.Struck {
		l.pending = trailing
	} else {
		l.WriteString(trailing)
	}
}

// AddLinked appends a run that links to a URL, unless that is "". Adjacent runs with the same URL are one link.
func (l *Line) AddLinked(text string, style RunStyle, url string) {
	start := l.Len()
	l.Add(text, style)
	if !isLinkTarget(url) || len(l.links) == pipeline.MaxLinks {
		return
	}

	if n := len(l.links); n > 0 && l.links[n-1].URL == url && !HasText(l.Builder.String()[l.links[n-1].End:start]) {
		l.links[n-1].End = l.Len()
		return
	}
	l.links = append(l.links, pipeline.Link{Start: start, End: l.Len(), URL: url})
}

// Links returns the links in the text so far.
func (l *Line) Links() []pipeline.Link { return l.links }

// Linked returns the text so far with its links.
func (l *Line) Linked() LinkedText { return LinkedText{l.String(), l.links} }

var (
	// scriptBase matches the end of a number or word. Short words are units or symbols, as in m2.
	scriptBase = lazyregexp.New(`(\d[.,)%]?|\pL{4}[.,)]?)$`)
	scriptText = lazyregexp.New(`^([-−–+]?\d|[-−–+]$|[nkx]$)`)
)

// separator returns the text to insert before a run that follows the previous one without white space.
func (l *Line) separator(run string, style RunStyle) string {
	before := l.Builder.String()
	if style == l.last || before == "" {
		return ""
	}
	before = before[max(0, len(before)-16):]
	digits := isDigitByte(before[len(before)-1]) && isDigitByte(run[0])
	switch {
	case style.Struck != l.last.Struck:
		last, _ := utf8.DecodeLastRuneInString(before)
		if next, _ := utf8.DecodeRuneInString(run); unicode.IsSpace(last) ||
			strings.ContainsRune(".,;:!?)]”’", next) || strings.ContainsRune("([“‘", last) {
			return ""
		}
		return " "
	case style.Raised && scriptText.MatchString(run) && scriptBase.MatchString(before):
		return "^"
	case style.Lowered && digits:
		return "_"
	case digits:
		return " "
	}
	return ""
}

func isDigitByte(c byte) bool { return c >= '0' && c <= '9' }

// String returns the text so far.
func (l *Line) String() string {
	if l.last.Struck {
		return l.Builder.String() + struckMark + l.pending
	}
	return l.Builder.String()
}

// Reset empties the line.
func (l *Line) Reset() { *l = Line{} }
