package htmldoc

import (
	"cmp"
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// Reference pages define functions, options and terms in description lists, often hundreds below one heading. A term
// that has its own anchor becomes a heading, so that its description is a section which a hit can link to.

// addDefinition adds the <dt> element n as a heading if it has an anchor, and reports whether it did.
func (w *htmlWalk) addDefinition(n *html.Node) (bool, error) {
	id := cmp.Or(ownAnchor(n), listAnchor(n))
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

	defer w.b.LinkText(w.b.Text.Len(), linkedTextOf(n, w.href))
	return true, addHeading(w.b, level, text, id)
}

// listAnchor returns the id of an empty element before a list that defines nothing but the term n. Sphinx writes a
// label that way. The marker before a list of several terms belongs to none of them.
func listAnchor(n *html.Node) string {
	if _, first := markerBefore(n); !first || n.Parent.DataAtom != atom.Dl {
		return ""
	}

	described := false
	for item := range n.Parent.ChildNodes() {
		if described && item.DataAtom == atom.Dt {
			return ""
		}
		described = described || item.DataAtom == atom.Dd
	}

	id, _ := markerBefore(n.Parent)
	return id
}

// isFootnoteLabel reports whether a term is the label of a footnote or citation, as Docutils writes them.
func isFootnoteLabel(n *html.Node) bool { return attribute(n, "class") == "label" }
