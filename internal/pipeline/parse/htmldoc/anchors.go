package htmldoc

import (
	"cmp"
	"net/url"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// These limits keep the anchors of a page within one frame of the sandbox protocol.
const (
	maxAnchors     = 2000
	maxAnchorBytes = 256 // percent-encoded
)

// addHeading adds a heading, and records the id that leads to it as its anchor.
func addHeading(b *core.Builder, level int, text, id string) error {
	at := len(b.Blocks)
	if err := b.Heading(level, text); err != nil || b.Anchors == nil || len(b.Blocks) == at {
		return err
	}
	anchor := strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
	if anchor != "" && len(anchor) <= maxAnchorBytes && len(b.Anchors) < maxAnchors {
		b.Anchors[b.Blocks[at].Start] = anchor
	}
	return nil
}

// headingAnchor returns the id that leads to a heading. Site generators put it on the heading, inside it, on the
// section that it opens, or on an empty element before it.
func headingAnchor(n *html.Node) string {
	id := ownAnchor(n)
	marker, first := markerBefore(n)
	if first && (n.Parent.DataAtom == atom.Section || n.Parent.DataAtom == atom.Div) {
		id = cmp.Or(id, targetName(n.Parent))
	}

	// Older versions of Javadoc wrap each member in a list, and put its marker before that.
	for first && marker == "" && (n.Parent.DataAtom == atom.Li || n.Parent.DataAtom == atom.Ul) {
		n = n.Parent
		marker, first = markerBefore(n)
	}

	return cmp.Or(id, marker)
}

// ownAnchor returns the id of an element, or else the first one inside it.
func ownAnchor(n *html.Node) string {
	id := targetName(n)
	for inner := range n.Descendants() {
		id = cmp.Or(id, targetName(inner))
	}

	return id
}

// markerBefore returns the nearest id among the empty elements directly before n, and whether nothing else precedes
// n in its parent.
func markerBefore(n *html.Node) (id string, first bool) {
	before := n.PrevSibling
	for ; before != nil && isEmptyNode(before); before = before.PrevSibling {
		id = cmp.Or(id, targetName(before))
	}

	return id, before == nil
}

// isEmptyNode reports whether a node is or contains only white space, comments and empty spans. Sphinx nests
// the markers of one place.
func isEmptyNode(n *html.Node) bool {
	for child := range n.Descendants() {
		if child.Type == html.ElementNode && child.DataAtom != atom.Span || isVisibleText(child) {
			return false
		}
	}

	return !isVisibleText(n)
}

func isVisibleText(n *html.Node) bool {
	return n.Type == html.TextNode && strings.TrimSpace(n.Data) != ""
}

// targetName returns the URL fragment that names an element, or "".
func targetName(n *html.Node) string {
	if n.DataAtom == atom.A {
		return cmp.Or(attribute(n, "id"), attribute(n, "name"))
	}
	return attribute(n, "id")
}
