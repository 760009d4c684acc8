package core

import (
	"slices"
	"strings"
)

// Spanned stands in a row for a cell that is one with that to its left. It is white
// space, so that it is an empty cell to code that does not ask.
const Spanned = "\v\f\v"

// Grid puts the cells of a table in columns where some go over several columns
// or rows. The text of a merged cell stands in its first column, and again in
// each of its rows.
type Grid struct {
	Rows   [][]string
	Row    []string
	Below  []merged // by column: cells of rows above that reach into this one
	Blanks int      // cells made for merged ones
}

type merged struct {
	text string
	rows int // still to come
}

// Wider or more merged cells than these are not laid out: a hostile table could
// ask for any number of columns in a few bytes.
const (
	MaxAcross = 256
	MaxBlanks = 1 << 20
)

// Cell adds the next cell, which goes over so many columns and rows.
func (g *Grid) Cell(text string, across, down int) {
	g.fromAbove()
	if across > MaxAcross || g.Blanks > MaxBlanks {
		across = 1
	}
	at := len(g.Row)
	g.Row = append(g.Row, text)
	for range across - 1 {
		g.Row = append(g.Row, Spanned)
		g.Blanks++
	}
	if down <= 1 {
		return
	}
	for len(g.Below) < len(g.Row) {
		g.Below = append(g.Below, merged{})
	}
	for i := at; i < len(g.Row); i++ {
		g.Below[i] = merged{text: g.Row[i], rows: down - 1}
	}
}

// fromAbove takes the merged cells that stand before the next free column.
func (g *Grid) fromAbove() {
	for i := len(g.Row); i < len(g.Below) && g.Below[i].rows > 0; i++ {
		g.Blanks++
		if g.Blanks > MaxBlanks {
			g.Below = nil
			return
		}
		g.Below[i].rows--
		g.Row = append(g.Row, g.Below[i].text)
	}
}

// EndRow completes the current row.
func (g *Grid) EndRow() {
	g.fromAbove()
	for i := len(g.Row); i < len(g.Below); i++ {
		g.Blanks++
		if g.Blanks > MaxBlanks {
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

// cellAt is the text of a cell on one line, "" beyond the end of its row.
func cellAt(row []string, i int) string {
	if i >= len(row) {
		return ""
	}
	return Collapse(row[i])
}

// columnsOfCell is the number of columns that a cell goes over.
func columnsOfCell(row []string, i int) int {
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

// joinFilled puts bars between the cells with text.
func joinFilled(row []string) string {
	var cells []string
	for _, cell := range row {
		if HasText(cell) {
			cells = append(cells, Collapse(cell))
		}
	}
	return strings.Join(cells, " | ")
}

// UsedColumns tells which columns have text in any of the rows.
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

// Pad fills the open row up to a column.
func (g *Grid) Pad(column int) {
	for g.fromAbove(); len(g.Row) < column; g.fromAbove() {
		g.Row = append(g.Row, "")
	}
}
