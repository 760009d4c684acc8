package output

import "strings"

// Cell is one field of a table.
type Cell struct {
	Text  string
	Style Style
}

// Cells returns a row of unstyled cells.
func Cells(texts ...string) []Cell {
	row := make([]Cell, len(texts))
	for i, t := range texts {
		row[i] = Cell{Text: t}
	}
	return row
}

// columnGap is the number of spaces between two columns.
const columnGap = 2

// columnSteps returns the widths that columns are narrowed to in turn: those of a timestamp, of a date with an
// ellipsis, and of a few letters.
func columnSteps() []int { return []int{20, 12, 6, 1} }

// Table prints rows in aligned columns. On a terminal, long cells are truncated to fit its width. In a pipe,
// nothing is truncated.
func (o *Printer) Table(header []string, rows [][]Cell) {
	o.aligned(header, rows, o.Width)
}

// Pairs prints names and values without truncation, and skips empty values. styles optionally maps a name to the
// style of its value.
func (o *Printer) Pairs(styles map[string]Style, pairs [][2]string) {
	var rows [][]Cell
	for _, p := range pairs {
		if p[1] != "" {
			rows = append(rows, []Cell{{p[0], Bold}, {p[1], styles[p[0]]}})
		}
	}
	o.aligned(nil, rows, 0)
}

// aligned prints rows in columns with a total width of at most limit. 0 means no limit.
func (o *Printer) aligned(header []string, rows [][]Cell, limit int) {
	all := make([][]Cell, 0, len(rows)+1)
	if header != nil {
		head := Cells(header...)
		for i := range head {
			head[i].Style = Bold
		}
		all = append(all, head)
	}
	all = append(all, rows...)
	var widths []int
	for _, row := range all {
		for i := range row {
			row[i].Text = OneLine(row[i].Text)
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], columns(row[i].Text))
		}
	}
	if limit > 0 && len(widths) > 0 {
		fit(widths, limit)
	}
	var b strings.Builder
	for _, row := range all {
		b.WriteString(strings.TrimRight(o.row(row, widths), " ") + "\n")
	}
	o.Printf("%s", b.String())
}

func (o *Printer) row(row []Cell, widths []int) string {
	var b strings.Builder
	for i, c := range row {
		text := Truncate(c.Text, widths[i])
		b.WriteString(o.Paint(c.Style, text))
		if i < len(row)-1 {
			b.WriteString(strings.Repeat(" ", widths[i]-columns(text)+columnGap))
		}
	}
	return b.String()
}

// fit narrows columns until they fit limit, the widest first. The first column identifies the row, so it is only
// truncated once the others are down to the width of a date.
func fit(widths []int, limit int) {
	over := columnGap*(len(widths)-1) - limit
	for _, w := range widths {
		over += w
	}
	for i, to := range columnSteps() {
		over = narrow(widths[1:], to, over)
		if i > 0 {
			over = narrow(widths[:1], to, over)
		}
	}
}

// narrow removes up to over cells from the widest columns, without making any narrower than to. It returns the
// remaining excess.
func narrow(widths []int, to, over int) int {
	for ; over > 0; over-- {
		widest := -1
		for i, w := range widths {
			if w > to && (widest < 0 || w >= widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return over
}

// List prints a table, or the note empty to standard error if there are no rows.
func (o *Printer) List(empty string, header []string, rows [][]Cell) {
	if len(rows) == 0 {
		o.Notef("%s", empty)
		return
	}
	o.Table(header, rows)
}

// Section prints a table below an empty line, and nothing when there are no rows.
func (o *Printer) Section(header []string, rows [][]Cell) {
	if len(rows) == 0 {
		return
	}
	o.Printf("\n")
	o.Table(header, rows)
}
