package markdown

import (
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/grid"
)

const (
	// maxColumns bounds the empty cells that a row is padded with at its end.
	maxColumns = 64
	// maxPadding bounds the empty cells before the values of all rows of a grid. A few bytes of a sparse list could
	// otherwise ask for millions. Beyond that, a new grid begins, which has only the columns that its rows use.
	maxPadding = 1 << 16
)

// gridWriter renders a table block from its cells. The block may hold titles, notes and several tables.
type gridWriter struct {
	out []string // finished grids and paragraphs

	names   map[int]string // of the open grid, by column
	rows    [][]gridCell
	columns map[int]bool // that have a value
	texts   []string     // lines since its last row, which are subheadings if another row follows
}

type gridCell struct {
	column int
	text   string
}

// renderGrid renders a table block. head is what its chunks repeat, if the text begins further down in the table.
func renderGrid(head, text string, cells []grid.Cell) string {
	var w gridWriter
	w.flush()

	// A list repeats only its titles.
	if slices.ContainsFunc(cells, func(c grid.Cell) bool { return c.Role == grid.NamedRow }) {
		w.addTexts(head)
	} else {
		w.addHead(head)
	}

	// The text may begin within a row, whose other cells are unknown.
	for len(cells) > 0 && cells[0].Role == grid.Next {
		cells = cells[1:]
	}

	at := 0
	for len(cells) > 0 {
		n := 1
		for n < len(cells) && cells[n].Role == grid.Next {
			n++
		}

		lineStart := at + strings.LastIndexByte(text[at:cells[0].Start], '\n') + 1
		w.addTexts(text[at:lineStart])
		w.addRow(text, lineStart, cells[:n])
		at, cells = cells[n-1].End, cells[n:]
	}

	w.addTexts(text[at:])
	w.flush()
	return strings.Join(w.out, "\n\n")
}

// addHead adds repeated lines. The last of the widest is the header, and those before it are titles or fields.
func (w *gridWriter) addHead(head string) {
	var rows [][]string
	for line := range strings.Lines(head) {
		rows = append(rows, splitBars(strings.TrimSpace(line)))
	}

	header, width := len(rows), 2
	for i, row := range rows {
		if len(row) >= width {
			header, width = i, len(row)
		}
	}

	for _, row := range rows[:header] {
		w.addTexts(strings.Join(row, " | "))
	}
	w.flush()

	for i, row := range rows[header:] {
		var cells []gridCell
		for column, text := range row {
			if cells = append(cells, gridCell{column, text}); i == 0 {
				w.names[column] = text
			}
		}
		if i > 0 {
			w.rows = append(w.rows, cells)
		}
	}
}

func (w *gridWriter) addTexts(lines string) {
	for line := range strings.Lines(lines) {
		if line = strings.TrimSpace(line); line != "" {
			w.texts = append(w.texts, line)
		}
	}
}

// addRow adds the cells of a line that begins at an offset of the text.
func (w *gridWriter) addRow(text string, at int, cells []grid.Cell) {
	role := cells[0].Role
	if cells[0].BeginsTable {
		w.flush()
	}

	switch {
	case role == grid.TextRow:
		w.addTexts(oneLine(text[cells[0].Start:cells[0].End]))
		return
	case role == grid.HeaderRow:
		for _, c := range cells {
			w.names[c.Column] = text[c.Start:c.End]
		}
		return
	case len(w.columns) == 0 && len(w.names) == 0, // the texts are titles
		role == grid.NamedRow && len(w.rows)*len(w.columns) > maxPadding+len(text):
		w.flush()
	}

	for _, subheading := range w.texts {
		w.rows = append(w.rows, []gridCell{{column: -1, text: subheading}})
	}
	w.texts = nil

	row := make([]gridCell, len(cells))
	for i, c := range cells {
		row[i], w.columns[c.Column] = gridCell{c.Column, text[c.Start:c.End]}, true

		// The shortest name is the column's own. A long merged cell has those of all its columns.
		name := strings.TrimSuffix(oneLine(text[at:c.Start]), ":")
		if i > 0 {
			name = strings.TrimSpace(strings.TrimPrefix(name, ";"))
		}
		if known := w.names[c.Column]; role == grid.NamedRow && name != "" && (known == "" || len(name) < len(known)) {
			w.names[c.Column] = name
		}
		at = c.End
	}
	w.rows = append(w.rows, row)
}

// flush writes the open grid, and the lines below it.
func (w *gridWriter) flush() {
	for column := range w.names {
		w.columns[column] = true
	}

	switch columns := slices.Sorted(maps.Keys(w.columns)); {
	case len(columns) == 1 && len(w.names) == 0: // lines of text
		for _, row := range w.rows {
			w.out = append(w.out, Part{}.escape(oneLine(row[0].text)))
		}
	case len(columns) > 0:
		names := make([]string, len(columns))
		for i, column := range columns {
			names[i] = w.names[column]
		}

		rows := make([][]string, len(w.rows))
		for i, row := range w.rows {
			for _, c := range row {
				position, _ := slices.BinarySearch(columns, c.column)
				rows[i] = append(append(rows[i], make([]string, max(0, position-len(rows[i])))...), c.text)
			}
		}
		w.out = append(w.out, formatTable(names, rows))
	}

	for _, text := range w.texts {
		w.out = append(w.out, Part{}.escape(text))
	}
	*w = gridWriter{out: w.out, names: map[int]string{}, columns: map[int]bool{}}
}

// formatTable writes a table of GitHub Flavored Markdown.
func formatTable(names []string, rows [][]string) string {
	width := len(names)
	for _, row := range rows {
		width = max(width, len(row))
	}

	var b strings.Builder
	writeRow(&b, names, width)
	b.WriteString("\n|" + strings.Repeat(" --- |", width))
	for _, row := range rows {
		b.WriteByte('\n')
		writeRow(&b, row, min(width, maxColumns))
	}
	return b.String()
}

func writeRow(b *strings.Builder, cells []string, width int) {
	b.WriteByte('|')
	for _, cell := range cells {
		b.WriteString(" " + strings.ReplaceAll(escapeInline(oneLine(cell)), "|", `\|`) + " |")
	}
	b.WriteString(strings.Repeat("  |", max(0, width-len(cells))))
}

// oneLine removes line breaks, which a long row has where one chunk ends and the next begins.
func oneLine(text string) string { return strings.TrimSpace(strings.ReplaceAll(text, "\n", " ")) }
