package pdf

import (
	"regexp"
	"slices"
	"strings"
)

var (
	footnoteStart = regexp.MustCompile(`^(\^?\(?\d{1,3}\)?[ .\pL]|[*†‡¹²³⁴⁵⁶⁷⁸⁹])`)
	// sentenceEnd matches the last word of a sentence, with its footnote mark. Abbreviations are too short to
	// match.
	sentenceEnd  = regexp.MustCompile(`(([\pL\d]{3}|\))[.!?]["'”’)]*(\^\d+|\d{1,2})?( |$))|[.!?:]["'”’)]*$|[。！？]`)
	footnoteMark = regexp.MustCompile(`[\^ ]?\d{1,3}$`)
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
		maxFootnoteSize = 0.93 // relative to the body's font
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
		if !firstNote.notHeading && !footnoteStart.MatchString(firstNote.text) || firstNote.base > last.lastBase {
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
