package parse

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// rowHeads, as the number of rows of a header, says that the file marks the first
// cell of each row as its name, and no row as a header.
const rowHeads = -1

// repeatBytes is the longest text of a merged cell that is repeated for each of its columns.
const repeatBytes = 80

// tableText writes the rows of a table, a line each. With a header every cell is
// named by its column ("Price: 3; Colour: red"), so that a line makes sense alone
// when a chunk holds only some of the rows. Keys and values read "Room: 12".
// Other rows have bars between their cells, empty ones too.
//
// After an empty row another table may begin, with a header of its own.
type tableText struct {
	strings.Builder
	list      bool // of a format whose first row names the columns unless it looks like values
	delimited bool // its reader warns of overlong rows, which says more than that they are uneven
	guessed   bool // a header was taken for no better reason than that
	overlong  int  // rows with values to the right of the header
	uneven    bool // rows did not fit their header
	fit       tableFit
	used      []bool // the columns that have text, if all rows are known beforehand

	held    [][]string // first rows, until they tell where the header is
	decided bool
	width   int // most cells with text in a row that was held
	keyed   bool
	header  []string
	named   []bool // the columns whose name was written
	numeric []bool // the columns whose first value is a number
	mayName bool   // the first line may be a header, though it was not taken as one
}

// add writes a row, or holds it back while the header is looked for. It keeps cells.
func (t *tableText) add(lim Limits, cells []string) error {
	if filled(cells) == 0 {
		if len(t.held) > 1 && filled(t.held[len(t.held)-2]) > 1 {
			if err := t.decide(lim); err != nil {
				return err
			}
		}
		t.decided = false
		return nil
	}
	if t.decided {
		return t.row(lim, cells)
	}
	if t.held = append(t.held, cells); len(t.held) < headRows {
		return nil
	}
	return t.decide(lim)
}

// decide finds the header in the rows held back and writes them.
func (t *tableText) decide(lim Limits) error {
	rows := t.held
	h := findHeader(rows)
	if t.header != nil && !t.goesOn(rows) {
		t.endHeader()
	}
	switch {
	case t.header != nil && !h.anew:
		h.to = h.from // the table goes on
	case h.keyed:
		t.keyed = true
	case h.doubtful && t.list && (t.Len() == 0 || h.width > t.width):
		t.guessed = true
	case h.doubtful:
		h.to = h.from
		t.mayName = t.mayName || t.Len() == 0 && h.from == 0
	default:
		t.keyed = false
	}
	t.width = max(t.width, h.width)
	if h.stacked && h.to > h.from {
		rows = slices.Replace(rows, h.from, h.to, stackedHeader(rows[h.from], rows[h.from+1]))
		h.to--
	}
	return t.withHeader(lim, rows, h.from, h.to)
}

// goesOn tells whether rows below a gap fit the header above it: the first with several
// cells has most of them in named columns, and not words where there were numbers.
func (t *tableText) goesOn(rows [][]string) bool {
	at := slices.IndexFunc(rows, func(row []string) bool { return filled(row) > 1 })
	if at < 0 {
		return true
	}
	unnamed, numbers, words := 0, 0, 0
	for i, cell := range rows[at] {
		switch {
		case !hasText(cell):
		case i >= len(t.header) || t.header[i] == "" && i > firstFilled(t.header):
			unnamed++
		case i < len(t.numeric) && t.numeric[i] && i > 0:
			if numbers++; !isNumeric(cell) && len(cell) > 3 {
				words++
			}
		}
	}
	return unnamed*4 <= filled(rows[at]) && words*2 <= numbers
}

// withHeader writes rows, of which [from, to) are the header and those before it titles.
func (t *tableText) withHeader(lim Limits, rows [][]string, from, to int) error {
	t.decided, t.held = true, nil
	for _, row := range rows[:from] {
		if err := t.title(lim, row, to > from); err != nil {
			return err
		}
	}
	if to > from {
		t.endHeader()
		t.header, t.keyed = joinHeader(rows[from:to]), false
		t.named, t.numeric = make([]bool, len(t.header)), nil
		for _, row := range rows[to:min(to+1, len(rows))] {
			for _, cell := range row {
				t.numeric = append(t.numeric, isNumeric(cell))
			}
		}
	}
	for _, row := range rows[to:] {
		if err := t.row(lim, row); err != nil {
			return err
		}
	}
	return nil
}

// title writes a row that stands above the table proper. Within a table that goes
// on, only text in the first column can be one.
func (t *tableText) title(lim Limits, cells []string, newHeader bool) error {
	if t.header != nil && !newHeader && (filled(cells) > 1 || firstFilled(cells) > firstFilled(t.header)) {
		return t.row(lim, cells)
	}
	t.line(joinFilled(cells))
	return t.within(lim)
}

// endHeader writes the names of the columns that had no value.
func (t *tableText) endHeader() {
	var rest []string
	for i, name := range t.header {
		if !t.named[i] && (i == 0 || name != t.header[i-1]) {
			rest = append(rest, name)
		}
	}
	t.line(joinFilled(rest))
	t.uneven = t.uneven || t.fit.uneven(t.header)
	t.header, t.fit = nil, tableFit{}
}

func (t *tableText) line(text string) {
	if text != "" && t.Len() > 0 {
		t.WriteByte('\n')
	}
	t.WriteString(text)
}

func (t *tableText) within(lim Limits) error {
	if t.Len() > lim.TextBytes {
		return textTooLarge(lim)
	}
	return nil
}

// row writes one line; a row of empty cells writes none.
func (t *tableText) row(lim Limits, cells []string) error {
	first, n := firstFilled(cells), filled(cells)
	switch {
	case n == 0:
		return nil
	case n == 1 && columnsOfCell(cells, first) > 1 && first <= firstFilled(t.header) && first+columnsOfCell(cells, first) >= len(t.header):
		t.line(cellAt(cells, first)) // a heading or a note over all columns
	case t.header != nil && slices.Equal(cells, t.header):
		// repeated for another page
	case t.header != nil:
		return t.namedRow(lim, cells)
	case t.keyed && n > 1:
		key := strings.TrimRight(cellAt(cells, first), ":： ")
		t.line(key + ": ")
		return t.bars(lim, cells, first+columnsOfCell(cells, first))
	case t.keyed:
		t.line(cellAt(cells, first))
	default:
		if t.Len() > 0 {
			t.WriteByte('\n')
		}
		return t.bars(lim, cells, 0)
	}
	return t.within(lim)
}

// bars writes the cells from a column on, each in its place.
func (t *tableText) bars(lim Limits, cells []string, from int) error {
	owed, wrote := 0, false
	for i := from; i < len(cells); i++ {
		cell := collapse(cells[i])
		if cell == "" {
			if t.used == nil || i < len(t.used) && t.used[i] {
				owed++
			}
			continue
		}
		if wrote {
			t.WriteString(" | ")
		}
		t.WriteString(strings.Repeat("| ", owed))
		t.WriteString(cell)
		if err := t.within(lim); err != nil {
			return err
		}
		owed, wrote = 0, true
	}
	return nil
}

// namedRow writes each value behind the name of its column, that of a merged cell
// behind each of their names.
func (t *tableText) namedRow(lim Limits, cells []string) error {
	if len(cells) > len(t.header) && filled(cells[len(t.header):]) > 0 {
		t.overlong++
	}
	t.fit.see(t.header, cells)
	before := "\n"
	if t.Len() == 0 {
		before = ""
	}
	for i := range cells {
		cell := collapse(cells[i])
		if cell == "" {
			continue
		}
		names := t.names(i, columnsOfCell(cells, i))
		if len(names) == 0 || len(cell) > repeatBytes {
			names = []string{strings.Join(names, ", ")}
		}
		for _, name := range names {
			t.WriteString(before)
			if before = "; "; name != "" {
				t.WriteString(strings.TrimSuffix(name, ":"))
				t.WriteString(": ")
			}
			t.WriteString(cell)
		}
		if err := t.within(lim); err != nil {
			return err
		}
	}
	return nil
}

// names are the different names of so many columns, which count as written.
func (t *tableText) names(from, columns int) []string {
	to := min(from+columns, len(t.header))
	if from >= to {
		return nil
	}
	for i := from; i < to; i++ {
		t.named[i] = true
	}
	if columns == 1 {
		return t.header[from:to]
	}
	return slices.Compact(slices.DeleteFunc(slices.Clone(t.header[from:to]), func(s string) bool { return s == "" }))
}

// tableOf adds what t has as one block.
func (b *builder) tableOf(t *tableText) error {
	if !t.decided {
		if t.used == nil && t.Len() == 0 {
			t.used = usedColumns(t.held)
		}
		if err := t.decide(b.job.lim); err != nil {
			return err
		}
	}
	t.endHeader()
	if t.uneven && (!t.delimited || t.overlong == 0) {
		*b.job.uneven = true
	}
	n := len(b.blocks)
	if err := b.add(pipeline.BlockTable, 0, t.String()); err != nil || len(b.blocks) == n {
		return err
	}
	if block := &b.blocks[n]; t.mayName {
		// Passages that hold later rows are shown the first, in case that it names the columns.
		if end := strings.IndexByte(b.text.String()[block.Start:], '\n'); end > 0 {
			block.Header = block.Start + end
		}
	}
	return nil
}

// table adds rows, of which the first heads are known to name the columns; with
// 0 they are looked at for a header. See also [rowHeads].
func (b *builder) table(rows [][]string, heads int) error {
	t := tableText{used: usedColumns(rows)}
	if heads = min(heads, len(rows)); heads > titleRows {
		heads = 0 // all rows are marked, for their looks
	}
	from := 0
	for from < heads && isTitle(rows[from], t.used) {
		from++
	}
	if heads == rowHeads || from < heads {
		if t.keyed = heads == rowHeads; t.keyed || heads == len(rows) {
			from, heads = 0, 0
		}
		if err := t.withHeader(b.job.lim, rows, from, heads); err != nil {
			return err
		}
		return b.tableOf(&t)
	}
	for _, row := range rows {
		if err := t.add(b.job.lim, row); err != nil {
			return err
		}
	}
	return b.tableOf(&t)
}

// isTitle tells whether a row of a header has no more than a text in the first column.
func isTitle(row []string, used []bool) bool {
	return filled(row) == 0 || filled(row) == 1 && firstFilled(row) == slices.Index(used, true)
}
