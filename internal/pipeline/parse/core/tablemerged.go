package core

import "slices"

// A plain row has no column names, so only its cells can show that a merged cell applies to several columns. A blank
// there would say that a shift is vacant, or that a price is missing.

// The marks of a covered cell whose text is not repeated.
const (
	mergedLeftMark = "←"
	mergedUpMark   = "↑"
)

const (
	// maxWideRepeatBytes is the most text that a cell over three or more columns adds to its row. That is enough for a
	// word in each day of a week. A longer text is rather a note that needed the room.
	maxWideRepeatBytes = 48
	// freeCoveredBytes is the text that covered cells may add to any table. Beyond that, they may only double it, because
	// a few bytes of a file can merge millions of cells.
	freeCoveredBytes = 64 << 10
)

// mergedCells decides what plain rows show in the cells that merged ones cover.
type mergedCells struct {
	isLayout []bool // by column; see [mergedCells.findLayoutColumns]
	written  int    // bytes in covered cells
}

// findLayoutColumns finds the columns that only divide the grid for other rows, as in a form. The head has no text
// there, and more rows merge over them than have text in them, or as many if none leaves them empty. The first rows are
// the head, which may be a header.
func (m *mergedCells) findLayoutColumns(rows []TableRow, heads int) {
	type usage struct{ covered, filled int }

	var columns []usage
	counted := 0
	for _, row := range rows[:min(len(rows), HeaderScanRows)] {
		if Filled(row.Cells) <= 1 { // a title covers every column
			continue
		}

		counted++
		columns = append(columns, make([]usage, max(0, len(row.Cells)-len(columns)))...)
		for i, cell := range row.Cells {
			if cell == Spanned {
				columns[i].covered++
			} else if HasText(cell) {
				columns[i].filled++
			}
		}
	}

	head := rows[:min(max(heads, 1), len(rows))]
	m.isLayout = make([]bool, len(columns))
	for i, c := range columns {
		isNamed := slices.ContainsFunc(head, func(r TableRow) bool { return r.text(i) != "" })
		isNeverEmpty := c.covered+c.filled == counted
		isMostlyCovered := c.covered > c.filled || c.covered == c.filled && isNeverEmpty
		m.isLayout[i] = c.covered > 0 && isMostlyCovered && !isNamed
	}
}

// fill returns a row whose covered cells have a text or a mark. used is [TableText.Used], and tableBytes the length of
// the table's text so far.
func (m *mergedCells) fill(cells []string, used []bool, tableBytes int) []string {
	isCovered := func(cell string) bool { return cell == Spanned || cell == SpannedDown }
	isOverBudget := m.written > freeCoveredBytes+tableBytes-m.written
	if isOverBudget || !slices.ContainsFunc(cells, isCovered) {
		return cells
	}

	// The only text of a row is a title or a note, wherever it starts.
	isTitle := Filled(cells) == 1

	filled := slices.Clone(cells)
	write := func(column int, text string) {
		if isShown := used == nil || column < len(used) && used[column]; isShown {
			filled[column] = text
			m.written += len(text) + len(" | ")
		}
	}

	for i, cell := range cells {
		if cell == SpannedDown && !m.isLayoutColumn(i) {
			write(i, mergedUpMark)
		}
		if isTitle || !HasText(cell) {
			continue
		}

		// Only the layout columns at the end stay blank, so that no gap parts a cell from its continuation.
		end := i + columnSpan(cells, i)
		for end > i+1 && m.isLayoutColumn(end-1) {
			end--
		}
		if end == i+1 {
			continue
		}

		text := continuationOf(cells, i)
		for column := i + 1; column < end; column++ {
			write(column, text)
		}
	}
	return filled
}

func (m *mergedCells) isLayoutColumn(i int) bool { return i < len(m.isLayout) && m.isLayout[i] }

// continuationOf returns what stands in the further columns of a merged cell: its text as in a named row, or else a mark.
func continuationOf(cells []string, i int) string {
	const maxValueColumns = 2
	text, span := cellAt(cells, i), columnSpan(cells, i)

	// A label such as "Total" is no value of the columns before its sum.
	isLabel := i == 0 && !isNumeric(text) && (span > maxValueColumns || isAmount(cellAt(cells, i+span)))

	isLong := len(text) > RepeatBytes || span > 2 && len(text)*(span-1) > maxWideRepeatBytes
	if isLabel || isLong {
		return mergedLeftMark
	}
	return text
}
