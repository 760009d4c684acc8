package sheet

import (
	"math"
	"slices"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Table is one table of a sheet.
type Table struct {
	FirstRow    int      // its number in the sheet
	Header      []string // nil if it has none
	Width       int
	Conventions *Conventions

	// DoubtfulHeader is a row with figures that may be the header or data. It is the header if the table has one.
	DoubtfulHeader *core.Row

	// OtherHeaders seem to give the rows below them other columns.
	OtherHeaders []core.Row

	Rows     []core.Row
	Doubtful []core.Row // those of Rows that may be totals
	Sections []Section  // nil unless the table repeats its rows under headings

	Totals   []core.Row
	Remarks  []core.Row // titles above the header, and text below the table
	Overlong []core.Row // have more cells than the header, and are no data, unlike [Table.WideRows]
	titles   int        // how many of Remarks are above the header

	UnusedTotals []string // the declared texts that no row has

	Checks    []Check    // by column
	Groupings []Grouping // by column
}

// Find returns the tables of a sheet, which is one if its header is declared. None of its rows may be empty.
func Find(rows []core.Row, layout settings.TableLayout) (tables []*Table) {
	if len(rows) == 0 {
		return nil
	}

	d := newDeclared(rows, layout)
	if layout.DeclaresHeader() {
		return []*Table{blockWithHeader(rows, DeclaredHeader(rows, layout)).read(d)}
	}

	for _, b := range splitTables(rows) {
		whole := b.read(d)

		// Parts that repeat the header are one table if a grand total says so.
		parts := b.splitAtRepeatedHeaders()
		if len(parts) == 1 || whole.hasGrandTotal() {
			tables = append(tables, whole)
			continue
		}
		for _, part := range parts {
			tables = append(tables, part.read(d))
		}
	}
	return tables
}

// RemarksWithFigures returns the remarks that look like the rows of a table. One above a header is rather a fact
// about the table, such as an account number.
func (t *Table) RemarksWithFigures() []core.Row {
	isNumber := func(c core.Cell) bool { return CellOf(c).isNumber() && (c.Value != "" || !year.MatchString(c.Text)) }
	rows := slices.DeleteFunc(slices.Clone(t.Remarks), func(r core.Row) bool {
		return isTitle(r) || !r.Has(isNumber)
	})
	if len(rows) < 2 && t.Header != nil {
		return nil
	}
	return rows
}

// Written returns all rows below the header, except its repetitions.
func (t *Table) Written() []core.Row {
	return Merge(t.Rows, t.Totals, t.Remarks[t.titles:], t.Overlong)
}

// WideRows returns those of Rows that have more cells than the header.
func (t *Table) WideRows() (rows []core.Row) {
	for _, r := range t.Rows {
		if usedWidth(r.Cells) > t.Width {
			rows = append(rows, r)
		}
	}
	return rows
}

// Merge returns some lists of rows in the order of their sheet.
func Merge(lists ...[]core.Row) []core.Row {
	return slices.SortedFunc(slices.Values(slices.Concat(lists...)), byNumber)
}

// Without returns rows without some others, which must be in order.
func Without(rows, others []core.Row) []core.Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r core.Row) bool {
		_, found := slices.BinarySearchFunc(others, r, byNumber)
		return found
	})
}

func byNumber(a, b core.Row) int { return a.Number - b.Number }

func (t *Table) hasGrandTotal() bool {
	confirmed := count(t.Checks, func(c Check) bool { return c.Outcome == Confirmed && c.Row > 0 })
	return confirmed > count(t.Checks, func(c Check) bool { return c.Outcome == InSections })
}

func (b block) read(d declared) *Table {
	t := &Table{FirstRow: b.firstRow, Header: b.header, Width: b.width(), Conventions: &Conventions{}}

	var rows []core.Row
	for _, r := range b.rows {
		t.Conventions.Separator = r.Separator
		switch {
		case b.repeatsHeader(r.Cells):
		case usedWidth(r.Cells) > t.Width && !isSplitData(r):
			t.Overlong = append(t.Overlong, r)
		default:
			rows = append(rows, r)
		}
	}
	rows, remarks := cutRemarks(rows, t.Width)
	t.Remarks, t.titles = slices.Concat(b.titles, remarks), len(b.titles)
	t.DoubtfulHeader = b.doubtfulHeader
	if !d.DeclaresHeader() {
		t.OtherHeaders = b.otherHeaders()
	}

	for column := range t.Width {
		t.Conventions.Observe(sampleOf(rows[:min(len(rows), SampleCells)], column))
	}

	f := findTotals(newGrid(rows, t.Header, t.Width, t.Conventions))
	if t.Width > 1 {
		t.Sections = f.findSections()
	}
	f.decide()

	t.setRows(f, d)
	t.Groupings = f.findGroups(t.Width, true)
	return t
}

// OfRecords returns the table of some records, with their titles in the first column. Unless they are the rows of a
// spreadsheet, they are data: what would be a total there is only doubtful.
func OfRecords(rows []core.Row, header []string, areFromSheet bool, layout settings.TableLayout) *Table {
	t := &Table{Header: header, Width: len(header), Conventions: &Conventions{}}

	f := findTotals(newGrid(rows, header, t.Width, t.Conventions))
	f.decide()
	if !areFromSheet {
		f.totals, f.categorySums = nil, nil
		for row, v := range f.verdicts {
			if f.verdicts[row] = isData; v == isTotal && f.labels[row] >= labelHint {
				f.verdicts[row] = isDoubtful
			}
		}
	}

	layout.FooterRowCount = 0 // records have no order, and their import has skipped those rows
	t.setRows(f, newDeclared(rows, layout))
	t.Groupings = f.findGroups(t.Width, false)
	return t
}

func (t *Table) setRows(f *finder, d declared) {
	if d.DeclaresTotals() {
		t.UnusedTotals = d.override(f, t.Header)
	}

	t.Checks = f.check(t.Width)
	for i, c := range t.Checks {
		if d.DeclaresTotals() && c.Outcome != Confirmed { // a declared total may be a difference, such as a profit
			t.Checks[i] = Check{}
		}
	}

	for row, r := range f.rows {
		if f.verdicts[row] == isTotal {
			t.Totals = append(t.Totals, r)
			continue
		}
		t.Rows = append(t.Rows, r)

		// The table's own total dispels a doubt if it counts the row, unless that is the total of a table beside it.
		isCounted := func(a *amounts) bool { return a.values[row] != 0 && t.Checks[a.column].Outcome == Confirmed }
		if f.verdicts[row] != isData && (f.labels[row] == labelHint || !slices.ContainsFunc(f.amounts, isCounted)) {
			t.Doubtful = append(t.Doubtful, r)
		}
	}
}

// Named returns those of some totals that have one of some names, such as "World", which no other row has. If totals
// of several levels have it, it returns those of the lowest.
func (t *Table) Named(totals []core.Row, isNamed func(text string) bool) (rows []core.Row) {
	isInNamedSection := func(r core.Row) bool { return isNamed(t.SectionOf(r)) }
	hasName := func(r core.Row) bool { return isInNamedSection(r) || slices.ContainsFunc(shownTexts(r), isNamed) }
	if !slices.ContainsFunc(totals, hasName) {
		return nil
	}

	others := Without(t.Rows, totals)
	if slices.ContainsFunc(totals, isInNamedSection) &&
		!slices.ContainsFunc(others, func(r core.Row) bool { return isInNamedSection(r) && !isTitle(r) }) {
		return slices.DeleteFunc(slices.Clone(totals), func(r core.Row) bool { return !isInNamedSection(r) })
	}

	ownNames := make(map[string]bool)
	for _, r := range totals {
		for _, text := range shownTexts(r) {
			ownNames[text] = text != "" && !IsFigure(text)
		}
	}
	for _, r := range others {
		for _, text := range shownTexts(r) {
			delete(ownNames, text)
		}
	}

	fewest := math.MaxInt
	for _, r := range totals {
		names := slices.DeleteFunc(shownTexts(r), func(text string) bool { return !ownNames[text] })
		unnamed := len(names) - count(names, isNamed)
		if unnamed == len(names) || unnamed > fewest {
			continue
		}
		if unnamed < fewest {
			rows, fewest = nil, unnamed
		}
		rows = append(rows, r)
	}
	return rows
}
