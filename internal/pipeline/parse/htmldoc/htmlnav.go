package htmldoc

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// A site surrounds a page's content with menus, sidebars, a header and a footer. No rule can distinguish an
// address or a side note there from clutter, so only obvious boilerplate is removed: standalone links, the
// labels and copyright lines next to them, and advertisements.

// maxLabelBytes is the maximum length of a label, such as "Main menu" or "Follow us on".
const maxLabelBytes = 24

// htmlWeight measures the text of an element. See [weighText].
type htmlWeight struct {
	own    int // text outside of links and short subheadings
	linked int
}

// htmlPruner removes the navigation from a page.
type htmlPruner struct {
	page    htmlWeight
	own     map[*html.Node]int  // unlinked text weight of the elements that have more than a label
	main    map[*html.Node]bool // true for elements marked as main content, false for their ancestors
	dropped bool
}

// dropNavigation removes a page's navigation, and reports whether it removed anything.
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

// find finds and removes the navigation below n.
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
			); w.own <= maxLabelBytes && !inContent && c.Parent != nil &&
				(w.linked > 0 || isSiteMenuOrFooter(c)) {
				p.drop(c)
			}
		case !inContent && len(p.main) > 0 && c.DataAtom != atom.Article && p.isMinor(c):
			p.weigh(c, false, true)
		default:
			p.find(c, inContent || c.DataAtom == atom.Article)
		}
	}
}

// isMinor reports whether n has less than half of the page's text. It protects content that is inside a menu
// with a missing end tag.
func (p *htmlPruner) isMinor(n *html.Node) bool { return p.own[n] == 0 || p.own[n]*2 < p.page.own }

// weigh measures the text of n. With prune, it also removes blocks that consist mostly of links.
func (p *htmlPruner) weigh(n *html.Node, linked, prune bool) (w htmlWeight) {
	switch {
	case n.Type == html.TextNode:
		return weighText(n.Data, linked)
	case isDropped(n):
		return w
	case n.DataAtom == atom.A && hasAttribute(n, "href"):
		href := attribute(n, "href")
		linked = !strings.HasPrefix(href, "mailto:") && !strings.HasPrefix(href, "tel:")
	case n.DataAtom == atom.Tr && n.FirstChild != nil && n.FirstChild.DataAtom == atom.Th, n.DataAtom == atom.Pre:
		prune = false
	}
	var next *html.Node
	for c := n.FirstChild; c != nil; c = next {
		next = c.NextSibling
		inner := p.weigh(c, linked, prune)
		w.own, w.linked = w.own+inner.own, w.linked+inner.linked
	}
	if !prune && w.own > maxLabelBytes {
		p.own[n] = w.own
	}
	switch n.DataAtom {
	case atom.H1:
		if w.own > 0 {
			w.own += maxLabelBytes // the title of the page
		}
	case atom.H2, atom.H3, atom.H4, atom.H5, atom.H6:
		if w.own <= maxLabelBytes {
			w.own = 0 // the heading is removed with links below it, and kept with text
		}
	case atom.Td, atom.Th:
		return w // removing a cell would shift the following ones
	}
	if prune && (IsBlockElement(n.DataAtom) || isStandaloneLink(n)) && w.own <= maxLabelBytes && w.linked > w.own &&
		n.DataAtom != atom.Tr {
		p.drop(n)
		w.own = 0
	}
	return w
}

// isStandaloneLink reports whether n is a link on a line of its own, between blocks.
func isStandaloneLink(n *html.Node) bool {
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

// weighText measures text in letters. A digit counts as three, so that a phone number is not mistaken for a
// label.
func weighText(text string, linked bool) htmlWeight {
	n := 0
	for _, r := range text {
		switch {
		case unicode.IsDigit(r), r >= 0x2E80 && unicode.IsLetter(r): // a CJK character is a syllable or a word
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
	replaceWithSpace(n)
	p.dropped = true
}

// replaceWithSpace replaces a node by a space.
func replaceWithSpace(n *html.Node) {
	n.Parent.InsertBefore(&html.Node{Type: html.TextNode, Data: " "}, n)
	n.Parent.RemoveChild(n)
}

// isNavigation reports whether n is marked as something that a site repeats on every page, such as a menu.
func isNavigation(n *html.Node, inContent bool) bool {
	role := attribute(n, "role")
	switch {
	case n.DataAtom == atom.Nav, role == "navigation", role == "search", role == "menu", role == "menubar":
		return true
	case !IsBlockElement(n.DataAtom) || n.DataAtom == atom.Section || n.DataAtom == atom.Article:
		return false
	case inContent:
		return hasClassOrIDWord(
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
	return isSiteMenuOrFooter(n) || n.DataAtom == atom.Aside || n.DataAtom == atom.Header || role == "banner" ||
		role == "complementary" ||
		hasClassOrIDWord(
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

// isSiteMenuOrFooter reports whether n is the site's menu or footer, where a label is boilerplate even without a link
// next to it.
func isSiteMenuOrFooter(n *html.Node) bool {
	return n.DataAtom == atom.Nav || attribute(n, "role") == "contentinfo" ||
		n.DataAtom == atom.Footer && n.Parent.DataAtom == atom.Body
}

// isAdvertisement reports whether n is a third-party widget or a cookie notice.
func isAdvertisement(n *html.Node) bool {
	return n.DataAtom != atom.Section &&
		hasClassOrIDWord(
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
		hasClassOrIDWord(n, "cookie", "cookies") && hasClassOrIDWord(n, "banner", "consent", "bar", "popup") &&
			n.DataAtom == atom.Div
}

// isPermalink reports whether n is the "¶" or "#" link that documentation generators put after each heading.
func isPermalink(n *html.Node) bool {
	text := strings.TrimSpace(firstText(n))
	return n.DataAtom == atom.A && n.FirstChild == n.LastChild && (text == "¶" || text == "#")
}

// hasClassOrIDWord reports whether the element's id or classes contain one of the words.
func hasClassOrIDWord(n *html.Node, words ...string) bool {
	names := strings.ToLower(attribute(n, "id") + " " + attribute(n, "class"))
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r < 'a' || r > 'z' }) {
		if slices.Contains(words, name) {
			return true
		}
	}
	return false
}
