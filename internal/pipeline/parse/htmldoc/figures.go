package htmldoc

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// pageFigures finds the pictures of a page while its blocks are built. Its methods accept a nil receiver.
type pageFigures struct {
	b       *core.Builder
	images  map[*html.Node]core.PictureUse // those whose picture is part of the source
	pending []core.PictureUse              // in the text that is not yet a block
}

// findImages returns the pictures of a page with their captions, or nil if it has none. It runs before the main
// content is selected, which removes the captions of photos.
func findImages(b *core.Builder, doc *html.Node, selected selection) *pageFigures {
	if b.Pictures == nil {
		return nil
	}
	b.Pictures.Uses = nil // of an earlier attempt

	f := &pageFigures{b: b, images: map[*html.Node]core.PictureUse{}}
	captioned := map[*html.Node]bool{}
	for n := range doc.Descendants() {
		if n.DataAtom != atom.Img {
			continue
		}
		picture, ok := b.Job.LinkedPicture(attribute(n, "src"))
		if role := attribute(n, "role"); !ok || role == "presentation" || role == "none" {
			continue
		}

		use := core.PictureUse{
			EmbeddedPicture: picture,
			Alt:             altText(n),
			Shown: picture.ScaledTo(
				cmp.Or(styleOf(n, "width"), attribute(n, "width")),
				cmp.Or(styleOf(n, "height"), attribute(n, "height")),
			),
		}

		// The pictures of one <figure> share its caption, which must not be repeated.
		if figure := enclosingFigure(n); figure != nil && !captioned[figure] && use.IsLarge() {
			captioned[figure] = true
			use.Caption = captionOf(figure, selected)
		}
		f.images[n] = use
	}

	if len(f.images) == 0 {
		return nil
	}
	return f
}

// altText returns the alternative text of an image, unless that is only a file name.
func altText(img *html.Node) string {
	text := core.Collapse(visibleText(cmp.Or(attribute(img, "alt"), attribute(img, "title"))))
	if slices.Contains([]string{".png", ".jpg", ".jpeg", ".gif", ".webp"}, strings.ToLower(path.Ext(text))) {
		return ""
	}
	return text
}

func enclosingFigure(n *html.Node) *html.Node {
	for outer := range n.Ancestors() {
		if outer.DataAtom == atom.Figure {
			return outer
		}
	}
	return nil
}

// captionOf returns the text of a figure's caption, unless the exclude selector matches any of it.
func captionOf(figure *html.Node, selected selection) string {
	for c := range figure.ChildNodes() {
		if c.DataAtom != atom.Figcaption || isDropped(c) {
			continue
		}
		if selected.exclude.Match(c) || outermostMatches(c, selected.exclude) != nil {
			return ""
		}
		return textOf(c)
	}
	return ""
}

// visit records n if it is a picture.
func (f *pageFigures) visit(n *html.Node) {
	if f == nil {
		return
	}
	if use, ok := f.images[n]; ok {
		f.pending = append(f.pending, use)
	}
}

// visitInside records the pictures in a table or heading, which has been added as one block.
func (f *pageFigures) visitInside(n *html.Node) {
	if f == nil {
		return
	}
	f.visitChildren(n)
	f.place()
}

func (f *pageFigures) visitChildren(n *html.Node) {
	first := len(f.pending)
	for c := range n.ChildNodes() {
		if !isDropped(c) {
			f.visit(c)
			f.visitChildren(c)
		}
	}

	isCellOrRow := n.DataAtom == atom.Td || n.DataAtom == atom.Th || n.DataAtom == atom.Tr
	lacksLabel := func(use core.PictureUse) bool { return use.Label == "" }
	if isCellOrRow && slices.ContainsFunc(f.pending[first:], lacksLabel) {
		core.LabelPictures(f.pending[first:], textOf(n))
	}
}

// place puts the pending pictures after the last block, so that none splits a paragraph.
func (f *pageFigures) place() {
	if f == nil {
		return
	}
	for _, use := range f.pending {
		use.At = len(f.b.Blocks)
		f.b.Pictures.Add(use)
	}
	f.pending = nil
}
