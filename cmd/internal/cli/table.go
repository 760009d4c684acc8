package cli

import "strings"

// cell is one field of a table.
type cell struct {
	text  string
	style style
}

func cells(texts ...string) []cell {
	row := make([]cell, len(texts))
	for i, t := range texts {
		row[i] = cell{text: t}
	}
	return row
}

// columnGap is between two columns, in cells of the terminal.
const columnGap = 2

// columnSteps are the widths that columns are narrowed to, one after the other: to that of a
// time, of a date with an ellipsis, and of a few letters.
func columnSteps() []int { return []int{20, 12, 6, 1} }

// table prints rows in columns. On a terminal they fit its width: long texts end in an
// ellipsis. In a pipe all of the text is there.
func (o *output) table(header []string, rows [][]cell) {
	o.aligned(header, rows, o.width)
}

// pairs prints a list of names and values, uncut; empty values are left out.
// styles has the values that are not plain, by name.
func (o *output) pairs(styles map[string]style, pairs [][2]string) {
	var rows [][]cell
	for _, p := range pairs {
		if p[1] != "" {
			rows = append(rows, []cell{{p[0], bold}, {p[1], styles[p[0]]}})
		}
	}
	o.aligned(nil, rows, 0)
}

// aligned prints rows in columns that fit limit together, unless that is 0.
func (o *output) aligned(header []string, rows [][]cell, limit int) {
	all := make([][]cell, 0, len(rows)+1)
	if header != nil {
		head := cells(header...)
		for i := range head {
			head[i].style = bold
		}
		all = append(all, head)
	}
	all = append(all, rows...)
	var widths []int
	for _, row := range all {
		for i := range row {
			row[i].text = oneLine(row[i].text)
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], columns(row[i].text))
		}
	}
	if limit > 0 && len(widths) > 0 {
		fit(widths, limit)
	}
	var b strings.Builder
	for _, row := range all {
		b.WriteString(strings.TrimRight(o.row(row, widths), " ") + "\n")
	}
	o.printf("%s", b.String())
}

func (o *output) row(row []cell, widths []int) string {
	var b strings.Builder
	for i, c := range row {
		text := cut(c.text, widths[i])
		b.WriteString(o.paint(c.style, text))
		if i < len(row)-1 {
			b.WriteString(strings.Repeat(" ", widths[i]-columns(text)+columnGap))
		}
	}
	return b.String()
}

// fit narrows columns until they fit limit, the widest first. The first column names the row
// and stays whole until the others have a date's width.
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

// narrow takes what is over from the widest columns, down to a width. It gives what is left over.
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

// list prints a table, or the note empty to standard error if there are no rows.
func (o *output) list(empty string, header []string, rows [][]cell) {
	if len(rows) == 0 {
		o.notef("%s", empty)
		return
	}
	o.table(header, rows)
}
