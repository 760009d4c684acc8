package office

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// boldCount counts the bold and the plain runs of text, which is evidence for a table's header.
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

// officeTable lays out a table, and detects its header from markup and bold text.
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

	lead, rest boldCount // of the current row: its first cell, and the others
	seen       int       // number of rows with several cells
	topRow     int       // index of the first such row
	top        boldCount // the cells of topRow, except its first (corner)
	corner     boldCount
	body       boldCount // the rows below topRow, except their first cells
	keys       int       // number of those rows with bold text in the first cell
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
	if c.shaded {
		c.emphasis = boldCount{bold: c.emphasis.bold + c.emphasis.plain}
	}
	if len(t.Row) == 0 {
		t.lead = c.emphasis
	} else {
		t.rest.add(c.emphasis)
	}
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
	if t.cells > 1 {
		t.seen++
		if t.seen == 1 {
			t.topRow, t.corner, t.top = last, t.lead, t.rest
		} else {
			t.keys += min(t.lead.bold, 1)
			t.body.add(t.rest)
		}
	}
	t.cells, t.lead, t.rest = 0, boldCount{}, boldCount{}
}

// header returns the number of header rows, as [core.Builder.Table] expects it.
func (t *officeTable) header() int {
	if t.heads > 0 || t.seen < 2 {
		return t.heads
	}
	stressed := t.top.allBold() && t.corner.plain == 0 && 2*t.body.bold < max(t.body.plain, 1)
	switch {
	case !stressed && !t.styled && t.corner.allBold() && 2*t.keys >= t.seen && t.top.bold == 0 && len(core.UsedColumns(t.Rows)) == 2:
		return core.RowHeaders
	case slices.Contains(t.Rows[t.topRow], core.Spanned): // the header may continue in the next row
	case stressed, t.styled && t.topRow == 0:
		return t.topRow + 1
	}
	return 0
}

// addTo adds the table to b. A table with one column is only a frame, so its content keeps its headings and
// lists.
func (t *officeTable) addTo(b *core.Builder) error {
	if t.wide {
		defer b.LinkTable(b.Text.Len(), t.linkedRows)
		return b.LaidOutTable(core.TableRows(t.Rows, t.emphasis), t.header())
	}
	for _, cell := range t.frame {
		if err := b.Include(cell, 0); err != nil {
			return err
		}
	}
	return nil
}
