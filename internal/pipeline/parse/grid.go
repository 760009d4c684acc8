package parse

import (
	"slices"
	"strings"
)

// spanned stands in a row for a cell that is one with that to its left. It is white
// space, so that it is an empty cell to code that does not ask.
const spanned = "\v\f\v"

// grid puts the cells of a table in columns where some go over several columns
// or rows. The text of a merged cell stands in its first column, and again in
// each of its rows.
type grid struct {
	rows   [][]string
	row    []string
	below  []merged // by column: cells of rows above that reach into this one
	blanks int      // cells made for merged ones
}

type merged struct {
	text string
	rows int // still to come
}

// Wider or more merged cells than these are not laid out: a hostile table could
// ask for any number of columns in a few bytes.
const (
	maxAcross = 256
	maxBlanks = 1 << 20
)

// cell adds the next cell, which goes over so many columns and rows.
func (g *grid) cell(text string, across, down int) {
	g.fromAbove()
	if across > maxAcross || g.blanks > maxBlanks {
		across = 1
	}
	at := len(g.row)
	g.row = append(g.row, text)
	for range across - 1 {
		g.row = append(g.row, spanned)
		g.blanks++
	}
	if down <= 1 {
		return
	}
	for len(g.below) < len(g.row) {
		g.below = append(g.below, merged{})
	}
	for i := at; i < len(g.row); i++ {
		g.below[i] = merged{text: g.row[i], rows: down - 1}
	}
}

// fromAbove takes the merged cells that stand before the next free column.
func (g *grid) fromAbove() {
	for i := len(g.row); i < len(g.below) && g.below[i].rows > 0; i++ {
		if g.blanks++; g.blanks > maxBlanks {
			g.below = nil
			return
		}
		g.below[i].rows--
		g.row = append(g.row, g.below[i].text)
	}
}

func (g *grid) endRow() {
	g.fromAbove()
	for i := len(g.row); i < len(g.below); i++ {
		if g.blanks++; g.blanks > maxBlanks {
			g.below = nil
		} else if g.below[i].rows > 0 { // the row is too short to reach it
			g.below[i].rows--
			g.row = append(append(g.row, make([]string, i-len(g.row))...), g.below[i].text)
		}
	}
	for len(g.below) > 0 && g.below[len(g.below)-1].rows == 0 {
		g.below = g.below[:len(g.below)-1]
	}
	g.rows = append(g.rows, g.row)
	g.row = nil
}

// cellAt is the text of a cell on one line, "" beyond the end of its row.
func cellAt(row []string, i int) string {
	if i >= len(row) {
		return ""
	}
	return collapse(row[i])
}

// columnsOfCell is the number of columns that a cell goes over.
func columnsOfCell(row []string, i int) int {
	n := 1
	for i+n < len(row) && row[i+n] == spanned {
		n++
	}
	return n
}

func hasText(cell string) bool { return strings.TrimSpace(cell) != "" }

// filled counts the cells with text.
func filled(row []string) int {
	n := 0
	for _, cell := range row {
		if hasText(cell) {
			n++
		}
	}
	return n
}

// firstFilled is the first column with text, 0 if there is none.
func firstFilled(row []string) int { return max(slices.IndexFunc(row, hasText), 0) }

// joinFilled puts bars between the cells with text.
func joinFilled(row []string) string {
	var cells []string
	for _, cell := range row {
		if hasText(cell) {
			cells = append(cells, collapse(cell))
		}
	}
	return strings.Join(cells, " | ")
}

// usedColumns tells which columns have text in any of the rows.
func usedColumns(rows [][]string) []bool {
	used := []bool{}
	for _, row := range rows {
		for i, cell := range row {
			if hasText(cell) {
				used = append(used, make([]bool, max(0, i+1-len(used)))...)
				used[i] = true
			}
		}
	}
	return used
}
