package office

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// boldCount counts the bold and the plain runs of text, which shows the emphasis of a cell.
type boldCount struct{ bold, plain int }

func (s *boldCount) count(text string, bold bool) {
	switch {
	case strings.Trim(text, " \t\n\u00a0:*") == "":
	case bold:
		s.bold++
	default:
		s.plain++
	}
}

func (s *boldCount) add(o boldCount) { s.bold, s.plain = s.bold+o.bold, s.plain+o.plain }

func (s boldCount) since(o boldCount) boldCount {
	return boldCount{s.bold - o.bold, s.plain - o.plain}
}

func (s boldCount) allBold() bool { return s.bold > 0 && s.plain == 0 }

// officeCell is a cell of a table in a document or on a slide.
type officeCell struct {
	body         *core.Builder
	column       int // its minimum column
	across, down int
	emphasis     boldCount
	shaded       bool
}

// officeTable lays out a table, and collects the marks and the emphasis of its cells.
type officeTable struct {
	core.Grid
	heads  int      // leading rows that the file marks as a header
	styled bool     // its style highlights the first row
	above  []string // the previous row

	emphasis    [][]core.Emphasis // of Rows
	rowEmphasis []core.Emphasis

	linkedRows [][]core.LinkedText // the cells with text
	linkedRow  []core.LinkedText

	cells int                // cells with their own text in the current row
	wide  bool               // some row has text beyond its first cell
	frame []*pipeline.Parsed // content of the cells, as long as the table has one column
}

// officeCellCost is the number of bytes that a cell or row counts against the text limit, so that empty ones
// cannot exhaust memory.
const officeCellCost = 4

func (t *officeTable) add(c officeCell) {
	t.Pad(c.column)
	text := core.Collapse(c.body.Text.String())
	if text != "" {
		t.cells++
		t.linkedRow = append(t.linkedRow, c.body.Linked())
		if t.wide = t.wide || t.cells > 1 || len(t.Row) > 0; !t.wide {
			t.frame = append(t.frame, contentOf(c.body))
		}
	}

	emphasis := core.Emphasis{Bold: c.emphasis.allBold(), Shaded: c.shaded}
	t.rowEmphasis = core.WithEmphasis(t.rowEmphasis, len(t.Row), emphasis)
	t.Cell(text, max(c.across, 1), c.down)
}

// addMergedDown adds a cell that is merged with the one above it.
func (t *officeTable) addMergedDown(across int) {
	text := ""
	if len(t.Row) < len(t.above) {
		text = t.above[len(t.Row)]
	}
	t.Cell(text, max(across, 1), 1)
}

// finishRow ends a row. One that only repeats merged cells from above is dropped.
func (t *officeTable) finishRow(header bool) {
	t.EndRow()
	t.linkedRows, t.linkedRow = append(t.linkedRows, t.linkedRow), nil
	t.emphasis, t.rowEmphasis = append(t.emphasis, t.rowEmphasis), nil

	last := len(t.Rows) - 1
	t.above = t.Rows[last]
	switch {
	case t.cells == 0 && core.Filled(t.above) > 0:
		t.Rows, t.emphasis = t.Rows[:last], t.emphasis[:last]
	case header && t.heads == last:
		t.heads++
	}
	t.cells = 0
}

// addTo adds the table to b. A table with one column is only a frame, so its content keeps its headings and
// lists.
func (t *officeTable) addTo(b *core.Builder) error {
	if t.wide {
		defer b.LinkTable(b.Text.Len(), t.linkedRows)
		return b.LaidOutTable(t.formattedRows(), t.heads)
	}
	for _, cell := range t.frame {
		if err := b.Include(cell, 0); err != nil {
			return err
		}
	}
	return nil
}

// formattedRows returns the rows with their emphasis. A style that highlights the first row is no more than that,
// because new tables have it by default.
func (t *officeTable) formattedRows() []core.TableRow {
	rows := core.TableRows(t.Rows, t.emphasis)
	if t.styled {
		rows[0].Emphasis = slices.Repeat([]core.Emphasis{{Bold: true, Shaded: true}}, len(rows[0].Cells))
	}
	return rows
}
