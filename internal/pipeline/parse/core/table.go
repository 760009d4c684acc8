package core

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// RowHeaders is a special header row count: the table has no header row, and the file marks the first cell of
// each row as a row header.
const RowHeaders = -1

// RepeatBytes is the longest text of a merged cell that is repeated for each of its columns.
const RepeatBytes = 80

// maxTitleBytes is the most text above a table's header that each chunk of the table repeats.
const maxTitleBytes = 300

// TableText renders a table as text, one line for each row. With a header, each cell is labeled with its
// column's name ("Price: 3; Colour: red"), so that a line makes sense in a chunk that holds only some of the
// rows. Key-value tables read "Room: 12". Other rows have pipes between their cells, including empty ones.
//
// After an empty row another table may begin, with a header of its own.
type TableText struct {
	strings.Builder
	List      bool // in this format, the first row is the header unless it looks like data
	Delimited bool // the reader warns about overlong rows, which is more specific than [UnevenTable]
	Guessed   bool // a header was assumed only because List is set
	Overlong  int  // rows with values to the right of the header
	Compact   bool // the first header is written once, and rows use pipes; chunks repeat the header
	uneven    bool // rows did not fit their header
	fit       tableFit
	Used      []bool // the columns that have text, if all rows are known beforehand

	buffered       [][]string // leading rows, buffered until the header is detected
	headerDetected bool
	width          int // maximum number of non-empty cells in a buffered row
	keyed          bool
	header         []string
	named          []bool // the columns whose name was written
	numeric        []bool // the columns whose first value is a number
	mayHaveHeader  bool   // the first line may be a header, though it was not taken as one

	headEnd int // end of the titles and compact header that precede the first table's rows
	tables  int // headers so far
	second  int // start of the second table
}

// Add writes a row, or buffers it until the header is detected. It retains cells, so the caller must not reuse
// the slice.
func (t *TableText) Add(lim Limits, cells []string) error {
	if Filled(cells) == 0 {
		if len(t.buffered) > 1 && Filled(t.buffered[len(t.buffered)-2]) > 1 {
			if err := t.detectHeader(lim); err != nil {
				return err
			}
		}
		t.headerDetected = false
		return nil
	}
	if t.headerDetected {
		return t.row(lim, cells)
	}
	if t.buffered = append(t.buffered, cells); len(t.buffered) < HeaderScanRows {
		return nil
	}
	return t.detectHeader(lim)
}

// detectHeader detects the header in the buffered rows, and writes them.
func (t *TableText) detectHeader(lim Limits) error {
	rows := t.buffered
	h := FindHeader(rows)
	if t.header != nil && !t.continuesTable(rows) {
		t.endHeader()
	}
	switch {
	case t.header != nil && !h.startsTable:
		h.To = h.From // the previous table continues
	case h.keyed:
		t.keyed = true
	case h.Doubtful && t.List && (t.Len() == 0 || h.width > t.width):
		t.Guessed = true
	case h.Doubtful:
		h.To = h.From
		t.mayHaveHeader = t.mayHaveHeader || t.Len() == 0 && h.From == 0
	default:
		t.keyed = false
	}
	t.width = max(t.width, h.width)
	if h.stacked && h.To > h.From {
		rows = slices.Replace(rows, h.From, h.To, stackedHeader(rows[h.From], rows[h.From+1]))
		h.To--
	}
	return t.WithHeader(lim, rows, h.From, h.To)
}

// continuesTable reports whether the rows after an empty row continue the current table. They do if their first row
// with several cells has most of them in named columns, and has no words in the numeric columns.
func (t *TableText) continuesTable(rows [][]string) bool {
	at := slices.IndexFunc(rows, func(row []string) bool { return Filled(row) > 1 })
	if at < 0 {
		return true
	}
	unnamed, numbers, words := 0, 0, 0
	for i, cell := range rows[at] {
		switch {
		case !HasText(cell):
		case i >= len(t.header) || t.header[i] == "" && i > firstFilled(t.header):
			unnamed++
		case i < len(t.numeric) && t.numeric[i] && i > 0:
			numbers++
			if !isNumeric(cell) && len(cell) > 3 {
				words++
			}
		}
	}
	return unnamed*4 <= Filled(rows[at]) && words*2 <= numbers
}

// WithHeader writes rows, of which [from, to) are the header and those before it titles.
func (t *TableText) WithHeader(lim Limits, rows [][]string, from, to int) error {
	t.headerDetected, t.buffered = true, nil
	atStart := t.Len() == 0
	if to > from {
		t.tables++
		if t.tables == 2 {
			t.second = t.Len()
		}
	}
	for _, row := range rows[:from] {
		if err := t.title(lim, row, to > from); err != nil {
			return err
		}
	}
	if to > from {
		t.endHeader()
		t.header, t.keyed = joinHeader(rows[from:to]), false
		t.named, t.numeric = make([]bool, len(t.header)), nil
		if t.Compact = t.Compact && atStart; t.Compact {
			t.names(0, len(t.header))
			if err := t.writePipedRow(lim, t.header); err != nil {
				return err
			}
		}
		if atStart && (t.Compact || t.Len() <= maxTitleBytes) {
			t.headEnd = t.Len()
		}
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

// title writes a row that precedes the header. If the previous table continues, only a row with text in just
// its first column is a title, and any other is data.
func (t *TableText) title(lim Limits, cells []string, newHeader bool) error {
	if t.header != nil && !newHeader && (Filled(cells) > 1 || firstFilled(cells) > firstFilled(t.header)) {
		return t.row(lim, cells)
	}
	t.line(joinFilled(cells))
	return t.checkSize(lim)
}

// endHeader writes the names of the columns that had no value.
func (t *TableText) endHeader() {
	var rest []string
	written := "" // the last name that had a value; spacer columns under the same merged cell share all or part of it
	for i, name := range t.header {
		if t.named[i] {
			written = name
			continue
		}
		if i+1 < len(t.header) && t.named[i+1] && strings.HasPrefix(t.header[i+1]+" ", name+" ") {
			continue
		}
		if (i == 0 || name != t.header[i-1]) && !strings.HasPrefix(written+" ", name+" ") {
			rest = append(rest, name)
		}
	}
	t.line(joinFilled(rest))
	t.uneven = t.uneven || t.fit.uneven(t.header)
	t.header, t.fit = nil, tableFit{}
}

func (t *TableText) line(text string) {
	if text != "" && t.Len() > 0 {
		t.WriteByte('\n')
	}
	t.WriteString(text)
}

func (t *TableText) checkSize(lim Limits) error {
	if t.Len() > lim.TextBytes {
		return TextTooLarge(lim)
	}
	return nil
}

// row writes one line; a row of empty cells writes none.
func (t *TableText) row(lim Limits, cells []string) error {
	first, n := firstFilled(cells), Filled(cells)
	switch {
	case n == 0:
		return nil
	case n == 1 && columnSpan(cells, first) > 1 && first <= firstFilled(t.header) && first+columnSpan(cells, first) >= len(t.header):
		t.line(cellAt(cells, first)) // a heading or a note over all columns
	case t.header != nil && slices.Equal(cells, t.header):
		// repeated for another page
	case t.header != nil:
		return t.writeNamedRow(lim, cells)
	case t.keyed && n > 1:
		key := strings.TrimRight(cellAt(cells, first), ":： ")
		t.line(key + ": ")
		return t.writePiped(lim, cells, first+columnSpan(cells, first))
	case t.keyed:
		t.line(cellAt(cells, first))
	default:
		return t.writePipedRow(lim, cells)
	}
	return t.checkSize(lim)
}

func (t *TableText) writePipedRow(lim Limits, cells []string) error {
	if t.Len() > 0 {
		t.WriteByte('\n')
	}
	return t.writePiped(lim, cells, 0)
}

// writePiped writes the cells from a column on, separated by pipes. Empty cells keep their positions.
func (t *TableText) writePiped(lim Limits, cells []string, from int) error {
	pendingBlanks, wrote := 0, false
	for i := from; i < len(cells); i++ {
		cell := Collapse(cells[i])
		if cell == "" {
			if t.Used == nil || i < len(t.Used) && t.Used[i] {
				pendingBlanks++
			}
			continue
		}
		if wrote {
			t.WriteString(" | ")
		}
		t.WriteString(strings.Repeat("| ", pendingBlanks))
		t.WriteString(WithoutSeparators(cell))
		if err := t.checkSize(lim); err != nil {
			return err
		}
		pendingBlanks, wrote = 0, true
	}
	return nil
}

// WithoutSeparators removes the spaces around the bars in a cell. They would read as column separators,
// and move the following values under the wrong headers.
func WithoutSeparators(cell string) string {
	return strings.ReplaceAll(strings.ReplaceAll(cell, " |", "|"), "| ", "|")
}

// writeNamedRow writes a row as "column: value" pairs. A merged cell is repeated for each of its columns.
func (t *TableText) writeNamedRow(lim Limits, cells []string) error {
	if len(cells) > len(t.header) && Filled(cells[len(t.header):]) > 0 {
		t.Overlong++
	}
	t.fit.observe(t.header, cells)
	if t.Compact {
		return t.writePipedRow(lim, cells)
	}
	before := "\n"
	if t.Len() == 0 {
		before = ""
	}
	for i := range cells {
		cell := Collapse(cells[i])
		if cell == "" {
			continue
		}
		names := t.names(i, columnSpan(cells, i))
		if len(names) == 0 || len(cell) > RepeatBytes {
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
		if err := t.checkSize(lim); err != nil {
			return err
		}
	}
	return nil
}

// names returns the distinct names of a range of columns, and marks them as written.
func (t *TableText) names(from, columns int) []string {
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

// AddTableText finishes t and adds it as a table block.
func (b *Builder) AddTableText(t *TableText) error {
	if !t.headerDetected {
		if t.Used == nil && t.Len() == 0 {
			t.Used = UsedColumns(t.buffered)
		}
		if err := t.detectHeader(b.Job.Limits); err != nil {
			return err
		}
	}
	t.endHeader()
	if t.uneven && (!t.Delimited || t.Overlong == 0) {
		*b.Job.Uneven = true
	}
	n := len(b.Blocks)
	if t.headEnd > 0 && t.Len() > t.headEnd {
		return b.headedTable(t)
	}
	if err := b.Add(pipeline.BlockTable, 0, t.String()); err != nil || len(b.Blocks) == n {
		return err
	}
	if block := &b.Blocks[n]; t.mayHaveHeader {
		// Chunks with later rows repeat the first row, in case it is a header.
		if end := strings.IndexByte(b.Text.String()[block.Start:], '\n'); end > 0 {
			block.Header = block.Start + end
		}
	}
	return nil
}

// headedTable adds the first table with the lines that its chunks repeat, and any others as another block.
func (b *Builder) headedTable(t *TableText) error {
	n, text := len(b.Blocks), t.String()
	end := cmp.Or(t.second, len(text))
	if err := b.Add(pipeline.BlockTable, 0, text[:end]); err != nil || len(b.Blocks) == n {
		return err
	}
	head := strings.TrimSpace(StripControl(strings.ToValidUTF8(text[:t.headEnd], "\uFFFD"))) // as Add stores it
	if block := &b.Blocks[n]; head != "" && block.Start+len(head) < block.End {
		block.Header = block.Start + len(head)
	}
	return b.Add(pipeline.BlockTable, 0, text[end:])
}

// Table adds a table whose first heads rows are the header. If heads is 0, the header is detected. See also
// [RowHeaders].
func (b *Builder) Table(rows [][]string, heads int) error {
	t := TableText{Used: UsedColumns(rows)}
	if heads = min(heads, len(rows)); heads > MaxTitleRows {
		heads = 0 // the rows are marked as headers only for their styling
	}
	from := 0
	for from < heads && isTitle(rows[from], t.Used) {
		from++
	}
	if heads == RowHeaders || from < heads {
		if t.keyed = heads == RowHeaders; t.keyed || heads == len(rows) {
			from, heads = 0, 0
		}
		if err := t.WithHeader(b.Job.Limits, rows, from, heads); err != nil {
			return err
		}
		return b.AddTableText(&t)
	}
	for _, row := range rows {
		if err := t.Add(b.Job.Limits, row); err != nil {
			return err
		}
	}
	return b.AddTableText(&t)
}

// isTitle reports whether a header row is a title: it has text only in the first used column, or none.
func isTitle(row []string, used []bool) bool {
	return Filled(row) == 0 || Filled(row) == 1 && firstFilled(row) == slices.Index(used, true)
}
