package htmldoc

import (
	"slices"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const warnNeedsScripts = "the page needs JavaScript to show its content, and Granary runs no scripts; add a prerendered copy, or save the page as PDF"

// maxShellText is the maximum length in bytes of the text in the shell of a single-page application.
const maxShellText = 400

// maxPlaceholder is the length of the longest text that is dropped as a placeholder.
const maxPlaceholder = 120

// placeholder matches what a page shows until its scripts have run.
var placeholder = lazyregexp.New(
	`(?im)^(loading|please wait|wird geladen|chargement|cargando)(\.?$|\b[^.!]{0,30}(\.\.\.|…))|` +
		`\b(enable|requires?|needs?|without|turn on|activ\w+) javascript|javascript (is |must be |to be )?(required|disabled|enabled|aktiv)`,
)

// needsScripts reports whether a page is the shell of a single-page application: it has scripts, and
// its text is missing, or short and accompanied by a placeholder or an empty mount point.
func needsScripts(doc *html.Node, text string) bool {
	if len(text) > maxShellText {
		return false
	}
	var scripts, mountPoint bool
	for n := range doc.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		scripts = scripts || n.DataAtom == atom.Script && attribute(n, "type") != "application/ld+json"
		mountPoint = mountPoint || isEmptyMountPoint(n)
	}
	return scripts && (text == "" || mountPoint || placeholder.MatchString(text))
}

func isEmptyMountPoint(n *html.Node) bool {
	if n.Data != "app-root" &&
		!slices.Contains([]string{"app", "root", "__next", "__nuxt", "swagger-ui"}, attribute(n, "id")) {
		return false
	}
	for child := range n.Descendants() {
		if child.Type == html.TextNode && core.Collapse(child.Data) != "" {
			return false
		}
	}
	return true
}
