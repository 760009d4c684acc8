package htmldoc

import (
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// Reference pages define functions, options and terms in description lists, often hundreds below one heading. A term
// that has its own anchor becomes a heading, so that its description is a section which a hit can link to.

// addDefinition adds the <dt> element n as a heading if it has an anchor, and reports whether it did.
func (w *htmlWalk) addDefinition(n *html.Node) (bool, error) {
	id := ownAnchor(n)
	if w.b.Anchors == nil || id == "" || isFootnoteLabel(n) {
		return false, nil
	}

	text := textOf(n)
	if !strings.ContainsFunc(text, unicode.IsLetter) {
		return false, nil
	}

	// A method is defined inside the description of its class.
	level := w.level + 1
	for outer := range n.Ancestors() {
		if outer.DataAtom == atom.Dd {
			level++
		}
	}

	text = w.number + text
	w.item, w.number = false, ""

	return true, addHeading(w.b, level, text, id)
}

// isFootnoteLabel reports whether a term is the label of a footnote or citation, as Docutils writes them.
func isFootnoteLabel(n *html.Node) bool { return attribute(n, "class") == "label" }
