package pdf

import (
	"regexp"
	"slices"
	"strings"
)

var (
	footnoteStart = regexp.MustCompile(`^(\^?\(?\d{1,3}\)?[ .\pL]|[*†‡¹²³⁴⁵⁶⁷⁸⁹])`)
	// sentenceEnd matches the last word of a sentence with the number of its footnote. An abbreviation is too short to match.
	sentenceEnd  = regexp.MustCompile(`(([\pL\d]{3}|\))[.!?]["'”’)]*(\^\d+|\d{1,2})?( |$))|[.!?:]["'”’)]*$|[。！？]`)
	footnoteMark = regexp.MustCompile(`[\^ ]?\d{1,3}$`)
)

// finishSentence moves the rest of a sentence that footnotes interrupt from the next page to where it began.
func (w spellingCounts) finishSentence(page, next []pdfLine) {
	const maxLines = 8
	start := slices.IndexFunc(next, func(l pdfLine) bool { return !l.notHeading && l.text != "" })
	if start < 0 {
		return
	}
	rest := next[start:min(len(next), start+maxLines)]
	last := interruptedLine(page, rest[0])
	if last == nil {
		return
	}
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

func isRunningText(l pdfLine, size float32) bool {
	return l.hasPosition() && l.table == nil && l.cells == nil && !l.bold && l.level == 0 &&
		roundSize(l.size) == roundSize(size)
}

// interruptedLine returns the last line above the footnotes of a page, if its sentence continues with the line next.
func interruptedLine(page []pdfLine, next pdfLine) *pdfLine {
	notes := len(page)
	for notes > 0 && page[notes-1].table == nil && (page[notes-1].notHeading || page[notes-1].size < 0.93*next.size) {
		notes--
	}
	if notes == 0 || notes == len(page) || !page[notes].notHeading && !footnoteStart.MatchString(page[notes].text) {
		return nil
	}
	last := &page[notes-1]
	if !isRunningText(*last, next.size) || page[notes].base > last.lastBase ||
		endsSentence(footnoteMark.ReplaceAllString(last.text, "")) ||
		isBullet(next.text) {
		return nil
	}
	if full := last.right-last.left > max(0.9*(next.right-next.left), 25*last.size); !full && !startsLower(next.text) {
		return nil
	}
	return last
}
