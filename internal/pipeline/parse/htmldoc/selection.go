package htmldoc

import (
	"errors"

	"github.com/andybalholm/cascadia"
	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/pagerules"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const warnNoMatch = "the include selector matches nothing on this page, so it was ignored"

// selection says which parts of a page are read. The zero value reads all.
type selection struct {
	mainContent      bool // leave out navigation and boilerplate
	include, exclude cascadia.SelectorGroup
}

// selectionOf reads the page rules from the declared media type. Embedded HTML has no site navigation, so it is
// read whole.
func selectionOf(j *core.Job) (selection, error) {
	rules, err := pagerules.Of(j.In.MediaType)
	include, includeErr := pagerules.Compile(rules.Include)
	exclude, excludeErr := pagerules.Compile(rules.Exclude)
	if err := errors.Join(err, includeErr, excludeErr); err != nil {
		return selection{}, core.Failf(core.ReasonUnsupported, "the media type is invalid: %v", err)
	}
	return selection{mainContent: j.Depth == 0 && !rules.WholePage, include: include, exclude: exclude}, nil
}

// apply removes the parts that are not selected, and reports whether a heuristic removed anything.
func (s selection) apply(doc *html.Node, head *Head) (guessed bool) {
	included := outermostMatches(doc, s.include) // first, because selectors may refer to what is excluded
	for _, n := range outermostMatches(doc, s.exclude) {
		replaceWithSpace(n)
	}
	if head.noMatch = s.include != nil && included == nil; included != nil {
		keepOnly(doc, included)
		return false
	}
	if !s.mainContent {
		return false
	}
	guessed = keepArticle(doc, *head) || dropSideTeasers(doc)
	return dropNavigation(doc) || guessed
}

func outermostMatches(n *html.Node, selectors cascadia.SelectorGroup) (matches []*html.Node) {
	for c := n.FirstChild; c != nil && selectors != nil; c = c.NextSibling {
		if c.Type == html.ElementNode && selectors.Match(c) {
			matches = append(matches, c)
		} else {
			matches = append(matches, outermostMatches(c, selectors)...)
		}
	}
	return matches
}

// keepOnly replaces a page by those of the nodes that are still in it, each as a block.
func keepOnly(doc *html.Node, nodes []*html.Node) {
	main := &html.Node{Type: html.ElementNode, DataAtom: atom.Main, Data: "main"}
	for _, n := range nodes {
		root := n
		for root.Parent != nil {
			root = root.Parent
		}
		if root == doc {
			block := &html.Node{Type: html.ElementNode, DataAtom: atom.Div, Data: "div"}
			n.Parent.RemoveChild(n)
			block.AppendChild(n)
			main.AppendChild(block)
		}
	}
	for doc.FirstChild != nil {
		doc.RemoveChild(doc.FirstChild)
	}
	doc.AppendChild(main)
}
