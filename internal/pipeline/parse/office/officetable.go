package office

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// officeStress counts the pieces of text that are bold and that are not.
type officeStress struct{ bold, plain int }

func (s *officeStress) count(text string, bold bool) {
	switch {
	case strings.Trim(text, " \t\n\u00a0:*") == "":
	case bold:
		s.bold++
	default:
		s.plain++
	}
}

func (s *officeStress) add(o officeStress) { s.bold, s.plain = s.bold+o.bold, s.plain+o.plain }

func (s officeStress) since(o officeStress) officeStress {
	return officeStress{s.bold - o.bold, s.plain - o.plain}
}

func (s officeStress) allBold() bool { return s.bold > 0 && s.plain == 0 }

// officeCell is a cell of a table in a document or on a slide.
type officeCell struct {
	body         *core.Builder
	column       int // where it stands at the earliest
	across, down int
	stress       officeStress
}

// officeTable lays out a table, and looks at what its type shows of a header.
type officeTable struct {
	core.Grid
	heads  int      // leading rows that the file marks as a header
	styled bool     // its style sets the first row apart
	above  []string // the row before the open one

	cells int                // with text of their own in the open row
	wide  bool               // some row has several of them, or one that is not its first
	frame []*pipeline.Parsed // the cells, while the table is not wide

	lead, rest officeStress // of the open row: its first cell and the others
	seen       int          // rows that have several cells
	topRow     int          // the first of them
	top        officeStress // its cells but the first
	corner     officeStress
	body       officeStress // the rows below it, but for their first cells
	keys       int          // of these rows, those whose first cell has bold text
}

// officeCellCost is what a cell or row counts as text, so that empty ones cannot fill the memory.
const officeCellCost = 4

func (t *officeTable) add(c officeCell) {
	t.Pad(c.column)
	text := core.Collapse(c.body.Text.String())
	if text != "" {
		t.cells++
		if t.wide = t.wide || t.cells > 1 || len(t.Row) > 0; !t.wide {
			t.frame = append(t.frame, gathered(c.body))
		}
	}
	if len(t.Row) == 0 {
		t.lead = c.stress
	} else {
		t.rest.add(c.stress)
	}
	t.Cell(text, max(c.across, 1), c.down)
}

// goOn adds a cell that is one with that above it.
func (t *officeTable) goOn(across int) {
	text := ""
	if len(t.Row) < len(t.above) {
		text = t.above[len(t.Row)]
	}
	t.Cell(text, max(across, 1), 1)
}

// finishRow ends a row. One that only repeats merged cells from above is dropped.
func (t *officeTable) finishRow(header bool) {
	t.EndRow()
	last := len(t.Rows) - 1
	t.above = t.Rows[last]
	switch {
	case t.cells == 0 && core.Filled(t.above) > 0:
		t.Rows = t.Rows[:last]
	case header && t.heads == last:
		t.heads++
	}
	if t.cells > 1 {
		t.seen++
		if t.seen == 1 {
			t.topRow, t.corner, t.top = last, t.lead, t.rest
		} else {
			t.keys += min(t.lead.bold, 1)
			t.body.add(t.rest)
		}
	}
	t.cells, t.lead, t.rest = 0, officeStress{}, officeStress{}
}

// header is the number of rows that name the columns, as [builder.table] takes it.
func (t *officeTable) header() int {
	if t.heads > 0 || t.seen < 2 {
		return t.heads
	}
	stressed := t.top.allBold() && t.corner.plain == 0 && 2*t.body.bold < max(t.body.plain, 1)
	switch {
	case !stressed && !t.styled && t.corner.allBold() && 2*t.keys >= t.seen && t.top.bold == 0 && len(core.UsedColumns(t.Rows)) == 2:
		return core.RowHeaders
	case slices.Contains(t.Rows[t.topRow], core.Spanned): // the header may go on in the next row
	case stressed, t.styled && t.topRow == 0:
		return t.topRow + 1
	}
	return 0
}

// addTo writes the table. One of a single column is a frame around text, which keeps its headings
// and lists.
func (t *officeTable) addTo(b *core.Builder) error {
	if t.wide {
		return b.LaidOutTable(t.Rows, t.header())
	}
	for _, cell := range t.frame {
		if err := b.Include(cell, 0); err != nil {
			return err
		}
	}
	return nil
}
