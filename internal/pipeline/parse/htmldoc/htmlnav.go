package htmldoc

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// A page of a site has a frame around its content: menus, side bars, a header and a footer. No rule
// tells an address or a remark in the margin from clutter, so only what is plainly no content goes:
// links that stand by themselves in the frame, labels and copyright lines beside them, and advertisements.

// htmlLabelBytes is the most text that is a mere label, as "Main menu" or "Follow us on".
const htmlLabelBytes = 24

// htmlWeight is how much text an element has.
type htmlWeight struct {
	own    int // but for links and lower headings
	linked int
}

// htmlPruner takes the navigation out of a page.
type htmlPruner struct {
	page    htmlWeight
	own     map[*html.Node]int  // text of the elements that have more than a label
	main    map[*html.Node]bool // what the page marks as its content, true, and what holds that, false
	dropped bool
}

// dropNavigation tells whether it has taken anything out.
func dropNavigation(doc *html.Node) bool {
	p := &htmlPruner{own: map[*html.Node]int{}, main: map[*html.Node]bool{}}
	p.page = p.weigh(doc, false, false)
	for n := range doc.Descendants() {
		if n.DataAtom != atom.Main && attribute(n, "role") != "main" {
			continue
		}
		p.main[n] = true
		for up := n.Parent; up != nil; up = up.Parent {
			if _, known := p.main[up]; known {
				break
			}
			p.main[up] = false
		}
	}
	p.find(doc, false)
	return p.dropped
}

// find looks for the parts of the frame below n.
func (p *htmlPruner) find(n *html.Node, inContent bool) {
	var next *html.Node
	for c := n.FirstChild; c != nil; c = next {
		next = c.NextSibling
		isMain, nearMain := p.main[c]
		switch {
		case c.Type != html.ElementNode || isDropped(c):
		case nearMain || c.DataAtom == atom.Html || c.DataAtom == atom.Body:
			p.find(c, inContent || isMain)
		case isPermalink(c):
			p.drop(c)
		case isAdvertisement(c) && p.isMinor(c):
			p.drop(c)
		case isNavigation(c, inContent) && p.isMinor(c):
			if w := p.weigh(
				c,
				false,
				true,
			); w.own <= htmlLabelBytes && !inContent && c.Parent != nil &&
				(w.linked > 0 || isSiteMargin(c)) {
				p.drop(c)
			}
		case !inContent && len(p.main) > 0 && c.DataAtom != atom.Article && p.isMinor(c):
			p.weigh(c, false, true)
		default:
			p.find(c, inContent || c.DataAtom == atom.Article)
		}
	}
}

// isMinor is false for what holds the page itself, as a menu does whose end tag is missing.
func (p *htmlPruner) isMinor(n *html.Node) bool { return p.own[n] == 0 || p.own[n]*2 < p.page.own }

// weigh measures the text of n, and if asked to thins it: blocks of links are taken out.
func (p *htmlPruner) weigh(n *html.Node, linked, thin bool) (w htmlWeight) {
	switch {
	case n.Type == html.TextNode:
		return weighText(n.Data, linked)
	case isDropped(n):
		return w
	case n.DataAtom == atom.A && hasAttribute(n, "href"):
		href := attribute(n, "href")
		linked = !strings.HasPrefix(href, "mailto:") && !strings.HasPrefix(href, "tel:")
	case n.DataAtom == atom.Tr && n.FirstChild != nil && n.FirstChild.DataAtom == atom.Th, n.DataAtom == atom.Pre:
		thin = false
	}
	var next *html.Node
	for c := n.FirstChild; c != nil; c = next {
		next = c.NextSibling
		inner := p.weigh(c, linked, thin)
		w.own, w.linked = w.own+inner.own, w.linked+inner.linked
	}
	if !thin && w.own > htmlLabelBytes {
		p.own[n] = w.own
	}
	switch n.DataAtom {
	case atom.H1:
		if w.own > 0 {
			w.own += htmlLabelBytes // the title of the page
		}
	case atom.H2, atom.H3, atom.H4, atom.H5, atom.H6:
		if w.own <= htmlLabelBytes {
			w.own = 0 // goes with its links, and stays with its text
		}
	case atom.Td, atom.Th:
		return w // the cells after it would shift
	}
	if thin && (IsBlockElement(n.DataAtom) || isLoneLink(n)) && w.own <= htmlLabelBytes && w.linked > w.own &&
		n.DataAtom != atom.Tr {
		p.drop(n)
		w.own = 0
	}
	return w
}

// isLoneLink tells a link that has its line to itself, between blocks.
func isLoneLink(n *html.Node) bool {
	if n.DataAtom != atom.A || !IsBlockElement(n.Parent.DataAtom) {
		return false
	}
	before, after := n.PrevSibling, n.NextSibling
	if before != nil && before.Type == html.TextNode && strings.TrimSpace(before.Data) == "" {
		before = before.PrevSibling
	}
	if after != nil && after.Type == html.TextNode && strings.TrimSpace(after.Data) == "" {
		after = after.NextSibling
	}
	return (before == nil || IsBlockElement(before.DataAtom)) && after != nil && IsBlockElement(after.DataAtom)
}

// weighText counts a digit as several letters: a telephone number is short, and no label.
func weighText(text string, linked bool) htmlWeight {
	n := 0
	for _, r := range text {
		switch {
		case unicode.IsDigit(r), r >= 0x2E80 && unicode.IsLetter(r): // a sign of East Asia is a syllable or a word
			n += 3
		case unicode.IsLetter(r):
			n++
		}
	}
	if linked || n < 120 && isCopyrightLine(text) {
		return htmlWeight{linked: n}
	}
	return htmlWeight{own: n}
}

func isCopyrightLine(text string) bool {
	text = strings.ToLower(strings.TrimSpace(text))
	return strings.HasPrefix(text, "©") || strings.HasPrefix(text,
		"copyright ©") || strings.HasPrefix(text, "copyright 20") ||
		strings.Contains(text, "all rights reserved")
}

func (p *htmlPruner) drop(n *html.Node) {
	blank(n)
	p.dropped = true
}

// blank replaces a node by a space.
func blank(n *html.Node) {
	n.Parent.InsertBefore(&html.Node{Type: html.TextNode, Data: " "}, n)
	n.Parent.RemoveChild(n)
}

// isNavigation tells parts of a page that are the same on every page.
func isNavigation(n *html.Node, inContent bool) bool {
	role := attribute(n, "role")
	switch {
	case n.DataAtom == atom.Nav, role == "navigation", role == "search", role == "menu", role == "menubar":
		return true
	case !IsBlockElement(n.DataAtom) || n.DataAtom == atom.Section || n.DataAtom == atom.Article:
		return false
	case inContent:
		return isCalled(
			n,
			"breadcrumb",
			"breadcrumbs",
			"pagination",
			"share",
			"sharing",
			"navbox",
			"related",
			"recommended",
			"trending",
			"promo",
		)
	}
	return isSiteMargin(n) || n.DataAtom == atom.Aside || n.DataAtom == atom.Header || role == "banner" ||
		role == "complementary" ||
		isCalled(
			n,
			"nav",
			"navbar",
			"navigation",
			"menu",
			"sidebar",
			"footer",
			"header",
			"masthead",
			"breadcrumb",
			"breadcrumbs",
			"pagination",
			"share",
			"sharing",
			"social",
			"related",
			"recommended",
			"trending",
			"popular",
			"promo",
			"skip",
		)
}

// isSiteMargin tells parts in which a label is no content even without a link beside it.
func isSiteMargin(n *html.Node) bool {
	return n.DataAtom == atom.Nav || attribute(n, "role") == "contentinfo" ||
		n.DataAtom == atom.Footer && n.Parent.DataAtom == atom.Body
}

// isAdvertisement tells the widgets of other companies, and notices about cookies.
func isAdvertisement(n *html.Node) bool {
	return n.DataAtom != atom.Section &&
		isCalled(
			n,
			"taboola",
			"outbrain",
			"adsbygoogle",
			"vjs",
			"onetrust",
			"cybotcookiebotdialog",
			"cookiebanner",
			"cookieconsent",
		) ||
		isCalled(n, "cookie", "cookies") && isCalled(n, "banner", "consent", "bar", "popup") && n.DataAtom == atom.Div
}

// isPermalink tells the sign that generators of manuals put behind each heading.
func isPermalink(n *html.Node) bool {
	text := strings.TrimSpace(firstText(n))
	return n.DataAtom == atom.A && n.FirstChild == n.LastChild && (text == "¶" || text == "#")
}

// isCalled tells whether one of the words is a word of the element's id or classes.
func isCalled(n *html.Node, words ...string) bool {
	names := strings.ToLower(attribute(n, "id") + " " + attribute(n, "class"))
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r < 'a' || r > 'z' }) {
		if slices.Contains(words, name) {
			return true
		}
	}
	return false
}
