package pdf

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Many headings are no larger than the text. They show by the space above them together with capitals, another font
// or a number.

const (
	// minHeadingSpace is the distance from the line above, relative to the page's pitch, that sets a heading off.
	minHeadingSpace = 1.2
	// minHeadingSize is relative to the body. Small capitals are often capitals in a smaller font.
	minHeadingSize = 0.75
	// maxStyledLines is the number of lines that such a heading may have.
	maxStyledLines = 3
	// maxUnnumberedWords is the length of the longest such heading that has no number.
	maxUnnumberedWords = 10
)

// labelKind is the way in which a section is numbered.
type labelKind uint8

const (
	noLabel      labelKind = iota
	decimalLabel           // "3", "3.1" or "A.1"
	romanLabel             // "IV."
	letterLabel            // "B."
	bracketLabel           // "2)"
)

var (
	sectionLabel = lazyregexp.New(`^(?:([A-Z](?:\.\d\d?)+\.?)|([IVX]{1,5}\.)|([A-Z]\.)|(\d\d?\))) `)
	tableLabel   = lazyregexp.New(`^(?i:tab(le|\.|elle|leau|la|ela)|algorithm|listing) ?([IVX]+\b|[A-Z]?\d)`)
)

// labelOf returns the kind of section number that text begins with.
func labelOf(text string) labelKind {
	if sectionDepth(text) > 0 {
		return decimalLabel
	}
	if number, _, _ := strings.Cut(text, " "); !strings.ContainsAny(number, ".)") {
		return noLabel
	}
	if match := sectionLabel.FindStringSubmatch(text); match != nil {
		return decimalLabel + labelKind(slices.IndexFunc(match[1:], func(group string) bool { return group != "" }))
	}
	return noLabel
}

// sectionFinder finds the headings of a document that their size does not give away.
type sectionFinder struct {
	sizes    fontSizes
	bodyFont string
	pitch    float32 // of the current page
	hasRoman bool    // a section had a Roman number, so letters number its subsections
}

// markSections sets the level of such headings. It divides the lines that begin with a run-in heading.
func markSections(pages [][]pdfLine, sizes fontSizes) {
	f := sectionFinder{sizes: sizes, bodyFont: bodyFontOf(pages)}
	for i, lines := range pages {
		f.pitch = typicalPitch(lines)
		pages[i] = f.markPage(lines)
	}
}

func (f *sectionFinder) markPage(lines []pdfLine) []pdfLine {
	for i := 0; i < len(lines); i++ {
		if !f.mayStartHeading(lines, i) {
			continue
		}

		n := f.headingLength(lines[i:])
		if title, rest, ok := f.cutRunInHeading(lines[i]); ok && len(lines) < maxFigureLines {
			lines, n = slices.Replace(lines, i, i+1, title, rest), 1
		} else if !f.isHeading(lines[i:i+n], lines[i+n:]) {
			continue
		}

		level := f.levelOf(lines[i])
		for k := range n {
			lines[i+k].level = level
		}
		lines[i].startsParagraph = true
		i += n - 1
	}
	return lines
}

// mayStartHeading reports whether line i has space or another heading above it, or begins a column.
func (f *sectionFinder) mayStartHeading(lines []pdfLine, i int) bool {
	l := lines[i]
	isText := (l.hasPosition() || l.scanned) && l.table == nil && !l.leader && !l.notHeading
	isTooSmall := !l.scanned && l.size < minHeadingSize*f.sizes.body
	if !isText || isTooSmall || l.level > 0 || len(l.cells) > 2 || startsLower(l.text) {
		return false
	}
	if i == 0 {
		return true
	}

	above := lines[i-1]
	drop := above.lastBase - l.base
	if drop < -l.size || drop > minHeadingSpace*f.pitch {
		return !tableLabel.MatchString(above.text) || above.width() > l.width()
	}
	return labelOf(l.text) != noLabel && (above.level > 0 || l.leadWords > 0 && endsSentence(above.text))
}

// headingLength returns the number of lines at the start that have the same style and no space between them.
func (f *sectionFinder) headingLength(lines []pdfLine) int {
	first, n := lines[0], 1
	for ; n < min(len(lines), maxStyledLines+1); n++ {
		l := lines[n]
		drop := lines[n-1].lastBase - l.base
		isClose := drop > 0 && drop < max(minHeadingSpace*f.pitch, minHeadingSpace*l.size)
		sameStyle := l.font == first.font && similarSize(l.size, first.size) &&
			(isCapitals(l.text) || !isCapitals(first.text))
		if !isClose || !sameStyle || l.table != nil || labelOf(l.text) != noLabel {
			break
		}
	}
	return n
}

// isHeading reports whether some lines that are set off above are a heading of the lines that follow.
func (f *sectionFinder) isHeading(lines, following []pdfLine) bool {
	first := lines[0]
	text := first.text
	for _, l := range lines[1:] {
		text += " " + l.text
	}

	label, title := labelOf(text), text
	if label != noLabel {
		_, title, _ = strings.Cut(text, " ")
	}
	isRow := first.cells != nil &&
		(label == noLabel && len(first.cells[0].text) > 1 || strings.Contains(first.cells[0].text, " "))
	if len(lines) > maxStyledLines || isRow || !readsLikeTitle(title) {
		return false
	}

	// The text below decides, because abstracts, quotations and references have fonts of their own.
	body := slices.IndexFunc(following[:min(len(following), maxStyledLines+1)], f.isBodyText)
	hasOwnFont := first.font != "" && first.leadWords == 0 && first.font != f.bodyFont &&
		(body < 0 || following[body].font != first.font || labelOf(following[body].text) != noLabel)
	standsOut := hasOwnFont || isCapitals(title) || first.bold && !f.sizes.bodyBold && label != noLabel
	if !standsOut || len(following) > 0 && startsLower(following[0].text) && sectionDepth(text) < 2 {
		return false
	}

	if label != noLabel {
		isStrong := first.bold || isCapitals(title) || sectionDepth(text) > 1
		isLargeEnough := first.size >= minProseSize*f.sizes.body || isCapitals(title)
		return isLargeEnough && (isStrong || !strings.HasSuffix(title, ".")) &&
			(body >= 0 || isStrong && label == romanLabel)
	}

	// Without a number, the text must follow at once. A signature or the last line of a figure is further from it.
	if body < 0 || body > 0 && labelOf(following[0].text) == noLabel || f.sizes.level(first) > 0 {
		return false
	}
	drop := lines[len(lines)-1].lastBase - following[0].base
	isShort := len(lines) < maxStyledLines && strings.Count(title, " ") < maxUnnumberedWords
	isLargeEnough := first.size >= minProseSize*following[body].size || isCapitals(title)
	return isShort && isLargeEnough && !strings.ContainsAny(title[len(title)-1:], ".:") &&
		drop > 0 && drop < maxParagraphPitch*max(first.size, following[0].size)
}

// isBodyText reports whether a line is as wide as those of a paragraph, and not in capitals.
func (f *sectionFinder) isBodyText(l pdfLine) bool {
	const minWidth = 12 // ems
	return l.table == nil && l.width() >= minWidth*l.size && len(l.cells) <= 2 && !isCapitals(l.text) &&
		f.sizes.level(l) == 0 && !core.IsFigureCaption(l.text)
}

// cutRunInHeading divides a line such as "2.1. Scope. This part …", whose title has a font of its own.
func (f *sectionFinder) cutRunInHeading(l pdfLine) (title, rest pdfLine, ok bool) {
	isSubsection := sectionDepth(l.text) > 1 || f.hasRoman && labelOf(l.text) == bracketLabel
	if l.leadWords == 0 || l.font == f.bodyFont || !isSubsection {
		return title, rest, false
	}
	words := strings.Fields(l.text)
	if int(l.leadWords) >= len(words) {
		return title, rest, false
	}

	l.cells = nil
	title, rest = l, l
	title.text = strings.Join(words[:l.leadWords], " ")
	rest.text = strings.Join(words[l.leadWords:], " ")
	rest.font, rest.leadWords, rest.bold = "", 0, false

	_, name, _ := strings.Cut(title.text, " ")
	return title, rest, endsSentence(name) && readsLikeTitle(name) && f.sizes.level(l) == 0
}

// levelOf ranks a heading by its size, or else by its number, below all headings in larger fonts.
func (f *sectionFinder) levelOf(l pdfLine) int8 {
	number, _, _ := strings.Cut(l.text, " ")

	depth := 1
	switch label := labelOf(l.text); {
	case label == romanLabel:
		f.hasRoman = true
	case label == decimalLabel:
		depth += strings.Count(strings.TrimSuffix(number, "."), ".")
	case label == letterLabel && f.hasRoman, label == noLabel && !l.bold && !isCapitals(l.text):
		depth = 2
	case label == bracketLabel:
		depth = 3
	}

	if level := f.sizes.level(l); level > 0 {
		return int8(level)
	}
	return int8(min(len(f.sizes.headings)+depth, maxHeadingLevel))
}

// readsLikeTitle reports whether text is short and mostly letters, and is no caption, formula or part of a sentence.
func readsLikeTitle(text string) bool {
	letters, others := 0, 0
	for _, r := range text {
		switch {
		case unicode.IsLetter(r):
			letters++
		case unicode.Is(unicode.Sm, r) && r != '+', strings.ContainsRune("@{}[];_", r):
			return false
		case r != ' ':
			others++
		}
	}

	const minLetters = 3
	startsWithLetter := strings.IndexFunc(text, unicode.IsLetter) == 0 && !startsLower(text)
	return letters >= minLetters && letters >= 3*others && letters <= maxBodySizeHeading && startsWithLetter &&
		!strings.HasSuffix(text, ",") && !core.IsFigureCaption(text) && !tableLabel.MatchString(text)
}

// isCapitals reports whether text has several capitals and no small letters.
func isCapitals(text string) bool {
	const minCapitals = 4

	capitals := 0
	for _, r := range text {
		if unicode.IsLower(r) {
			return false
		}
		if unicode.IsUpper(r) {
			capitals++
		}
	}
	return capitals >= minCapitals
}

// bodyFontOf returns the name of the font that most text has.
func bodyFontOf(pages [][]pdfLine) (body string) {
	bytes := map[string]int{}
	for _, lines := range pages {
		for _, l := range lines {
			if l.font == "" {
				continue
			}
			bytes[l.font] += len(l.text)
			if bytes[l.font] > bytes[body] {
				body = l.font
			}
		}
	}
	return body
}
