package core

import (
	"slices"
	"strings"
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
// rows. Key-value tables read "Room: 12". Other rows have pipes between their cells, including empty ones. A
// merged cell appears in each of its columns, in either kind of row.
//
// After an empty row, or at an emphasized one, another table may begin, with a header of its own.
type TableText struct {
	strings.Builder
	List      bool // in this format, the first row is the header unless it looks like data
	Delimited bool // the rows are records, and the reader warns of overlong ones in place of [UnevenTable]
	Guessed   bool // a header was assumed only because List is set
	Overlong  int  // rows with values to the right of the header
	Compact   bool // the first header is written once, and rows use pipes; chunks repeat the header
	uneven    bool // rows did not fit their header
	fit       tableFit
	Used      []bool // the columns that have text, if all rows are known beforehand

	buffered       []TableRow // leading rows, buffered until the header is detected
	headerDetected bool
	width          int // maximum number of non-empty cells in a buffered row
	keyed          bool
	header         []string
	named          []bool   // the columns whose name was written
	numeric        []bool   // the columns whose first value is a number
	firstRecord    TableRow // below the header
	previous       TableRow // the last row with text
	records        int      // below the header
	strayRows      int      // since the last record
	followsValues  bool     // the last row with several cells was no row of emphasized names

	merged   mergedCells
	sections []tableSection
}

// Add writes a row, or buffers it until the header is detected. It retains the row, so the caller must not reuse
// its slices.
func (t *TableText) Add(lim Limits, row TableRow) error {
	if Filled(row.Cells) > 0 {
		return t.addFilled(lim, row)
	}

	for len(t.buffered) > 1 && Filled(t.buffered[len(t.buffered)-2].Cells) > 1 {
		if err := t.detectHeader(lim); err != nil {
			return err
		}
	}
	t.headerDetected = false
	return nil
}

func (t *TableText) addFilled(lim Limits, row TableRow) error {
	if t.headerDetected && t.startsTable(row) {
		t.headerDetected = false
	}
	if t.headerDetected {
		return t.row(lim, row)
	}

	if t.buffered = append(t.buffered, row); len(t.buffered) < HeaderScanRows {
		return nil
	}
	return t.detectHeader(lim)
}

// detectHeader detects the header in the buffered rows, and writes them. Those of a further table are buffered again.
func (t *TableText) detectHeader(lim Limits) error {
	rows, cells := t.buffered, cellsOf(t.buffered)
	h := FindHeader(cells)
	if t.header != nil && !t.continuesTable(rows) {
		t.endHeader()
	}

	mayGuess := t.List && (t.Len() == 0 || h.width > t.width)
	t.width = max(t.width, h.width)
	if t.header != nil && !h.startsTable {
		return t.WithHeader(lim, rows, h.From, h.From) // the previous table continues
	}

	if h.To > h.From && t.accepts(proposeHeader(rows, h.From, h.To), h.Doubtful, mayGuess) {
		t.Guessed = t.Guessed || h.Doubtful
		if h.stacked {
			rows = slices.Replace(rows, h.From, h.To, TableRow{Cells: stackedHeader(cells[h.From], cells[h.From+1])})
			h.To--
		}
		return t.WithHeader(lim, rows, h.From, h.To)
	}

	// Keys and values above an emphasized header are no titles. They are written first.
	if at := emphasizedHeader(rows); at >= 0 && (!h.keyed || at == h.From) {
		return t.WithHeader(lim, rows, at, at+1)
	}
	t.keyed = h.keyed
	return t.withoutNames(lim, rows, h.From, h.To)
}

// accepts reports whether a detected header names the values below it.
func (t *TableText) accepts(h proposedHeader, isDoubtful, mayGuess bool) bool {
	switch {
	case isDoubtful && !mayGuess:
		return h.standsOut() && h.hasEvidence()
	case t.Delimited:
		return !h.isForm()
	case isDoubtful:
		return !h.isContradicted() && !h.hasField()
	}
	return h.hasEvidence()
}

// withoutNames writes rows as they stand. Chunks repeat the rows [from, to), in case they are a header after all.
func (t *TableText) withoutNames(lim Limits, rows []TableRow, from, to int) error {
	t.endHeader()
	start := t.Len()
	if err := t.WithHeader(lim, rows[:from], from, from); err != nil {
		return err
	}
	if t.Len()-start > maxTitleBytes {
		start = t.Len()
	}

	t.merged.findLayoutColumns(rows[from:], to-from)
	for _, row := range rows[from:to] {
		if err := t.row(lim, row); err != nil {
			return err
		}
	}
	if to > from {
		t.sections = append(t.sections, tableSection{start, t.Len()})
	}
	return t.addBody(lim, rows[to:])
}

func (t *TableText) addBody(lim Limits, rows []TableRow) error {
	for _, row := range rows {
		if Filled(row.Cells) == 0 {
			continue
		}
		if err := t.addFilled(lim, row); err != nil {
			return err
		}
	}
	return nil
}

// continuesTable reports whether the rows after an empty row continue the current table. They do if their first row
// with several cells is no header, has most of them in named columns, and has no words in the numeric columns.
func (t *TableText) continuesTable(rows []TableRow) bool {
	at := slices.IndexFunc(rows, func(row TableRow) bool { return Filled(row.Cells) > 1 })
	if at < 0 {
		return true
	}
	if t.startsTable(rows[at]) {
		// It may only add names for some columns of the current table.
		return proposeHeader(rows, at, at+1).mostRows(func(r TableRow) bool {
			return !fitsColumns(rows[at].Cells, r) && misfits(t.header, r) == 0
		})
	}
	if emphasizedHeader(rows) == at && misfits(rows[at].Cells, t.firstRecord) == 0 && !t.mayLeadGroup(rows[at]) {
		return false
	}

	unnamed, numbers, words := 0, 0, 0
	for i, cell := range rows[at].Cells {
		switch {
		case !HasText(cell):
		case i >= len(t.header) || t.header[i] == "" && i > firstFilled(t.header):
			unnamed++
		case t.isNumericColumn(i) && i > 0:
			numbers++
			if !isNumeric(cell) && len(cell) > 3 {
				words++
			}
		}
	}
	return unnamed*4 <= Filled(rows[at].Cells) && words*2 <= numbers
}

// WithHeader writes rows, of which [from, to) are the header and those before it titles.
func (t *TableText) WithHeader(lim Limits, rows []TableRow, from, to int) error {
	t.headerDetected, t.buffered = true, nil
	t.followsValues = false
	t.merged.findLayoutColumns(rows[from:], to-from)

	atStart := t.Len() == 0
	section := tableSection{start: t.Len()}
	for _, row := range rows[:from] {
		if err := t.title(lim, row, to > from); err != nil {
			return err
		}
	}
	if to > from {
		t.endHeader()
		t.header, t.keyed = joinHeader(cellsOf(rows[from:to])), false
		t.named, t.numeric = make([]bool, len(t.header)), nil
		if t.Compact = t.Compact && atStart; t.Compact {
			t.names(0, len(t.header))
			if err := t.writePipedRow(lim, t.header); err != nil {
				return err
			}
		}
		if atStart && (t.Compact || t.Len() <= maxTitleBytes) {
			section.headEnd = t.Len()
		}
		t.sections = append(t.sections, section)

		t.firstRecord = TableRow{}
		if at := slices.IndexFunc(rows[to:], func(r TableRow) bool { return Filled(r.Cells) > 1 }); at >= 0 {
			t.firstRecord = rows[to+at]
		}
		for _, cell := range t.firstRecord.Cells {
			t.numeric = append(t.numeric, isNumeric(cell))
		}
	}
	return t.addBody(lim, rows[to:])
}

// title writes a row that precedes the header. If the previous table continues, only a row with text in just
// its first column is a title, and any other is data.
func (t *TableText) title(lim Limits, row TableRow, newHeader bool) error {
	cells := row.Cells
	if t.header != nil && !newHeader && (Filled(cells) > 1 || firstFilled(cells) > firstFilled(t.header)) {
		return t.row(lim, row)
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
	t.records, t.strayRows = 0, 0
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
func (t *TableText) row(lim Limits, row TableRow) error {
	cells := row.Cells
	first, n := firstFilled(cells), Filled(cells)
	if n > 1 {
		t.followsValues = !row.isEmphasizedNames() || row.isFields()
	}
	if n > 1 && !t.Compact && t.startsSection(row) {
		t.endHeader()
	}
	t.previous = row

	switch {
	case n == 0:
		return nil
	case n == 1 && columnSpan(cells, first) > 1 && first <= firstFilled(t.header) && first+columnSpan(cells, first) >= len(t.header):
		t.line(cellAt(cells, first)) // a heading or a note over all columns
	case t.header != nil && slices.Equal(cells, t.header):
		// repeated for another page
	case t.header != nil && !t.Delimited && !t.Compact && !t.isRecord(row):
		t.writeStrayRow(cells)
	case t.header != nil:
		if n > 1 {
			t.strayRows = 0
			t.records++
		}
		return t.writeNamedRow(lim, cells)
	case t.keyed && n > 1 && endsInColon(row.text(row.columns()[1])):
		t.line(joinFilled(cells)) // two labels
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

// writeStrayRow writes a row that the header does not apply to. The table ends once more of them follow each
// other than it has records, so that a few odd rows do not cost a long list its names.
func (t *TableText) writeStrayRow(cells []string) {
	const maxStrayRows = 3 // such as the subtotal, tax and total of a section

	// A header that has named nothing yet would otherwise follow its rows.
	if Filled(cells) > 1 && !slices.Contains(t.named, true) {
		t.line(joinFilled(t.names(0, len(t.header))))
	}

	t.line(joinFilled(cells))
	if Filled(cells) > 1 {
		t.strayRows++
	}
	if t.strayRows > max(maxStrayRows, t.records) {
		t.endHeader()
	}
}

func (t *TableText) writePipedRow(lim Limits, cells []string) error {
	if t.Len() > 0 {
		t.WriteByte('\n')
	}
	return t.writePiped(lim, cells, 0)
}

// writePiped writes the cells from a column on, separated by pipes. Empty cells keep their positions.
func (t *TableText) writePiped(lim Limits, cells []string, from int) error {
	cells = t.merged.fill(cells, t.Used, t.Len())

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

		var names []string
		if !t.isRowLabel(cells, i) {
			names = t.names(i, columnSpan(cells, i))
		}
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

// isRowLabel reports whether the first cell of a row is merged over columns that it can be no value of, as "Total" or
// a note is.
func (t *TableText) isRowLabel(cells []string, i int) bool {
	const maxNames = 2

	end := min(i+columnSpan(cells, i), len(t.header))
	if end <= i+1 || i != firstFilled(cells) || isNumeric(cells[i]) {
		return false
	}

	names := len(slices.Compact(slices.Clone(t.header[i:end])))
	return names > maxNames || names > 1 && (t.isNumericColumn(i) || t.isNumericColumn(end-1))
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
	for !t.headerDetected {
		if t.Used == nil && t.Len() == 0 {
			t.Used = UsedColumns(cellsOf(t.buffered))
		}
		if err := t.detectHeader(b.Job.Limits); err != nil {
			return err
		}
	}
	t.endHeader()
	if t.uneven && (!t.Delimited || t.Overlong == 0) {
		*b.Job.Uneven = true
	}
	return b.addTableBlocks(t)
}

// Table adds a table whose first heads rows are the header. If heads is 0, the header is detected. See also
// [RowHeaders].
func (b *Builder) Table(rows [][]string, heads int) error {
	return b.table(TableRows(rows, nil), heads)
}

func (b *Builder) table(rows []TableRow, heads int) error {
	t := TableText{Used: UsedColumns(cellsOf(rows))}
	if heads = min(heads, len(rows)); heads > MaxTitleRows {
		heads = 0 // the rows are marked as headers only for their styling
	}
	from := 0
	for from < heads && isTitle(rows[from].Cells, t.Used) {
		from++
	}
	if heads == RowHeaders || from < heads {
		if t.keyed = heads == RowHeaders; t.keyed || heads == len(rows) {
			from, heads = 0, 0
		}

		write := t.WithHeader
		if heads > from && proposeHeader(rows, from, heads).isContradicted() {
			write = t.withoutNames
		}
		if err := write(b.Job.Limits, rows, from, heads); err != nil {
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
