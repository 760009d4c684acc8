package htmldoc

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
)

// boilerplateKind classifies an element of an article page by its tag, role, id and classes.
type boilerplateKind uint8

const (
	content        boilerplateKind = iota
	margin                         // an aside, footer or form, which is content inside the article's body
	furniture                      // menus, promotions, bylines and the captions of photos
	readerComments                 // may be longer than the article
)

func boilerplateKindOf(n *html.Node) boilerplateKind {
	kind, names := content, attribute(n, "class")
	switch n.DataAtom {
	case atom.Html,
		atom.Body,
		atom.Main,
		atom.Tr,
		atom.Td,
		atom.Th,
		atom.H1,
		atom.H2,
		atom.H3,
		atom.H4,
		atom.H5,
		atom.H6:
		return content
	case atom.Nav, atom.Dialog:
		return furniture
	case atom.Aside, atom.Footer, atom.Form:
		kind = margin
	}
	switch attribute(n, "role") {
	case "navigation", "complementary", "contentinfo", "dialog", "banner", "search":
		return furniture
	}
	if isPhotoCaption(n) {
		return furniture
	}
	if !isSection(n) {
		names += " " + attribute(n, "id")
	}
	for name := range strings.FieldsSeq(names) {
		if !strings.HasPrefix(name, "tag-") && !strings.HasPrefix(name, "category-") &&
			!strings.HasPrefix(name, "has-") &&
			!strings.Contains(name, "embed") {
			kind = max(kind, kindOfName(name))
		}
	}
	return kind
}

// isSection reports whether n is a section of a generated manual, whose id repeats its heading.
func isSection(n *html.Node) bool {
	class := attribute(n, "class")
	return strings.HasPrefix(class, "sect") ||
		n.DataAtom == atom.Section && (class == "" || strings.HasPrefix(class, "level"))
}

// numberedCaption matches captions that the text can refer to, such as "Figure 3".
var numberedCaption = lazyregexp.New(`^\pL{1,12}\.? ?\d{1,3}\b`)

// isPhotoCaption reports whether n is the unnumbered caption of a picture.
func isPhotoCaption(n *html.Node) bool {
	if n.DataAtom != atom.Figcaption && !strings.Contains(strings.ToLower(attribute(n, "class")), "caption") {
		return false
	}
	hasPicture := func(n *html.Node) bool {
		left := 64 // bounds the work if a page has many captions
		for c := range n.Descendants() {
			left--
			if left == 0 || c.DataAtom == atom.Table || c.DataAtom == atom.Pre {
				break
			}
			if c.DataAtom == atom.Img || c.DataAtom == atom.Picture || c.DataAtom == atom.Video {
				return true
			}
		}
		return false
	}
	return hasPicture(n.Parent) && !hasMoreText(n, maxOutside) && !numberedCaption.MatchString(textOf(n))
}

// kindOfName classifies an id or a class by its words, which punctuation or capitals separate.
func kindOfName(name string) boilerplateKind {
	kind, from, afterLower := content, 0, false
	for i, r := range name {
		if letter := unicode.IsLetter(r); !letter || afterLower && unicode.IsUpper(r) {
			kind = max(kind, kindOfWord(name[min(from, i):i]))
			if from = i; !letter {
				from += utf8.RuneLen(r)
			}
		}
		afterLower = unicode.IsLower(r)
	}
	return max(kind, kindOfWord(name[min(from, len(name)):]))
}

func kindOfWord(word string) boilerplateKind {
	switch strings.ToLower(word) {
	case "comments", "comment", "commentlist", "disqus", "respond":
		return readerComments
	case "nav", "navbar", "navigation", "menu", "breadcrumb", "breadcrumbs", "pagination", "pager", "sidebar",
		"footer", "masthead", "share", "sharing", "sharedaddy", "social", "follow", "related", "relatedposts",
		"recommended", "trending", "popular", "teaser", "promo", "newsletter", "subscribe", "subscription",
		"signup", "login", "cta", "popup", "rollover", "modal", "cookie", "consent", "ad", "ads", "advert",
		"advertisement", "sponsored", "outbrain", "taboola", "byline", "author", "bio", "meta", "tags",
		"timestamp", "credit", "copyright", "gallery", "slideshow":
		return furniture
	}
	return content
}
