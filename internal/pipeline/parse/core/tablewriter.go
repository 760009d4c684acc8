package core

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/grid"
)

// RepeatBytes is the longest text of a merged cell that is repeated for each of its columns.
const RepeatBytes = 80

// tableWriter writes the lines of a table, and records where their cells are.
type tableWriter struct {
	strings.Builder
	Used []bool // the columns that have text, if all rows are known beforehand

	cells      grid.Writer
	role       grid.Role // of the next cell
	beginsGrid bool      // the next cell is the first of a table
	merged     mergedCells
}

// cleanCell returns a cell's text on one line. The builder would clean it likewise, but that would move the cells.
func cleanCell(cell string) string {
	text := strings.ToValidUTF8(Collapse(cell), "\uFFFD")
	if stripped := StripControl(text); len(stripped) < len(text) {
		return Collapse(stripped)
	}
	return text
}

// WithoutSeparators removes the spaces around the bars in a cell. They would read as column separators,
// and move the following values under the wrong headers.
func WithoutSeparators(cell string) string {
	return strings.ReplaceAll(strings.ReplaceAll(cell, " |", "|"), "| ", "|")
}

// beginRow makes the next cell the first of a line.
func (w *tableWriter) beginRow(role grid.Role) { w.role = role }

// writeCell writes a cell after a prefix. It begins with a line break if it is the first of its row, and otherwise
// with a separator.
func (w *tableWriter) writeCell(separator, prefix, text string, column int) {
	switch {
	case w.role == grid.Next:
		w.WriteString(separator)
	case w.Len() > 0:
		w.WriteByte('\n')
	}
	w.WriteString(prefix)

	w.cells.Add(grid.Cell{
		Start:       w.Len(),
		End:         w.Len() + len(text),
		Column:      column,
		Role:        w.role,
		BeginsTable: w.beginsGrid,
	})
	w.WriteString(text)
	w.role, w.beginsGrid = grid.Next, false
}

func (w *tableWriter) checkSize(lim Limits) error {
	if w.Len() > lim.TextBytes {
		return TextTooLarge(lim)
	}
	return nil
}

// writeTitle writes the texts of a row that stands outside the columns.
func (w *tableWriter) writeTitle(lim Limits, cells []string) error {
	if Filled(cells) > 1 {
		w.writeFilled(grid.PlainRow, slices.DeleteFunc(slices.Clone(cells), func(s string) bool { return !HasText(s) }))
		return w.checkSize(lim)
	}

	w.writeFilled(grid.TextRow, []string{cellAt(cells, firstFilled(cells))})
	return w.checkSize(lim)
}

// writeStrayRow writes a row of a list that is no record. Its empty cells are left out, since no line shows the columns.
func (w *tableWriter) writeStrayRow(lim Limits, cells []string) error {
	if Filled(cells) == 1 {
		return w.writeTitle(lim, cells)
	}

	w.writeFilled(grid.PlainRow, cells)
	return w.checkSize(lim)
}

// writeNames writes the names of some columns of a list.
func (w *tableWriter) writeNames(names []string) { w.writeFilled(grid.HeaderRow, names) }

func (w *tableWriter) writeFilled(role grid.Role, cells []string) {
	w.beginRow(role)
	for column, cell := range cells {
		if text := cleanCell(cell); text != "" {
			w.writeCell(" | ", "", text, column)
		}
	}
}

func (w *tableWriter) writeHeaderRow(lim Limits, cells []string) error {
	w.beginRow(grid.HeaderRow)
	return w.writePiped(lim, cells, 0, " | ")
}

func (w *tableWriter) writePlainRow(lim Limits, cells []string) error {
	w.beginRow(grid.PlainRow)
	return w.writePiped(lim, cells, 0, " | ")
}

// writeKeyedRow writes a row's first cell as the label of the others.
func (w *tableWriter) writeKeyedRow(lim Limits, cells []string) error {
	first := firstFilled(cells)
	key := strings.TrimRight(cleanCell(cells[first]), ":： ")
	if key == "" {
		return w.writePlainRow(lim, cells)
	}

	w.beginRow(grid.PlainRow)
	w.writeCell("", "", key, 0)
	return w.writePiped(lim, cells, first+columnSpan(cells, first), ": ")
}

// writePiped writes the cells from a column on, separated by pipes. Empty cells keep their positions. separator precedes
// the first of them if the line has begun.
func (w *tableWriter) writePiped(lim Limits, cells []string, from int, separator string) error {
	cells = w.merged.fill(cells, w.Used, w.Len())

	position, pendingBlanks := min(from, 1), 0
	for i := from; i < len(cells); i++ {
		text := cleanCell(cells[i])
		if text == "" {
			if w.Used == nil || i < len(w.Used) && w.Used[i] {
				pendingBlanks++
			}
			continue
		}

		position += pendingBlanks
		w.writeCell(separator, strings.Repeat("| ", pendingBlanks), WithoutSeparators(text), position)
		if err := w.checkSize(lim); err != nil {
			return err
		}
		position, pendingBlanks, separator = position+1, 0, " | "
	}
	return nil
}

// writeRecord writes a row as "column: value" pairs. A merged cell is repeated for each of its columns.
func (w *tableWriter) writeRecord(lim Limits, cells []string, list *openTable) error {
	w.beginRow(grid.NamedRow)
	for i := range cells {
		text := cleanCell(cells[i])
		if text == "" {
			continue
		}

		var columns []int
		if !list.header.isRowLabel(cells, i) {
			columns = list.useNames(i, columnSpan(cells, i))
		}

		if len(columns) == 0 || len(text) > RepeatBytes {
			w.writeCell("; ", list.prefixOf(columns), text, i)
		} else {
			for k, column := range columns {
				w.writeCell("; ", list.prefixOf(columns[k:k+1]), text, column)
			}
		}
		if err := w.checkSize(lim); err != nil {
			return err
		}
	}
	return nil
}

// useNames marks the names of a range of columns as written, and returns the first column of each.
func (o *openTable) useNames(from, span int) (columns []int) {
	names := o.header.names
	for i := from; i < min(from+span, len(names)); i++ {
		o.named[i] = true
		if names[i] != "" && (len(columns) == 0 || names[i] != names[columns[len(columns)-1]]) {
			columns = append(columns, i)
		}
	}
	return columns
}

// prefixOf returns what precedes a value of some columns: their names and a colon, or nothing.
func (o *openTable) prefixOf(columns []int) string {
	if len(columns) == 0 {
		return ""
	}

	names := o.header.names[columns[0]]
	for _, column := range columns[1:] {
		names += ", " + o.header.names[column]
	}
	return strings.TrimSuffix(names, ":") + ": "
}

// unusedNames returns the names that no value has had, each in its column.
func unusedNames(names []string, isUsed []bool) []string {
	unused := make([]string, len(names))
	written := "" // the last name that had a value; spacer columns under the same merged cell share all or part of it
	for i, name := range names {
		switch {
		case isUsed[i]:
			written = name
		case i+1 < len(names) && isUsed[i+1] && strings.HasPrefix(names[i+1]+" ", name+" "):
		case (i == 0 || name != names[i-1]) && !strings.HasPrefix(written+" ", name+" "):
			unused[i] = name
		}
	}
	return unused
}
