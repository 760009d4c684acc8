package htmldoc

import (
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// region is an element with measures of the text below it.
type region struct {
	node     *html.Node
	parent   *region
	children []*region
	kind     boilerplateKind

	inline htmlWeight // text that is in no block below the element
	total  htmlWeight
	prose  int // running text, cells and code
	data   int // text of data tables and code
	kept   regionScore

	isData      bool // it is a data table or code
	anchor      bool // it holds the title or the declared body of the article
	boilerplate bool
	peripheral  bool // an aside or a teaser: it does not count toward the body, but may lie in it
}

// regionScore measures a region without its boilerplate and its peripheral parts.
type regionScore struct {
	prose, data int
	text        int // all text except links
	value       int // prose, minus a penalty for links
}

// measure builds the tree of regions below n.
func measure(n *html.Node, linked bool) *region {
	r := &region{node: n, anchor: isArticleBody(n)}
	linked = linked || n.DataAtom == atom.A && hasAttribute(n, "href")
	for c := range n.ChildNodes() {
		switch {
		case c.Type == html.TextNode:
			w := weighText(c.Data, linked)
			r.inline.add(w)
			r.total.add(w)
		case c.Type == html.ElementNode && !isDropped(c):
			r.addChild(measure(c, linked))
		}
	}
	if r.total.all() > 0 {
		r.kind = boilerplateKindOf(n)
	}
	r.prose += r.ownProse()
	if n.DataAtom == atom.Pre || n.DataAtom == atom.Table && !isLayoutTable(n) {
		r.isData, r.data = true, r.total.own
	}
	return r
}

func (r *region) addChild(child *region) {
	if child.total.all() == 0 {
		return
	}
	r.total.add(child.total)
	if !IsBlockElement(child.node.DataAtom) && child.kind != furniture {
		r.inline.add(child.inline)
	}
	r.prose, r.data, r.anchor = r.prose+child.prose, r.data+child.data, r.anchor || child.anchor
	child.parent, r.children = r, append(r.children, child)
}

func (w *htmlWeight) add(more htmlWeight) { w.own, w.linked = w.own+more.own, w.linked+more.linked }

func (w *htmlWeight) all() int { return w.own + w.linked }

// ownProse is the weight of a block's inline text, if that is content.
func (r *region) ownProse() int {
	switch r.node.DataAtom {
	case atom.Pre, atom.Td, atom.Th, atom.Dt, atom.Dd:
		return r.inline.own
	case atom.Li, atom.P:
		if r.inline.linked == 0 && r.inline.own > maxLabelBytes {
			return r.inline.own
		}
	}
	if IsBlockElement(r.node.DataAtom) && r.inline.own >= minProse && r.inline.own > r.inline.linked/2 {
		return r.inline.own
	}
	return 0
}

// walk visits r and the regions below it, except below those for which visit returns false.
func (r *region) walk(visit func(*region) bool) {
	if visit(r) {
		for _, c := range r.children {
			c.walk(visit)
		}
	}
}

func (r *region) contains(inner *region) bool {
	for inner != nil && inner != r {
		inner = inner.parent
	}
	return inner == r
}

// proseOf sums the prose of the outermost regions that match.
func (r *region) proseOf(matches func(*region) bool) (prose int) {
	r.walk(func(c *region) bool {
		if matches(c) {
			prose += c.prose
			return false
		}
		return true
	})
	return prose
}

// markBoilerplate marks the regions that are no content by their names or shapes, unless they hold the article.
func (r *region) markBoilerplate(pageProse int) {
	hasBody := r.proseOf(func(c *region) bool { return isArticleBody(c.node) }) >= minArticle
	r.walk(func(c *region) bool {
		kind, minor := c.node.DataAtom, 2*c.prose < pageProse || hasBody && !c.anchor
		inSentence := c != r && !IsBlockElement(kind) && c.parent.inline.own >= minProse && c.total.all() < minProse
		switch {
		case inSentence, c.isData, kind == atom.Code, kind == atom.Blockquote:
			return false
		case c.kind == readerComments:
			c.boilerplate = !c.anchor
		case c.kind == furniture:
			c.boilerplate = minor && (!c.anchor || 5*c.prose < pageProse)
		case c.kind == margin || c.isTeaser():
			c.peripheral = minor && !c.anchor
		}
		return !c.boilerplate
	})
}

// isTeaser reports whether r is the linked headline of another page with a short summary.
func (r *region) isTeaser() bool {
	if r.anchor || r.total.own > maxTeaser || r.total.linked == 0 || !IsBlockElement(r.node.DataAtom) {
		return false
	}
	teaser, left := r.node.DataAtom == atom.Article, 32 // bounds the work on deeply nested pages
	r.walk(func(c *region) bool {
		teaser = teaser || c != r && c.total.own == 0 && isHeadline(c.node) && !linksWithinPage(c.node)
		left--
		return !teaser && left > 0
	})
	return teaser
}

func isHeadline(n *html.Node) bool { return isHeading(n) || hasClassOrIDWord(n, "title", "headline") }

func isHeading(n *html.Node) bool {
	switch n.DataAtom {
	case atom.H1, atom.H2, atom.H3, atom.H4, atom.H5, atom.H6:
		return true
	}
	return false
}

func linksWithinPage(n *html.Node) bool {
	for c := range n.Descendants() {
		if c.DataAtom == atom.A && strings.Contains(attribute(c, "href"), "#") {
			return true
		}
	}
	return false
}

func (r *region) isExcluded() bool { return r.boilerplate || r.peripheral }

// score sets what is kept of r and of the regions below it.
func (r *region) score() {
	s := &r.kept
	if r.isExcluded() {
		s.value = -r.total.all() / 10
		return
	}
	s.prose = r.ownProse()
	s.value = s.prose
	if IsBlockElement(r.node.DataAtom) {
		if s.text = r.inline.own; s.prose == 0 && r.node.DataAtom != atom.Td {
			s.value = r.inline.own/4 - r.inline.linked
		}
	}
	for _, c := range r.children {
		c.score()
		s.prose, s.data, s.text, s.value = s.prose+c.kept.prose, s.data+c.kept.data, s.text+c.kept.text, s.value+c.kept.value
	}
	if r.isData {
		s.data = r.data
	}
}

// isContainer reports whether r can be the body of an article, and not just a part of one.
func (r *region) isContainer() bool {
	switch r.node.DataAtom {
	case atom.P,
		atom.Ul,
		atom.Ol,
		atom.Li,
		atom.Dl,
		atom.Dd,
		atom.Pre,
		atom.Blockquote,
		atom.Table,
		atom.Tbody,
		atom.Tr:
		return false
	}
	return !r.isExcluded()
}
