package htmldoc

import (
	"strconv"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// htmlList numbers the items of a list as a browser does, because text refers to them by number.
type htmlList struct {
	style      string // "1", "a", "A", "i" or "I"; "" for a list without numbers
	next, step int
}

// htmlListOf returns the counter for the list n. Ordered lists in <nav> get no numbers: they are tables of
// contents, whose numbers are hidden.
func htmlListOf(n *html.Node, inNav bool) htmlList {
	if n.DataAtom != atom.Ol || inNav {
		return htmlList{}
	}
	l := htmlList{style: htmlListStyle(n, "1"), next: 1, step: 1}
	if hasAttribute(n, "reversed") {
		l.next, l.step = 0, -1
		for c := range n.ChildNodes() {
			if c.DataAtom == atom.Li {
				l.next++
			}
		}
	}
	if start, err := strconv.Atoi(strings.TrimSpace(attribute(n, "start"))); err == nil {
		l.next = start
	}
	return l
}

func htmlListStyle(n *html.Node, inherited string) string {
	for word := range strings.FieldsSeq(styleOf(n, "list-style-type") + " " + styleOf(n, "list-style")) {
		switch word {
		case "none", "disc", "circle", "square":
			return ""
		case "decimal":
			return "1"
		case "lower-alpha", "lower-latin":
			return "a"
		case "upper-alpha", "upper-latin":
			return "A"
		case "lower-roman":
			return "i"
		case "upper-roman":
			return "I"
		}
	}
	if t := attribute(n, "type"); len(t) == 1 && strings.ContainsAny(t, "1aAiI") {
		return t
	}
	return inherited
}

// nextMarker advances the counter and returns the item's marker, such as "3. ".
func (l *htmlList) nextMarker(item *html.Node) string {
	if l.style == "" {
		return ""
	}
	if value, err := strconv.Atoi(strings.TrimSpace(attribute(item, "value"))); err == nil {
		l.next = value
	}
	n, style := l.next, htmlListStyle(item, l.style)
	l.next += l.step
	if style == "" {
		return ""
	}
	return htmlListNumber(n, style) + ". "
}

func htmlListNumber(n int, style string) string {
	if style == "1" || n < 1 || n > 3999 {
		return strconv.Itoa(n)
	}
	out := ""
	if style == "a" || style == "A" {
		for ; n > 0; n = (n - 1) / 26 {
			out = string(rune('a'+(n-1)%26)) + out
		}
	} else {
		out = strings.ToLower(core.RomanNumeral(n))
	}
	if style == "A" || style == "I" {
		return strings.ToUpper(out)
	}
	return out
}
