package core

import (
	"slices"
)

// RowHeaders is a special header row count: the table has no header row, and the file marks the first cell of
// each row as a row header.
const RowHeaders = -1

// What each chunk of a table repeats at most.
const (
	maxTitleBytes = 300 // of the text above the header
	maxHeadLines  = 8   // titles and header together; the chunker repeats no more
)

// TableText renders a table as text, one line for each row. The records of a list name their columns ("Price: 3;
// Color: red"), but only if it is a list for certain; see tablelist.go. Other rows have pipes between their cells, and
// each chunk repeats their probable header.
//
// After an empty row, or at a row that looks like a header, another table may begin.
type TableText struct {
	tableWriter
	List      bool // the file says that it has a list, whose header is its first row unless that looks like data
	Delimited bool // the rows are records, and the reader warns of overlong ones in place of [UnevenTable]
	Guessed   bool // a header was assumed only because List is set
	Overlong  int  // rows with values to the right of the header
	Compact   bool // a header is written once, and rows use pipes; chunks repeat the header
	uneven    bool // rows did not fit their header

	buffered   []TableRow // leading rows, buffered until the header is detected
	isWriting  bool       // the header is detected
	isAfterGap bool       // an empty row is above the buffered ones
	width      int        // maximum number of non-empty cells in a buffered row
	previous   TableRow   // the last row with several cells

	current  openTable
	sections []tableSection
}

// rowForm is how the rows of a table are written.
type rowForm uint8

const (
	formPlain rowForm = iota // "Lamp | B1"
	formNamed                // "Item: Lamp; Shelf: B1"
	formKeyed                // "Room: 12"
)

// openTable is the table that further rows belong to.
type openTable struct {
	form          rowForm
	header        tableHeader // it is only probable unless the form is formNamed, and has no names if there is none
	named         []bool      // the columns whose name was written
	isInterrupted bool        // by an empty row, or one that is no record
	fit           tableFit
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
	t.isWriting, t.isAfterGap = false, true
	return nil
}

func (t *TableText) addFilled(lim Limits, row TableRow) error {
	if t.isWriting && !t.Delimited && t.current.header.mayEndAt(row, t.previous) {
		t.isWriting, t.isAfterGap = false, false
	}
	if t.isWriting {
		return t.row(lim, row)
	}

	if t.buffered = append(t.buffered, row); len(t.buffered) < HeaderScanRows {
		return nil
	}
	return t.detectHeader(lim)
}

// detectHeader detects the header in the buffered rows, and writes them. Those of a further table are buffered again.
func (t *TableText) detectHeader(lim Limits) error {
	rows := t.buffered
	found := findHeaderBelowFields(cellsOf(rows))
	isDeclared := t.List && (t.Len() == 0 || found.width > t.width)
	t.width = max(t.width, found.width)

	if t.current.header.continuesIn(rows, found, t.isAfterGap) {
		return t.continueTable(lim, rows)
	}

	h := headerAt(rows, found.From, found.To)
	h.isMarked = t.Delimited
	if found.stacked {
		h.setNames(joinHeader([][]string{stackedHeader(rows[found.From].Cells, rows[found.From+1].Cells)}))
	}

	// Directly below other rows, words alone may be one more record.
	isSetApart := func(h tableHeader) bool { return t.Len() == 0 || t.isAfterGap || h.from > 0 || h.isEmphasized() }

	switch {
	case t.Delimited && (isDeclared || !found.Doubtful) && h.namesItsRows(), isSetApart(h) && h.isCertain(isDeclared):
		t.Guessed = t.Guessed || found.Doubtful
		return t.beginTable(lim, rows, h, formNamed)
	case found.keyed && (t.Delimited || endsInColon(rows[found.From].first())):
		return t.beginTable(lim, rows, h, formKeyed)
	}

	// Emphasis may show where the header is, but only its content makes it certain.
	switch h = probableHeader(rows, found); {
	case isSetApart(h) && h.isCertain(false):
		return t.beginTable(lim, rows, h, formNamed)
	case h.names == nil && t.current.form == formPlain && t.current.header.names != nil:
		return t.continueTable(lim, rows) // a header that may be wrong is better than none
	}
	return t.beginTable(lim, rows, h.withNamesBelow(rows), formPlain)
}

// continueTable adds rows to the current table. The first with several cells has already been found to be no header.
func (t *TableText) continueTable(lim Limits, rows []TableRow) error {
	t.isWriting, t.buffered = true, nil
	t.current.isInterrupted = t.current.isInterrupted || t.isAfterGap

	for i, row := range rows {
		if Filled(row.Cells) > 1 {
			if err := t.row(lim, row); err != nil {
				return err
			}
			return t.addBody(lim, rows[i+1:])
		}

		// A single text after a gap is a subheading or a note, but a CSV file has only records.
		var err error
		if firstFilled(row.Cells) > firstFilled(t.current.header.names) && (t.Delimited || isNumeric(row.first())) {
			err = t.row(lim, row)
		} else {
			err = t.writeTitle(lim, row.Cells)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// beginTable writes the first rows of a table. Those before its header are titles.
func (t *TableText) beginTable(lim Limits, rows []TableRow, h tableHeader, form rowForm) error {
	t.endTable()
	t.isWriting, t.buffered = true, nil
	t.current = openTable{form: form, header: h, named: make([]bool, len(h.names))}
	t.merged.findLayoutColumns(rows[h.from:], h.to-h.from)

	atStart := t.Len() == 0
	section := tableSection{start: t.Len()}
	t.beginsGrid = true
	for _, row := range rows[:h.from] {
		// Above a header that is only probable, a wide row may be a record, whose empty cells matter.
		write := t.writeTitle
		if form == formPlain && Filled(row.Cells) > max(2, len(h.names)/2) {
			write = t.writePlainRow
		}
		if err := write(lim, row.Cells); err != nil {
			return err
		}
	}
	hasShortTitles := t.Len()-section.start <= maxTitleBytes && h.to <= maxHeadLines

	// The cells of titles are in no column of the table.
	t.beginsGrid = true
	head := cellsOf(rows[h.from:h.to])
	switch {
	case form == formNamed && t.Compact:
		t.current.form, head = formPlain, [][]string{h.names}
	case form == formNamed:
		head = nil
	}
	if !hasShortTitles {
		section.start = t.Len()
	}
	for i, cells := range head {
		// Markdown has one header row, and to join the rows of a wrong header would mix their values.
		write := t.writeHeaderRow
		if i > 0 {
			write = t.writePlainRow
		}
		if err := write(lim, cells); err != nil {
			return err
		}
	}

	if len(head) > 0 || form == formNamed && atStart {
		section.headEnd = t.Len()
	}
	t.sections = append(t.sections, section)

	// The first row below the header is written in any case, so that the detection advances.
	t.previous = TableRow{}
	if h.to == len(rows) {
		return nil
	}
	if err := t.row(lim, rows[h.to]); err != nil {
		return err
	}
	return t.addBody(lim, rows[h.to+1:])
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

// endTable writes the names of a list's columns that had no value.
func (t *TableText) endTable() {
	if c := t.current; c.form == formNamed {
		t.writeNames(unusedNames(c.header.names, c.named))
		t.uneven = t.uneven || c.fit.uneven(c.header.names)
	}
	t.current = openTable{}
}

// row writes one line of the current table; a row of empty cells writes none.
func (t *TableText) row(lim Limits, row TableRow) error {
	cells, h := row.Cells, t.current.header
	first, n := firstFilled(cells), Filled(cells)
	if n > 1 {
		t.previous = row
	}
	if len(cells) > len(h.names) && len(h.names) > 0 && Filled(cells[len(h.names):]) > 0 &&
		(t.current.form == formNamed || t.Compact) {
		t.Overlong++
	}

	isAcrossColumns := first <= firstFilled(h.names) && first+columnSpan(cells, first) >= max(len(h.names), first+2)
	switch {
	case n == 0:
		return nil
	case n == 1 && (isAcrossColumns || t.current.form == formKeyed):
		return t.writeTitle(lim, cells)
	case t.current.form == formKeyed && !endsInColon(row.text(row.columns()[1])):
		return t.writeKeyedRow(lim, cells)
	case t.current.form != formNamed:
		return t.writePlainRow(lim, cells)
	case slices.Equal(cells, h.names):
		return nil // repeated for another page
	case t.Delimited || h.isRecord(row) && (!t.current.isInterrupted || h.resumesAt(row)):
		t.current.isInterrupted = false
		t.current.fit.observe(h.names, cells)
		return t.writeRecord(lim, cells, &t.current)
	}

	// A subheading does not interrupt a list.
	t.current.isInterrupted = t.current.isInterrupted || n > 1 && row.hasValue()
	return t.writeStrayRow(lim, cells)
}

// AddTableText finishes t and adds it as table blocks.
func (b *Builder) AddTableText(t *TableText) error {
	for len(t.buffered) > 0 {
		if t.Used == nil && t.Len() == 0 {
			t.Used = UsedColumns(cellsOf(t.buffered))
		}
		if err := t.detectHeader(b.Job.Limits); err != nil {
			return err
		}
	}

	t.endTable()
	if t.uneven && (!t.Delimited || t.Overlong == 0) {
		*b.Job.Uneven = true
	}
	return b.addTableBlocks(t)
}

// Table adds a table whose first heads rows the file marks as its header. If heads is 0, the header is detected. See
// also [RowHeaders].
func (b *Builder) Table(rows [][]string, heads int) error {
	return b.table(TableRows(rows, nil), heads)
}

// PlainTable adds rows that have no header, such as those that only align a form.
func (b *Builder) PlainTable(rows [][]string) error {
	t := TableText{tableWriter: tableWriter{Used: UsedColumns(rows)}, Delimited: true}
	if err := t.beginTable(b.Job.Limits, TableRows(rows, nil), tableHeader{}, formPlain); err != nil {
		return err
	}
	return b.AddTableText(&t)
}

func (b *Builder) table(rows []TableRow, heads int) error {
	t := TableText{tableWriter: tableWriter{Used: UsedColumns(cellsOf(rows))}}
	if heads = min(heads, len(rows)); heads > MaxTitleRows {
		heads = 0 // the rows are marked as headers only for their styling
	}
	from := 0
	for from < heads && isTitle(rows[from].Cells, t.Used) {
		from++
	}

	// The mark may extend to the first record.
	for heads > from+1 && heads < len(rows) && rows[heads].countsOnFrom(rows[heads-1]) {
		heads--
	}

	var err error
	h := headerAt(rows, from, max(heads, from))
	h.isMarked = true
	switch {
	case heads == RowHeaders:
		err = t.beginTable(b.Job.Limits, rows, h, formKeyed)
	case from < heads && h.namesItsRows():
		err = t.beginTable(b.Job.Limits, rows, h, formNamed)
	case from < heads:
		err = t.beginTable(b.Job.Limits, rows, h, formPlain)
	default:
		for i := 0; i < len(rows) && err == nil; i++ {
			err = t.Add(b.Job.Limits, rows[i])
		}
	}
	if err != nil {
		return err
	}
	return b.AddTableText(&t)
}

// isTitle reports whether a header row is a title: it has text only in the first used column, or none.
func isTitle(row []string, used []bool) bool {
	return Filled(row) == 0 || Filled(row) == 1 && firstFilled(row) == slices.Index(used, true)
}
