package core

import (
	"slices"
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline"
)

// A reader knows its links as ranges of the text that it has read. That text is then trimmed, numbered, or laid out as
// a table. The functions here find the links again in the finished blocks, so that links cannot change any text. A
// link whose place is in doubt is dropped.

// LinkedText is a text of the source with its links, in order.
type LinkedText struct {
	Text  string
	Links []pipeline.Link
}

func (t LinkedText) hasLinks() bool { return len(t.Links) > 0 }

// isLinkTarget reports whether a URL is worth keeping: it is not too long, and leads out of its document.
func isLinkTarget(url string) bool {
	return url != "" && url[0] != '#' && len(url) <= pipeline.MaxURLBytes
}

// Linked returns the text so far with the links of its blocks.
func (b *Builder) Linked() LinkedText { return LinkedText{b.Text.String(), linksOf(b.Blocks, 0)} }

// linksOf returns the links of blocks, with offsets from an origin in the document's text.
func linksOf(blocks []pipeline.Block, origin int) (links []pipeline.Link) {
	for _, b := range blocks {
		for _, l := range b.Links {
			l.Start += b.Start - origin
			l.End += b.Start - origin
			links = append(links, l)
		}
	}
	return links
}

// skeleton is a text without the characters that layout adds or removes, such as white space and hyphens.
type skeleton struct {
	text    string
	offsets []int32 // of each byte of text, in the original
}

func isLayoutRune(r rune) bool {
	const graphemeJoiner = '\u034F'
	return r == '-' || r == '|' || r == utf8.RuneError || r == graphemeJoiner || r == ' ' || !unicode.IsPrint(r)
}

// skeletonOf returns the skeleton of a text that begins at an offset.
func skeletonOf(text string, offset int) skeleton {
	kept, offsets := make([]byte, 0, len(text)), make([]int32, 0, len(text))
	for at, r := range text {
		if isLayoutRune(r) {
			continue
		}
		for i := range utf8.RuneLen(r) {
			kept = append(kept, text[at+i])
			offsets = append(offsets, int32(offset+at+i))
		}
	}
	return skeleton{string(kept), offsets}
}

// rangeOf returns where the skeleton has the anchor text of a link of its original.
func (s skeleton) rangeOf(l pipeline.Link) (start, end int) {
	start, _ = slices.BinarySearch(s.offsets, int32(l.Start))
	end, _ = slices.BinarySearch(s.offsets, int32(l.End))
	return start, end
}

// link is the inverse of rangeOf, for a range that is not empty.
func (s skeleton) link(start, end int, url string) pipeline.Link {
	return pipeline.Link{Start: int(s.offsets[start]), End: int(s.offsets[end-1]) + 1, URL: url}
}

// match returns the links of some texts as links of the skeleton's original, if that has all of the texts in order.
// It works backwards, because a list's number or a column's name comes before the text.
func (s skeleton) match(texts ...LinkedText) (links []pipeline.Link, ok bool) {
	at := len(s.text)
	for _, t := range slices.Backward(texts) {
		source := skeletonOf(t.Text, 0)
		if at = strings.LastIndex(s.text[:at], source.text); at < 0 {
			return nil, false
		}

		for _, l := range t.Links {
			if start, end := source.rangeOf(l); start < end {
				links = append(links, s.link(at+start, at+end, l.URL))
			}
		}
	}
	return links, true
}

// AttachLinks gives each link, whose offsets are in the document's text, to the block in which it starts.
func AttachLinks(blocks []pipeline.Block, links ...pipeline.Link) {
	for _, l := range links {
		i := sort.Search(len(blocks), func(i int) bool { return blocks[i].End > l.Start })
		if i == len(blocks) || l.Start < blocks[i].Start || l.Start >= l.End || !isLinkTarget(l.URL) {
			continue
		}

		b := &blocks[i]
		l.Start, l.End = l.Start-b.Start, min(l.End, b.End)-b.Start
		b.Links = append(b.Links, l)
	}
}

// LinkText adds the links of a paragraph to the text from an offset on, which was made of it. A caller can
// defer it before adding the paragraph.
func (b *Builder) LinkText(from int, source LinkedText) {
	if source.hasLinks() {
		links, _ := skeletonOf(b.Text.String()[from:], from).match(source)
		AttachLinks(b.Blocks, links...)
	}
}

// LinkTable is [Builder.LinkText] for the cells of a table. It compares whole rows, because a column often has the
// same anchor text in each of them.
func (b *Builder) LinkTable(from int, rows [][]LinkedText) {
	hasLinks := func(row []LinkedText) bool { return slices.ContainsFunc(row, LinkedText.hasLinks) }
	if !slices.ContainsFunc(rows, hasLinks) {
		return
	}

	var lines []skeleton
	for line := range strings.Lines(b.Text.String()[from:]) {
		if HasText(line) {
			lines = append(lines, skeletonOf(line, from))
		}
		from += len(line)
	}

	// A row is usually on the next line. It is on one before if header rows, whose names each line repeats, took that.
	steps := []int{0, -1, -2, -3, 1, 2, 3, 4, 5, 6, 7, 8}
	next := 0
	for _, row := range rows {
		if !slices.ContainsFunc(row, func(cell LinkedText) bool { return HasText(cell.Text) }) {
			continue
		}

		for _, step := range steps {
			at := next + step
			if at < 0 || at >= len(lines) {
				continue
			}
			if links, ok := lines[at].match(row...); ok {
				AttachLinks(b.Blocks, links...)
				next = at + 1
				break
			}
		}
	}
}

const (
	// The bytes around an anchor text that must agree to tell it from its repetitions, and how many are compared on
	// each side.
	minLinkContext = 8
	maxLinkContext = 64

	// maxLinkSearch bounds the product of a page's links and bytes.
	maxLinkSearch = 32 << 20
)

// LinkPage adds the links of a page to its blocks in a document's text. They may have its parts in another order.
func LinkPage(text string, blocks []pipeline.Block, page LinkedText) {
	if !page.hasLinks() || len(blocks) == 0 {
		return
	}

	from, to := blocks[0].Start, blocks[len(blocks)-1].End
	source, target := skeletonOf(page.Text, 0), skeletonOf(text[from:to], from)
	affordable := maxLinkSearch / (len(page.Text) + to - from)

	for _, l := range page.Links[:min(len(page.Links), affordable)] {
		start, end := source.rangeOf(l)
		if at := findAnchor(source.text, start, end, target.text); at >= 0 {
			AttachLinks(blocks, target.link(at, at+end-start, l.URL))
		}
	}
}

// findAnchor returns the place of source[start:end] in target, or -1.
func findAnchor(source string, start, end int, target string) int {
	anchor := source[start:end]
	if anchor == "" {
		return -1
	}

	var places []int
	best, bestContext := -1, minLinkContext-1
	for at := 0; ; at += len(anchor) {
		gap := strings.Index(target[at:], anchor)
		if gap < 0 {
			break
		}
		at += gap
		places = append(places, at)

		context := commonSuffix(source[:start], target[:at]) + commonPrefix(source[end:], target[at+len(anchor):])
		if context > bestContext {
			best, bestContext = at, context
		} else if context == bestContext {
			best = -1
		}
	}

	// In a table, the names of columns replace the context, but the order stays.
	if best < 0 && len(places) == strings.Count(source, anchor) {
		return places[strings.Count(source[:start], anchor)]
	}
	return best
}

func commonPrefix(a, b string) (n int) {
	for n < min(len(a), len(b), maxLinkContext) && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b string) (n int) {
	for n < min(len(a), len(b), maxLinkContext) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

// LimitLinks puts the links of a result in order, and applies the bounds of package pipeline.
func LimitLinks(p *pipeline.Parsed) {
	count, bytes := 0, 0
	isOver := func() bool { return count > pipeline.MaxLinks || bytes > pipeline.MaxLinksBytes }

	for i := range p.Blocks {
		b := &p.Blocks[i]
		slices.SortStableFunc(b.Links, func(x, y pipeline.Link) int { return x.Start - y.Start })

		var kept []pipeline.Link
		for _, l := range b.Links {
			count++
			bytes += len(l.URL)
			if !isOver() && isValidLink(p.Text[b.Start:b.End], l) {
				l.End = l.Start + len(clip.Bytes(p.Text[b.Start+l.Start:b.Start+l.End], pipeline.MaxLinkTextBytes))
				kept = append(kept, l)
			}
		}
		b.Links = kept
	}

	if isOver() {
		p.Warnings = append(p.Warnings, "the file has too many links, so the addresses of the last ones were skipped")
	}
}

// isValidLink reports whether a link covers whole characters of the text of its block.
func isValidLink(text string, l pipeline.Link) bool {
	isInside := 0 <= l.Start && l.Start < l.End && l.End <= len(text)
	return isInside && utf8.ValidString(text[l.Start:l.End]) && isLinkTarget(l.URL) && utf8.ValidString(l.URL)
}
