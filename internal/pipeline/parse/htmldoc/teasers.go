package htmldoc

import (
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// A page that is no article keeps its side columns, which may have an address or opening hours. But a list of
// teasers there describes other pages, and would make this one match their searches.

// minTeasers is the length of the shortest list. A single linked heading may be a part of the page.
const minTeasers = 2

// dropSideTeasers removes lists of teasers from the side columns of a page that has text of its own. It reports
// whether it removed any.
func dropSideTeasers(doc *html.Node) (dropped bool) {
	// Most pages have no side column, and need not be measured.
	hasSideColumn := false
	for n := range doc.Descendants() {
		if hasSideColumn = isSideColumn(n); hasSideColumn {
			break
		}
	}
	if !hasSideColumn {
		return false
	}

	page := measure(doc, false)
	sideProse := page.proseOf(func(r *region) bool { return isSideColumn(r.node) })
	if ownProse := page.prose - sideProse; ownProse < minArticle || ownProse < sideProse {
		return false
	}

	page.walk(func(r *region) bool {
		if !isSideColumn(r.node) {
			return true
		}
		if teasers := r.teasers(); len(teasers) >= minTeasers {
			for _, part := range slices.Concat(teasers...) {
				replaceWithSpace(part.node)
			}
			dropped = true
		}
		return false
	})
	return dropped
}

// isSideColumn reports whether n is marked as a side column, or as a box of other pages.
func isSideColumn(n *html.Node) bool {
	switch n.DataAtom {
	case atom.Aside:
		return true
	case atom.Div, atom.Section, atom.Ul, atom.Td:
		// A wrapper of the whole page may have a class such as "has-sidebar".
		isNamed := hasClassOrIDWord(n, "sidebar", "related", "recommended", "trending", "popular") &&
			!hasClassOrIDWord(n, "has", "with", "no") && !isSection(n)
		return isNamed || attribute(n, "role") == "complementary"
	}
	return false
}

// teasers returns the teasers below r, each as a linked headline and the siblings that summarize its page.
func (r *region) teasers() (found [][]*region) {
	for rest := r.children; len(rest) > 0; {
		if !rest[0].isLinkedHeadline() {
			found = append(found, rest[0].teasers()...)
			rest = rest[1:]
			continue
		}

		end := 1
		for end < len(rest) && !isHeading(rest[end].node) && !rest[end].isLinkedHeadline() {
			end++
		}
		if isSummary(rest[1:end]) {
			found = append(found, rest[:end])
		}
		rest = rest[end:]
	}
	return found
}

// isLinkedHeadline reports whether r is a headline that links to another page, or a wrapper of one.
func (r *region) isLinkedHeadline() bool {
	if r.total.own > 0 {
		return false
	}
	if isHeadline(r.node) {
		return !linksWithinPage(r.node)
	}
	return len(r.children) == 1 && r.children[0].isLinkedHeadline()
}

// isSummary reports whether parts are a few sentences, unlike an address, a table or a long text.
func isSummary(parts []*region) bool {
	size, hasSentence := 0, false
	for _, part := range parts {
		size += part.total.own
		if part.data > 0 || size > maxTeaser {
			return false
		}
		last, _ := utf8.DecodeLastRuneInString(strings.TrimRight(textOf(part.node), ` ]"”`))
		hasSentence = hasSentence || part.total.own > maxLabelBytes && strings.ContainsRune(".!?…。", last)
	}
	return hasSentence
}
