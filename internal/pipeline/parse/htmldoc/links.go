package htmldoc

import (
	"net/url"
	"path"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// hrefOf returns an element's URL without the white space that browsers ignore.
func hrefOf(n *html.Node) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' || r == '\n' || r == '\r' {
			return -1
		}
		return r
	}, strings.TrimSpace(attribute(n, "href")))
}

// linkedTextOf returns the text below n with its links. href is that of a link around n, if any.
func linkedTextOf(n *html.Node, href string) core.LinkedText {
	w := htmlWalk{style: runStyle(n, core.RunStyle{}), href: href}
	_ = w.children(n) // only a builder fails
	return w.inline.Linked()
}

// linkedRows returns the caption and the rows of a table, or nil if it has no links.
func linkedRows(table *html.Node) (rows [][]core.LinkedText) {
	if !hasElements(table, 1, atom.A) {
		return nil
	}

	for c := range table.ChildNodes() {
		if c.DataAtom == atom.Caption {
			rows = append(rows, []core.LinkedText{linkedTextOf(c, "")})
		}
	}

	for tr := range rowsOfTable(table) {
		var row []core.LinkedText
		for c := range tr.ChildNodes() {
			if c.Type == html.ElementNode && !isDropped(c) && !hasLigatureIcon(c) {
				row = append(row, linkedTextOf(c, ""))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// resolveLinks applies the URL of a page's <base> to its links. They stay relative if that is.
func resolveLinks(blocks []pipeline.Block, baseURL string) {
	base, err := url.Parse(baseURL)
	if baseURL == "" || len(baseURL) > pipeline.MaxURLBytes || err != nil {
		return
	}

	for _, b := range blocks {
		for i, l := range b.Links {
			switch target, err := url.Parse(l.URL); {
			case err != nil || target.IsAbs():
			case base.Host != "" || path.IsAbs(base.Path) || path.IsAbs(l.URL):
				b.Links[i].URL = base.ResolveReference(target).String()
			default: // package url would take a base such as "../" to start at the root
				folder, _ := path.Split(base.EscapedPath())
				b.Links[i].URL = folder + l.URL
			}
		}
	}
}
