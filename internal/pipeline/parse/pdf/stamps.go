package pdf

import (
	"slices"

	"granary.dev/granary/internal/lazyregexp"
)

// A stamp is text that is put on a finished page: a watermark across it, or a notice that runs up its margin.

const (
	// minWatermarkSize is the font size, relative to the text below, from which a line may be a watermark.
	minWatermarkSize = 2.5
	// minRepeatedWatermarkSize replaces it for a line that covers no text. Slides repeat smaller titles.
	minRepeatedWatermarkSize = 4
	// minSlantedStampSize is the font size in points from which slanted text is not the label of an axis.
	minSlantedStampSize = 16
	// stampMarginShare is the share of a page's width, on each side, in which turned text is a stamp.
	stampMarginShare = 0.08
)

// setStamp keeps a line out of headings, tables, figures and the paragraphs around it.
func (l *pdfLine) setStamp() {
	l.stamp, l.offAxis, l.notHeading, l.startsParagraph = true, true, true, true
}

// markStamps finds the stamps among the lines of a page.
func (p *pdfPage) markStamps(lines []pdfLine) {
	page := p.rot.box(p.bounds)
	margin := stampMarginShare * page.width()
	body := bodySizeOf(lines)

	for i, l := range lines {
		var isStamp bool
		switch {
		case l.slanted:
			isStamp = l.size >= minSlantedStampSize || l.width() > page.width()/4
		case l.turn != 0:
			box := l.turn.box(l.box())
			isStamp = box.right < page.left+margin || box.left > page.right-margin
		case l.size >= minWatermarkSize*body && len(lines) <= maxFigureLines:
			isStamp = l.coversText(lines)
		}
		if isStamp {
			lines[i].setStamp()
		}
	}
}

// coversText reports whether several lines of much smaller text run through the letters of l.
func (l pdfLine) coversText(lines []pdfLine) bool {
	const minLines, minWidth = 2, 1.5 // in ems of l, which is more than a drop cap has

	covered := 0
	for _, other := range lines {
		isSmall := other.hasPosition() && minWatermarkSize*other.size <= l.size
		inHeight := other.base > l.base && other.base < l.base+lineAscent*l.size
		if isSmall && inHeight && l.box().intersection(other.box()).width() > max(minWidth*l.size, l.width()/3) {
			covered++
		}
	}
	return covered >= minLines && l.cells == nil
}

// bodySizeOf returns the font size that most text of some lines has.
func bodySizeOf(lines []pdfLine) (body float32) {
	bytes := map[float32]int{}
	for _, l := range lines {
		if size := roundSize(l.size); l.hasPosition() && l.table == nil {
			bytes[size] += len(l.text)
			if bytes[size] > bytes[body] {
				body = size
			}
		}
	}
	return body
}

// statusStamp matches the stamps that change what a page means, even if every page has them.
var statusStamp = lazyregexp.New(
	`(?i)\b(cancel|void|(un)?paid|overdue|past due|reject|approved|storn|bezahlt|annul|anulad|pay[ée]|paga[dt])`,
)

// isWatermark reports whether a stamp that is on some of the pages says the same about all. A long document may lack
// it on its cover.
func (l pdfLine) isWatermark(stamped, pages int) bool {
	inMargin := l.turn != 0 && !l.slanted
	return (inMargin || stamped >= pages-pages/10) && !statusStamp.MatchString(l.text)
}

// dropRepeatedStamps keeps each watermark only on the first page that has it, because "Draft" is worth finding once.
// Any other stamp stays once on each of its pages.
// It also recognizes a level watermark on the pages where it covers no text.
func dropRepeatedStamps(pages [][]pdfLine) {
	type key struct {
		text string
		size float32
	}

	body := rankFontSizes(pages).body
	isStamp, repeats := map[key]bool{}, map[key]int{}
	for _, lines := range pages {
		for _, l := range lines {
			k := key{l.text, l.size}
			if body > 0 && l.size >= minRepeatedWatermarkSize*body && runeCount(l.text) > 1 {
				repeats[k]++
			}
			if l.stamp || repeats[k] >= max(minRepeats, len(pages)/2) {
				isStamp[k] = true
			}
		}
	}
	if len(isStamp) == 0 {
		return
	}

	stamped := map[key][]int{} // the indexes of its pages
	for i, lines := range pages {
		for _, l := range lines {
			if k := (key{l.text, l.size}); isStamp[k] {
				stamped[k] = append(stamped[k], i)
			}
		}
	}
	for k, indexes := range stamped {
		stamped[k] = slices.Compact(indexes)
	}

	keptOn := map[key]int{}
	for i, lines := range pages {
		var first []pdfLine
		lines = slices.DeleteFunc(lines, func(l pdfLine) bool {
			k := key{l.text, l.size}
			if !isStamp[k] || !l.stamp && l.size < minWatermarkSize*body {
				return false
			}
			if last, seen := keptOn[k]; !seen || last < i && !l.isWatermark(len(stamped[k]), len(pages)) {
				keptOn[k] = i
				l.setStamp()
				first = append(first, l)
			}
			return true
		})
		pages[i] = append(lines, first...)
	}
}
