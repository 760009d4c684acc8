package markdown

import (
	"regexp"
	"slices"
	"strings"
)

// Granary 0.8.0 and earlier stored no cells, and wrote a table as one line for each row, in one of three forms: named
// cells ("Item: Lamp; Shelf: B1"), a key and its value ("Room: 12"), or cells between bars ("Lamp | B1"). This file infers
// grids from such lines. The tables of PDFs need no cells either, because they have only bars.

const (
	// maxNameBytes is the length of the longest text that is taken for a column's name.
	maxNameBytes = 400
	// maxSubheadings is how many lines without cells may lie between two rows of one grid.
	maxSubheadings = 8
)

var delimiterRow = regexp.MustCompile(`^\|?( *:?-+:? *\|)+( *:?-+:? *)?$`)

// field is a cell with the name of its column, which may be empty.
type field struct{ name, value string }

// renderInferred renders a table block, which may hold titles, notes and several tables.
func renderInferred(text string, hasOnlyBars bool) string {
	lines := strings.Split(text, "\n")
	if len(lines) > 1 && delimiterRow.MatchString(strings.TrimSpace(lines[1])) {
		return text // Markdown already
	}
	rows, counts := make([][]field, len(lines)), map[string]int{}
	for i, line := range lines {
		if rows[i] = []field{{value: line}}; !hasOnlyBars {
			rows[i] = splitFields(line)
		}
		for _, f := range rows[i] {
			counts[f.name]++
		}
	}
	var w tableWriter
	for i, line := range lines {
		row := mergeStrayFields(rows[i], counts, len(lines))
		switch bars := splitBars(line); {
		case len(bars) > 1 && len(row) < 2:
			w.barRow(bars)
		case len(row) > 1, row[0].name != "" && slices.Contains(w.columns, row[0].name):
			w.namedRow(row)
		case row[0].name != "" && (w.form == formKeyed || w.form == formNone && i+1 < len(lines) && isPair(rows[i+1], lines[i+1])):
			w.begin(formKeyed, []string{"", ""})
			w.rows = append(w.rows, []string{row[0].name, row[0].value})
		case w.form != formNone && w.continuesIn(rows[i+1:], lines[i+1:]):
			w.rows = append(w.rows, []string{line}) // a subheading
		default:
			w.flush()
			w.out = append(w.out, Part{}.escape(strings.TrimSpace(line)))
		}
	}
	w.flush()
	return strings.Join(slices.DeleteFunc(w.out, func(s string) bool { return s == "" }), "\n\n")
}

func isPair(row []field, line string) bool {
	return len(row) == 1 && row[0].name != "" && !strings.Contains(line, " | ")
}

// splitFields splits a line before each "; name: ". It returns at least one field.
func splitFields(line string) (row []field) {
	start, at := 0, 0
	emit := func(text string) {
		name, value, named := strings.Cut(text, ": ")
		if !named || len(name) > maxNameBytes || strings.Contains(name, " | ") {
			name, value = "", text
		}
		row = append(row, field{name, value})
	}
	for segment := range strings.SplitSeq(line, "; ") {
		if n := strings.Index(segment,
			": "); at > 0 && n > 0 && n <= maxNameBytes && !strings.Contains(segment[:n], " | ") {
			emit(line[start : at-2])
			start = at
		}
		at += len(segment) + 2
	}
	emit(line[start:])
	return row
}

// mergeStrayFields undoes splits inside a cell. A name that no other row has is part of a value if it starts in
// lower case among capitalized names, or if it stands where other rows have an unnamed label.
func mergeStrayFields(row []field, counts map[string]int, lines int) []field {
	if len(row) < 2 || lines < 2 {
		return row
	}
	out := row[:1:1]
	if first := row[0]; counts[first.name] == 1 && first.name != "" && counts[row[1].name] > 1 && counts[""] > 0 {
		out[0] = field{value: first.name + ": " + first.value}
	}
	isLower := func(name string) bool { return name != "" && name[0] >= 'a' && name[0] <= 'z' }
	for _, f := range row[1:] {
		if last := &out[len(out)-1]; counts[f.name] == 1 && isLower(f.name) && !isLower(last.name) &&
			len(last.value) < 4*maxNameBytes {
			last.value += "; " + f.name + ": " + f.value
		} else {
			out = append(out, f)
		}
	}
	return out
}

// splitBars splits a line at each bar that has a space or the line's end on both sides.
func splitBars(line string) (cells []string) {
	start := 0
	for i := range len(line) {
		if line[i] == '|' && (i == 0 || line[i-1] == ' ') && (i+1 == len(line) || line[i+1] == ' ') {
			cells, start = append(cells, strings.TrimSpace(line[start:i])), i+1
		}
	}
	return append(cells, strings.TrimSpace(line[start:]))
}

type tableForm uint8

const (
	formNone tableForm = iota
	formNamed
	formKeyed
	formBars
)

// tableWriter collects the rows of one grid at a time.
type tableWriter struct {
	out     []string // finished grids and paragraphs
	form    tableForm
	columns []string
	rows    [][]string
}

// begin starts a grid, unless one of that form is open. It reports whether it did.
func (w *tableWriter) begin(form tableForm, columns []string) bool {
	if w.form == form {
		return false
	}
	w.flush()
	w.form, w.columns = form, columns
	return true
}

// continuesIn reports whether the next of these lines, after further subheadings, is a row of the open grid.
func (w *tableWriter) continuesIn(rows [][]field, lines []string) bool {
	for i, line := range lines[:min(len(lines), maxSubheadings)] {
		if len(splitBars(line)) > 1 && w.form == formBars || w.form == formNamed && w.sharesColumn(rows[i]) {
			return true
		}
		if len(rows[i]) > 1 || strings.TrimSpace(line) == "" {
			break
		}
	}
	return false
}

func (w *tableWriter) sharesColumn(row []field) bool {
	return len(w.columns) <= maxColumns && slices.ContainsFunc(row, func(f field) bool {
		return f.name != "" && slices.Contains(w.columns, f.name)
	})
}

// barRow adds a row of cells. The first row of a grid is its header.
func (w *tableWriter) barRow(cells []string) {
	if !w.begin(formBars, cells) {
		w.rows = append(w.rows, cells)
	}
}

// namedRow puts each value under its column. It inserts unknown columns where the row has them.
func (w *tableWriter) namedRow(row []field) {
	if w.form == formNamed && !w.sharesColumn(row) &&
		!slices.EqualFunc(w.columns, row, func(name string, f field) bool { return name == f.name }) {
		w.flush()
	}
	w.begin(formNamed, nil)
	cells, at := make([]string, len(w.columns)), 0
	for _, f := range row {
		if n := slices.Index(w.columns[at:], f.name); n >= 0 {
			at += n
		} else {
			w.columns, cells = slices.Insert(w.columns, at, f.name), slices.Insert(cells, at, "")
			for i, earlier := range w.rows {
				if at < len(earlier) {
					w.rows[i] = slices.Insert(earlier, at, "")
				}
			}
		}
		cells[at] = f.value
		at++
	}
	w.rows = append(w.rows, cells)
}

// flush writes the open grid.
func (w *tableWriter) flush() {
	if w.form == formNone {
		return
	}
	*w = tableWriter{out: append(w.out, formatTable(w.columns, w.rows))}
}
