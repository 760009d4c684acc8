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

// addHeading adds the heading n, and records its anchor.
func addHeading(b *core.Builder, n *html.Node, text string) error {
	at := len(b.Blocks)
	if err := b.Heading(int(n.Data[1]-'0'), text); err != nil || b.Anchors == nil || len(b.Blocks) == at {
		return err
	}
	anchor := strings.ReplaceAll(url.QueryEscape(headingAnchor(n)), "+", "%20")
	if anchor != "" && len(anchor) <= maxAnchorBytes && len(b.Anchors) < maxAnchors {
		b.Anchors[b.Blocks[at].Start] = anchor
	}
	return nil
}

// headingAnchor returns the id that leads to a heading. Site generators put it on the heading, inside it, on the
// section that it opens, or on an empty element before it.
func headingAnchor(n *html.Node) string {
	id := targetName(n)
	for inner := range n.Descendants() {
		id = cmp.Or(id, targetName(inner))
	}
	marker, before := "", n.PrevSibling
	for ; before != nil && isEmptyNode(before); before = before.PrevSibling {
		marker = cmp.Or(marker, targetName(before))
	}
	if before == nil && (n.Parent.DataAtom == atom.Section || n.Parent.DataAtom == atom.Div) {
		id = cmp.Or(id, targetName(n.Parent))
	}
	return cmp.Or(id, marker)
}

func isEmptyNode(n *html.Node) bool {
	return n.FirstChild == nil && (n.Type != html.TextNode || strings.TrimSpace(n.Data) == "")
}

// targetName returns the URL fragment that names an element, or "".
func targetName(n *html.Node) string {
	if n.DataAtom == atom.A {
		return cmp.Or(attribute(n, "id"), attribute(n, "name"))
	}
	return attribute(n, "id")
}
