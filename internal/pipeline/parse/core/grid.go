package core

import (
	"slices"
	"strings"
)

// Spanned is the placeholder for a cell that is merged with the cell to its left. It consists of white space,
// so code that does not check for it sees an empty cell.
const Spanned = "\v\f\v"

// SpannedDown is such a placeholder for a cell that is merged with one above it, whose text is too long to repeat.
const SpannedDown = "\v\f\f"

// Grid lays out the cells of a table that has column and row spans. The text of a merged cell is placed in its
// first column, and is repeated in each of its rows.
type Grid struct {
	Rows         [][]string
	Row          []string
	Below        []rowSpan // by column: the row spans that reach into the current row
	SpannedCells int       // cells generated for spans
}

type rowSpan struct {
	text string
	rows int // rows that the span has yet to cover
}

// Spans beyond these limits are ignored, because a hostile table could request any number of cells in a few
// bytes.
const (
	MaxColumnSpan   = 256
	MaxSpannedCells = 1 << 20
)

// Cell appends a cell with the given column span and row span to the current row, and returns its column.
func (g *Grid) Cell(text string, colspan, rowspan int) int {
	g.fillRowSpans()
	if colspan > MaxColumnSpan || g.SpannedCells > MaxSpannedCells {
		colspan = 1
	}
	at := len(g.Row)
	g.Row = append(g.Row, text)
	for range colspan - 1 {
		g.Row = append(g.Row, Spanned)
		g.SpannedCells++
	}
	if rowspan <= 1 {
		return at
	}
	for len(g.Below) < len(g.Row) {
		g.Below = append(g.Below, rowSpan{})
	}
	for i := at; i < len(g.Row); i++ {
		g.Below[i] = rowSpan{text: g.Row[i], rows: rowspan - 1}
	}
	return at
}

// fillRowSpans appends the cells that span down from earlier rows, up to the next free column.
func (g *Grid) fillRowSpans() {
	for i := len(g.Row); i < len(g.Below) && g.Below[i].rows > 0; i++ {
		g.SpannedCells++
		if g.SpannedCells > MaxSpannedCells {
			g.Below = nil
			return
		}
		g.Below[i].rows--
		g.Row = append(g.Row, g.Below[i].text)
	}
}

// EndRow completes the current row.
func (g *Grid) EndRow() {
	g.fillRowSpans()
	for i := len(g.Row); i < len(g.Below); i++ {
		g.SpannedCells++
		if g.SpannedCells > MaxSpannedCells {
			g.Below = nil
		} else if g.Below[i].rows > 0 { // the row is too short to reach it
			g.Below[i].rows--
			g.Row = append(append(g.Row, make([]string, i-len(g.Row))...), g.Below[i].text)
		}
	}
	for len(g.Below) > 0 && g.Below[len(g.Below)-1].rows == 0 {
		g.Below = g.Below[:len(g.Below)-1]
	}
	g.Rows = append(g.Rows, g.Row)
	g.Row = nil
}

// cellAt returns the text of a cell on one line, or "" if the row is too short.
func cellAt(row []string, i int) string {
	if i >= len(row) {
		return ""
	}
	return Collapse(row[i])
}

// columnSpan returns the number of columns that a cell spans.
func columnSpan(row []string, i int) int {
	n := 1
	for i+n < len(row) && row[i+n] == Spanned {
		n++
	}
	return n
}

// HasText reports whether a cell is not blank.
func HasText(cell string) bool { return strings.TrimSpace(cell) != "" }

// Filled counts the cells with text.
func Filled(row []string) int { return countOf(row, HasText) }

// firstFilled is the first column with text, 0 if there is none.
func firstFilled(row []string) int { return max(slices.IndexFunc(row, HasText), 0) }

// UsedColumns reports for each column whether any row has text in it.
func UsedColumns(rows [][]string) []bool {
	used := []bool{}
	for _, row := range rows {
		for i, cell := range row {
			if HasText(cell) {
				used = append(used, make([]bool, max(0, i+1-len(used)))...)
				used[i] = true
			}
		}
	}
	return used
}

// Pad fills the current row with empty cells up to a column.
func (g *Grid) Pad(column int) {
	for g.fillRowSpans(); len(g.Row) < column; g.fillRowSpans() {
		g.Row = append(g.Row, "")
	}
}
