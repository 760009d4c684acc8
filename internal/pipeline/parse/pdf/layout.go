package pdf

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

func runeCount(s string) int { return utf8.RuneCountInString(s) }

// gapFactor is by how much paragraphs stand further apart than their lines, at least.
const gapFactor = 1.4

// pdfLayout makes blocks of lines.
type pdfLayout struct {
	b     *core.Builder
	sizes fontSizes
	words spellingCounts
	pitch float32 // of the page's lines
}

// layoutPages makes blocks of the lines of all pages.
func layoutPages(b *core.Builder, pages [][]pdfLine) error {
	dropRunningHeaders(pages)
	dropTableOfContents(pages)
	continueTables(pages)
	y := &pdfLayout{b: b, sizes: rankFontSizes(pages), words: countSpellings(pages)}
	for i, lines := range pages {
		b.Page = i + 1
		if i+1 < len(pages) {
			y.words.finishSentence(lines, pages[i+1])
			y.words.dehyphenateAcrossPages(lines, pages[i+1])
		}
		if err := y.page(slices.DeleteFunc(lines, func(l pdfLine) bool { return l.text == "" })); err != nil {
			return err
		}
	}
	return nil
}

// page parts the tables of a page from its running text.
func (y *pdfLayout) page(lines []pdfLine) error {
	y.pitch = typicalPitch(lines)
	done := 0
	for i, l := range lines {
		if l.table == nil {
			continue
		}
		if err := y.addText(lines[done:i]); err != nil {
			return err
		}
		if err := y.table(l.table); err != nil {
			return err
		}
		done = i + 1
	}
	return y.addText(lines[done:])
}

// addText makes paragraphs, headings and items of lists.
func (y *pdfLayout) addText(lines []pdfLine) error {
	for len(lines) > 0 {
		texts := []string{lines[0].text}
		for n := 1; n < len(lines) && y.continuesParagraph(lines[n-1], lines[n], n == 1); n++ {
			texts = append(texts, lines[n].text)
		}
		between := " "
		if lines[0].size <= 0 {
			between = "\n" // without places, rows cannot be told from running text
		}
		text := y.words.join(texts, between)
		var err error
		switch level := y.sizes.levelOf(lines[:len(texts)], text); {
		case level > 0:
			err = y.b.Heading(level, text)
		case isBullet(text):
			err = y.b.Add(pipeline.BlockListItem, 0, text)
		default:
			err = y.b.Paragraph(text)
		}
		if err != nil {
			return err
		}
		lines = lines[len(texts):]
	}
	return nil
}

// typicalPitch is the median distance of consecutive lines.
func typicalPitch(lines []pdfLine) float32 {
	var d []float32
	for i := 1; i < len(lines); i++ {
		if p := lines[i-1].lastBase - lines[i].base; p > 0.1 {
			d = append(d, p)
		}
	}
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[len(d)/2]
}

// continuesParagraph tells whether line b goes on with the paragraph of line a, which may be its first.
func (y *pdfLayout) continuesParagraph(a, b pdfLine, first bool) bool {
	level, gap := y.sizes.level(a), a.lastBase-b.base
	_, hyphenated := cutHyphen(a.text)
	switch {
	case hyphenated && startsLower(b.text):
		return true
	case b.startsParagraph || a.leader || y.sizes.level(b) != level || isBullet(b.text):
		return false
	case isUnitLine(b.text) && unitWords.MatchString(b.text) && (a.bold || level > 0 || !startsLower(a.text) && runeCount(a.text) < 80):
		return false // the title of a table stays a heading
	case a.size <= 0 || b.size <= 0:
		return a.size == b.size
	case level > 0:
		wrapped := !endsSentence(a.text) &&
			(startsLower(b.text) || isCJKBreak(a.text, b.text) && a.right-a.left > 20*a.size)
		return gap > -b.size/2 && (gap <= 1.6*b.size || wrapped && gap <= 2.8*b.size) && sectionDepth(b.text) < 2
	case !startsLower(b.text) && (isHeadingBoundary(a, b, first) || isHardBreak(a, b)):
		return false
	case gap <= 0: // the next column, or a line set beside
		return !endsSentence(a.text)
	case gap > gapFactor*max(y.pitch, b.size) || gap > 2.8*b.size:
		return false
	}
	// An indented first line opens a paragraph if the one before could end.
	indent := b.left - a.left
	if b.rtl {
		indent = a.right - b.right
	}
	return !endsSentence(a.text) || indent <= b.size*0.8
}

// isHardBreak tells lines that no wrapping has made: a short one above a long one, or the row of a form.
func isHardBreak(a, b pdfLine) bool {
	return a.lastBase > b.base && a.right-a.left < 0.5*(b.right-b.left) || len(a.cells) > 2 || len(b.cells) > 2 ||
		a.cells != nil && b.cells != nil
}

// isHeadingBoundary tells the borders of a heading that has no more space around it than other lines.
func isHeadingBoundary(a, b pdfLine, first bool) bool {
	short := a.right-a.left < 0.8*(b.right-b.left)
	return a.bold && !b.bold || first && short && sectionDepth(a.text) > 1 ||
		endsSentence(a.text) && (b.bold && !a.bold || sectionDepth(b.text) > 1)
}

func endsSentence(s string) bool {
	r, _ := utf8.DecodeLastRuneInString(strings.TrimRight(s, `"'”’)]`))
	return strings.ContainsRune(".!?:。！？", r)
}

func hasLetter(s string) bool { return strings.ContainsFunc(s, unicode.IsLetter) }

// isBullet tells a line that opens an item of a list.
func isBullet(s string) bool {
	r, n := utf8.DecodeRuneInString(s)
	switch r {
	case '•', '▪', '●', '◦', '‣', '–', '-', '*', '·', '\uF0B7', '\uF0A7', '○', '■', '➢':
		return n < len(s) && s[n] == ' '
	}
	num := strings.TrimLeft(s, "0123456789")
	return len(num) < len(s) && len(s)-len(num) <= 3 && (strings.HasPrefix(num, ". ") || strings.HasPrefix(num, ") "))
}
