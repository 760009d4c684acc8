package pdf

import (
	"cmp"
	"slices"

	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// fieldJoiner moves values into the lines of their labels. Its slices are those of [withTables].
type fieldJoiner struct {
	lines     []pdfLine
	fragments []tables.Fragment
	starts    []int
	taken     []bool
}

// join returns the new lines of the fields that were not drawn in order, by the fragment of each label. It marks
// their fragments as taken.
func (j fieldJoiner) join(fields []tables.Field) map[int][]pdfLine {
	joined := map[int][]pdfLine{}
	for _, field := range fields {
		row := slices.DeleteFunc(field.Row, func(i int) bool { return j.taken[i] })
		slices.SortFunc(row, func(a, b int) int {
			return cmp.Or(cmp.Compare(j.fragments[a].Left, j.fragments[b].Left), a-b)
		})
		if row = slices.Compact(row); j.areInOrder(row) {
			continue
		}

		lines := []pdfLine{j.take(row)}
		lines[0].startsParagraph = !startsLower(lines[0].text)
		for _, i := range field.Wrapped {
			if !j.taken[i] {
				lines = append(lines, j.take([]int{i}))
			}
		}
		joined[row[0]] = lines
	}
	return joined
}

// areInOrder reports whether fragments follow each other in one line.
func (j fieldJoiner) areInOrder(row []int) bool {
	for k, i := range row {
		if i != row[0]+k || j.fragments[i].Line != j.fragments[row[0]].Line {
			return false
		}
	}
	return true
}

// take makes a line of fragments, in the style of the first.
func (j fieldJoiner) take(row []int) pdfLine {
	first := j.fragments[row[0]]
	l := j.lines[first.Line]
	l.base, l.lastBase = first.Base, first.Base

	cells := make([]pdfCell, len(row))
	for k, i := range row {
		from := j.fragments[i].Line
		cells[k] = j.lines[from].allCells()[i-j.starts[from]]
		j.taken[i] = true

		l.bold = l.bold && j.lines[from].bold
		if l.font != j.lines[from].font {
			l.font = ""
		}
	}
	l.setCells(cells)
	return l
}

// appendRest appends what is left of line i, such as text beside a table, and the joined fields that begin in it.
func (j fieldJoiner) appendRest(out []pdfLine, i int, joined map[int][]pdfLine) []pdfLine {
	l, first := j.lines[i], j.starts[i]
	if !slices.Contains(j.taken[first:j.starts[i+1]], true) {
		return append(out, l)
	}

	var rest []pdfCell
	flush := func() {
		l.setCells(rest)
		out, rest = append(out, l), nil
	}
	for k, c := range l.allCells() {
		if field := joined[first+k]; field != nil {
			flush()
			out = append(out, field...)
		} else if !j.taken[first+k] {
			rest = append(rest, c)
		}
	}
	flush()
	return out
}
