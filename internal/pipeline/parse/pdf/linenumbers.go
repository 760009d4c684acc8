package pdf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Bills, pleadings, patents and manuscripts number their lines in the margin. Unlike the numbers of a list or a
// table, these take no notice of where sentences begin.

const (
	minLineNumbers = 4
	// maxNumberColumns bounds the columns of numbers on a page that are examined.
	maxNumberColumns = 32
	// maxNumberGap is the distance in ems between a line number and its text, including an indent.
	maxNumberGap = 8
	// minNumberedWidth is the width in ems of the narrowest column that has line numbers.
	minNumberedWidth = 15
)

// marginNumber is an integer at the start or the end of a line.
type marginNumber struct {
	value, line int
	atEnd       bool
	box         pdfBox
}

// withoutLineNumbers removes the line numbers of a page.
func withoutLineNumbers(lines []pdfLine, rules []pdfBox) []pdfLine {
	for _, column := range numberColumns(lines) {
		numbers, step := evenlyCounting(column)
		if len(numbers) < minLineNumbers || areInRuledRows(numbers, rules) {
			continue
		}

		stripped := slices.Clone(lines)
		for _, n := range numbers {
			stripped[n.line].removeOuterWord(n.atEnd)
		}
		if countsLinesOf(numbers, step, stripped) && areInMargin(numbers, stripped) {
			lines = stripped
		}
	}
	return slices.DeleteFunc(lines, pdfLine.isEmpty)
}

// areInRuledRows reports whether horizontal rules separate most of the numbers, as they do the rows of a table.
func areInRuledRows(numbers []marginNumber, rules []pdfBox) bool {
	separated := 0
	for i, n := range numbers[1:] {
		if slices.ContainsFunc(rules, func(r pdfBox) bool {
			isBetween := r.bottom > n.box.middle() && r.top < numbers[i].box.middle()
			return isBetween && r.left < n.box.right && r.right > n.box.left
		}) {
			separated++
		}
	}
	return 2*separated >= len(numbers)
}

// areInMargin reports whether no text stands close above or below numbers: neither the name of a column, nor a
// paragraph. A page full of numbers may reach up to its running header.
func areInMargin(numbers []marginNumber, lines []pdfLine) bool {
	const (
		minFullPage = 20 // lines
		reach       = 3  // ems
	)

	strip := numbers[0].box.union(numbers[len(numbers)-1].box)
	return len(numbers) >= minFullPage || !slices.ContainsFunc(lines, func(l pdfLine) bool {
		isNear := l.hasPosition() && strip.intersection(l.box()).height() > -reach*l.size
		return isNear && slices.ContainsFunc(l.allCells(), func(c pdfCell) bool {
			return c.left < strip.right && c.right > strip.left && hasLetter(c.text)
		})
	})
}

// allWords returns the words of a cell, as far as their positions are known.
func (c pdfCell) allWords() []pdfCell {
	if c.words == nil {
		return []pdfCell{c}
	}
	return c.words
}

// numberColumns groups the numbers at the ends of lines that stand below one another.
func numberColumns(lines []pdfLine) (columns [][]marginNumber) {
	add := func(word pdfCell, line int, atEnd bool) {
		if word.text == "" || !isDigit(rune(word.text[0])) {
			return
		}
		value, err := strconv.Atoi(word.text)
		if err != nil {
			return
		}

		n := marginNumber{value, line, atEnd, lines[line].box()}
		n.box.left, n.box.right = word.left, word.right
		at := slices.IndexFunc(columns, func(c []marginNumber) bool { return c[0].box.intersection(n.box).width() > 0 })
		if at >= 0 {
			columns[at] = append(columns[at], n)
		} else if len(columns) < maxNumberColumns {
			columns = append(columns, []marginNumber{n})
		}
	}

	for i, l := range lines {
		if !l.hasPosition() || l.leader {
			continue
		}
		cells := l.allCells()
		first, last := cells[0].allWords(), cells[len(cells)-1].allWords()
		add(first[0], i, false)
		if len(cells) > 1 || len(last) > 1 {
			add(last[len(last)-1], i, true)
		}
	}
	return columns
}

// evenlyCounting returns the numbers of a column that count up by one or by five, from the top down.
func evenlyCounting(column []marginNumber) (numbers []marginNumber, step int) {
	slices.SortStableFunc(column, func(a, b marginNumber) int { return cmp.Compare(b.box.bottom, a.box.bottom) })

	for _, step := range []int{1, 5} {
		numbers = nil
		for i, n := range column {
			if i > 0 && column[i-1].value == n.value-step || i+1 < len(column) && column[i+1].value == n.value+step {
				numbers = append(numbers, n)
			}
		}
		if 3*len(numbers) >= 2*len(column) {
			return numbers, step
		}
	}
	return nil, 0
}

// removeOuterWord removes the first or the last word of a line.
func (l *pdfLine) removeOuterWord(atEnd bool) {
	cells := slices.Clone(l.allCells())
	if last := len(cells) - 1; atEnd {
		words := cells[last].allWords()
		cells[last] = mergeCells(words[:len(words)-1])
	} else {
		cells[0] = mergeCells(cells[0].allWords()[1:])
	}
	l.setCells(slices.DeleteFunc(cells, func(c pdfCell) bool { return c.text == "" }))
}

// countsLinesOf reports whether numbers count the lines of running text beside them. Anything else on either side
// may be a table whose rows they number.
func countsLinesOf(numbers []marginNumber, step int, lines []pdfLine) bool {
	strip := numbers[0].box.union(numbers[len(numbers)-1].box)
	hadNumber := make([]bool, len(lines))
	for _, n := range numbers {
		hadNumber[n.line] = true
	}

	var left, right []pdfLine
	for i, l := range lines {
		isBeside := l.base >= strip.bottom && l.base <= strip.top && strip.gapTo(l.box()) < maxNumberGap*l.size
		switch {
		case !isBeside && !hadNumber[i] || !l.hasPosition() || l.isEmpty():
		case l.left > strip.left:
			right = append(right, l)
		default:
			left = append(left, l)
		}
	}

	// The items of a list have more lines than numbers. Pleading paper numbers its empty lines too.
	counted, countsText := (len(numbers)-1)*step+1, false
	for _, side := range [][]pdfLine{left, right} {
		if hasWrappedSentences(side) {
			countsText = countsText || 10*counted >= 9*len(side)
		} else if 2*len(side) > len(numbers) {
			return false
		}
	}
	return countsText
}

// hasWrappedSentences reports whether sentences run on from many of the lines to the next.
func hasWrappedSentences(lines []pdfLine) bool {
	var margin float32
	for _, l := range lines {
		margin = max(margin, l.right)
	}

	wrapped, hasPunctuation := 0, false
	for i := 1; i < len(lines); i++ {
		a, b := lines[i-1], lines[i]
		isFull := a.cells == nil && a.width() >= minNumberedWidth*a.size && margin-a.right < a.width()/4
		firstWord, _, _ := strings.Cut(a.text, " ")
		isNextEntry := strings.HasPrefix(b.text, firstWord+" ")
		if isFull && b.cells == nil && !isNextEntry && runsOn(a.text, b.text) {
			wrapped++
		}
		hasPunctuation = hasPunctuation || strings.ContainsAny(b.text, ".;?。")
	}
	return hasPunctuation && wrapped >= 2 && 5*wrapped >= len(lines)
}
