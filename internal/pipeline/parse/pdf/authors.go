package pdf

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

const (
	// maxAuthorSize is relative to the body. A larger line may be a short title below the name of a journal.
	maxAuthorSize = 1.45
	// maxNameWords is the number of capitalized words and initials in a long name.
	maxNameWords = 4
)

var (
	abstractLabel = lazyregexp.New(`^(?i:abstract|zusammenfassung|résumé|resumen|resumo|аннотация) ?($|[.:—–-])`)
	nameSeparator = lazyregexp.New(`[,;&·]|\b(and|und|et)\b`)
)

// markAuthors keeps the names between a paper's title and its abstract from becoming headings. Elsewhere, a name
// cannot be told from a short heading.
func markAuthors(pages [][]pdfLine, sizes fontSizes) {
	if len(pages) == 0 {
		return
	}
	lines := pages[0]
	abstract := slices.IndexFunc(lines, func(l pdfLine) bool { return abstractLabel.MatchString(l.text) })
	if abstract < 0 {
		return
	}

	var titleSize float32
	for i, l := range lines {
		if !l.hasPosition() || l.base <= lines[abstract].base+l.size {
			continue
		}
		if i > 0 && l.size < headingFactor*sizes.body && titleSize > 0 && isMidParagraph(lines[i-1], l) {
			return
		}

		isSmaller := headingFactor*l.size <= titleSize && l.size <= maxAuthorSize*sizes.body
		wraps := i > 0 && lines[i-1].notHeading && lines[i-1].size == l.size && lines[i-1].continuesBlock(l)
		if isSmaller && l.level == 0 && (wraps || labelOf(l.text) != decimalLabel && l.listsNames()) {
			lines[i].notHeading = true
		} else if sizes.level(l) > 0 {
			titleSize = max(titleSize, l.size)
		}
	}
}

// isMidParagraph reports whether a sentence wraps from a to b at a common left margin, unlike a centered address.
func isMidParagraph(a, b pdfLine) bool {
	return runsOn(a.text, b.text) && distance(a.left, b.left) < 1 && !strings.Contains(b.text, "@")
}

// listsNames reports whether a line consists of short groups of capitalized words.
func (l pdfLine) listsNames() bool {
	const maxParticle = 3 // letters, as in "van" or the mark of an affiliation

	for _, cell := range l.allCells() {
		for _, name := range nameSeparator.Split(cell.text, -1) {
			words := slices.DeleteFunc(strings.Fields(name), func(word string) bool {
				return !hasLetter(word) || startsLower(word) && runeCount(word) <= maxParticle
			})
			if len(words) > maxNameWords || slices.ContainsFunc(words, startsLower) {
				return false
			}
		}
	}
	return true
}
