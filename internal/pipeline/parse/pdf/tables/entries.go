package tables

import (
	"slices"
	"strings"
	"unicode"
)

// An entry is a line of a statement, invoice or price list, from its first cell to its amounts. Its cells are bound
// like a label and its value, so no later step can part them, in whatever order they were drawn.

// bindEntries binds the lines that begin below one another and lead to an amount. The pieces are sorted from the top
// down.
func bindEntries(pieces []*piece) {
	var columns [][]*piece
	for _, f := range pieces {
		if f.isMoney() || f.hasLabel() || f.label != nil && f.label.isLabel() || f.amountOnLine() == nil {
			continue
		}

		at := slices.IndexFunc(columns, func(c []*piece) bool { return c[len(c)-1].isAlignedWith(f) })
		if at >= 0 {
			columns[at] = append(columns[at], f)
		} else if len(columns) < maxColumns {
			columns = append(columns, []*piece{f})
		}
	}

	for _, column := range columns {
		for _, f := range slices.Concat(keysIn(column), namesIn(column)) {
			for amount := f.amountOnLine(); f != amount; f = f.right {
				f.prose = false // descriptions that are drawn as one column look like running text
				f.bindNumbers()
			}
		}
	}
}

// amountOnLine returns the first amount of money to the right of a piece, unless a label claims it.
func (f *piece) amountOnLine() *piece {
	v := f.right
	for n := 0; v != nil && n < maxColumns && !v.isLabel(); n, v = n+1, v.right {
		if v.isMoney() {
			return v
		}
	}
	return nil
}

// keysIn returns the dates and reference numbers in a column. Unlike the lines of an address, they repeat a pattern.
func keysIn(column []*piece) (keys []*piece) {
	const minBytes, maxWords = 3, 4 // shorter numbers may count lines, or label an axis

	byPattern := map[string]int{}
	for _, f := range column {
		if f.hasDigit() && len(f.Text) >= minBytes && f.words() <= maxWords {
			keys = append(keys, f)
			byPattern[patternOf(f.Text)]++
		}
	}
	return slices.DeleteFunc(keys, func(f *piece) bool { return byPattern[patternOf(f.Text)] < 2 })
}

// namesIn returns the runs of a column that are level with amounts too often for chance, and longer than an address.
func namesIn(column []*piece) (names []*piece) {
	const minRows = 8

	var run []*piece
	for i, f := range column {
		isName := f.kind == kindText && !f.inSentence() && f.isExactlyLevel(f.amountOnLine())
		if isName {
			run = append(run, f)
		}

		if !isName || i+1 == len(column) || column[i+1] != f.below {
			if len(run) >= minRows {
				names = append(names, run...)
			}
			run = nil
		}
	}
	return names
}

// patternOf replaces each number with "0" and each word with "a".
func patternOf(text string) string {
	classes := strings.Map(func(r rune) rune {
		switch {
		case unicode.IsDigit(r):
			return '0'
		case unicode.IsLetter(r):
			return 'a'
		}
		return r
	}, text)
	return string(slices.Compact([]rune(classes)))
}
