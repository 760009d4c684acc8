package pdf

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// maxFootnoteSize is relative to the body's font.
const maxFootnoteSize = 0.93

var (
	footnoteStart = lazyregexp.New(`^(\^?\(?\d{1,3}\)?[ .\pL]|[*†‡¹²³⁴⁵⁶⁷⁸⁹])`)
	// sentenceEnd matches the last word of a sentence, with its footnote mark. Abbreviations are too short to
	// match.
	sentenceEnd  = lazyregexp.New(`(([\pL\d]{3}|\))[.!?]["'”’)]*(\^\d+|\d{1,2})?( |$))|[.!?:]["'”’)]*$|[。！？]`)
	footnoteMark = lazyregexp.New(`[\^ ]?\d{1,3}$`)
)

// finishSentence completes a sentence that the footnotes of page or a header of the next page interrupt, by moving
// its end from the next page.
func (w spellingCounts) finishSentence(page, next []pdfLine) {
	const maxLines = 8 // searched for the end of the sentence

	// Skip a running header that was kept.
	start := slices.IndexFunc(next, func(l pdfLine) bool { return !l.notHeading && !l.isEmpty() })
	if start < 0 {
		return
	}
	rest := next[start:min(len(next), start+maxLines)]

	last := interruptedLine(page, rest[0], start > 0)
	if last == nil {
		return
	}

	// Nothing is moved unless the sentence ends within the same block of running text.
	texts := []string{last.text}
	for i, l := range rest {
		if !isRunningText(l, last.size) || i > 0 && !rest[i-1].continuesBlock(l) {
			return
		}
		end := sentenceEnd.FindStringIndex(l.text)
		if end == nil {
			texts = append(texts, l.text)
			continue
		}

		last.text = w.join(append(texts, strings.TrimSpace(l.text[:end[1]])), " ")
		for k := range i {
			rest[k].text = ""
		}
		rest[i].text = l.text[end[1]:]
		return
	}
}

// isRunningText reports whether l is a line of an ordinary paragraph in the given font size.
func isRunningText(l pdfLine, size float32) bool {
	emphasized := l.bold || l.level != 0
	return l.hasPosition() && !l.isTabular() && !emphasized && roundSize(l.size) == roundSize(size)
}

// interruptedLine returns the last line above the footnotes of a page, if its sentence continues with the line
// next, and footnotes or a header are between them. Otherwise it returns nil.
func interruptedLine(page []pdfLine, next pdfLine, belowHeader bool) *pdfLine {
	const (
		// A line that was wrapped at the margin is about as wide as the next, and wider than a label.
		minFullWidthRatio = 0.9
		minFullWidth      = 25 // ems
	)

	// Find the small print at the end of the page. A running footer that was kept counts too.
	isNote := func(l pdfLine) bool { return l.table == nil && (l.notHeading || l.size < maxFootnoteSize*next.size) }
	notes := len(page)
	for notes > 0 && isNote(page[notes-1]) {
		notes--
	}
	hasNotes := notes < len(page)
	if notes == 0 || !hasNotes && !belowHeader {
		return nil
	}

	last := &page[notes-1]
	if hasNotes {
		firstNote := page[notes]
		isAbove := firstNote.base > last.lastBase && !firstNote.stamp && firstNote.right > last.left
		if !firstNote.notHeading && !footnoteStart.MatchString(firstNote.text) || isAbove {
			return nil
		}
	}
	if last.isEmpty() || !isRunningText(*last, next.size) {
		return nil
	}
	if endsSentence(footnoteMark.ReplaceAllString(last.text, "")) || isBullet(next.text) {
		return nil
	}

	// A capital letter may continue the sentence too, but only after a full line.
	full := last.width() > max(minFullWidthRatio*next.width(), minFullWidth*last.size)
	if !full && !startsLower(next.text) {
		return nil
	}
	return last
}

// separateFootnotes takes the footnotes out of blocks in reading order, so that those of one column do not interrupt
// the text that goes on in the next.
func separateFootnotes(blocks []textBlock) (body, notes []textBlock) {
	for i := 0; i < len(blocks); i++ {
		b := blocks[i]
		body = append(body, b)

		end := i + 1
		isSmallPrintBelow := func(o textBlock) bool {
			return o.size() < maxFootnoteSize*b.size() && o.box.top < b.box.bottom && o.lines[0].table == nil
		}
		for end < len(blocks) && isSmallPrintBelow(blocks[end]) {
			end++
		}
		if end == i+1 || !b.isColumn || notes == nil && !footnoteStart.MatchString(blocks[i+1].lines[0].text) {
			continue
		}

		// A list of references is small and numbered too, but the next column continues it.
		endsColumn := end == len(blocks) || blocks[end].box.top > b.box.bottom
		textGoesOn := slices.ContainsFunc(blocks[end:], func(o textBlock) bool {
			return o.isColumn && o.size() >= maxFootnoteSize*b.size()
		})
		if endsColumn && (textGoesOn || end == len(blocks)) {
			notes = append(notes, blocks[i+1:end]...)
			i = end - 1
		}
	}
	return body, notes
}

// rejoinColumns moves the tables, figures and small print that interrupt a sentence between two columns to the end
// of its paragraph.
func rejoinColumns(lines []pdfLine) []pdfLine {
	const maxInterruption = 60 // lines

	for i := 1; i+1 < len(lines); i++ {
		last := lines[i]
		isFull := lines[i-1].continuesBlock(last) && lines[i-1].right-last.right < last.width()/2
		goesOn := last.continuesBlock(lines[i+1]) && lines[i+1].size >= maxFootnoteSize*last.size
		if goesOn || !isFull || !isRunningText(last, last.size) || lines[i-1].width() < minColumnWidth*last.size {
			continue
		}

		rest := lines[i+1:]
		from := resumption(last, rest[:min(len(rest), maxInterruption)])
		if from <= 0 {
			continue
		}
		to := from + 1
		for to < len(rest) && rest[to-1].continuesBlock(rest[to]) && !endsSentence(rest[to-1].text) {
			to++
		}
		copy(rest, slices.Concat(rest[from:to], rest[:from]))
	}
	return lines
}

// resumption returns the index of the line in another column that continues the sentence of last, or -1.
func resumption(last pdfLine, following []pdfLine) int {
	inCaption := false
	for i, l := range following {
		inCaption = tableLabel.MatchString(l.text) || inCaption && following[i-1].continuesBlock(l)
		if inCaption || l.table != nil || l.size < maxFootnoteSize*last.size || !hasLetter(l.text) {
			continue
		}

		inOtherColumn := l.box().intersection(last.box()).width() < 0 && l.base > last.base
		startsBlock := i == 0 || !continuesCaption(following[i-1], l)
		isAsWide := distance(l.width(), last.width()) < l.size/2 // a capital may follow, but not after an indent
		continues := runsOn(last.text, l.text) ||
			isAsWide && !endsSentence(footnoteMark.ReplaceAllString(last.text, ""))
		if inOtherColumn && startsBlock && continues && isRunningText(l, last.size) {
			return i
		}
		break
	}
	return -1
}
