package tablequery

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

const (
	totalsSuffix     = "/totals"
	transposedSuffix = "/transposed"
	writtenSuffix    = "/written"
	cellsSuffix      = "/cells"

	rowColumn     = "_row"
	sectionColumn = "_section"
)

// addSheet adds the tables of one sheet. The second is named name/2, and so on.
func (db *database) addSheet(name string, rows []core.Row, layout settings.TableLayout) {
	if db.requests(name + cellsSuffix) {
		db.addCells(name+cellsSuffix, rows)
	}

	var added []*table
	found := sheet.Find(rows, layout)
	for i, s := range found {
		tableName := name
		if i > 0 {
			tableName = fmt.Sprintf("%s/%d", name, i+1)
		}

		t := db.addOriented(tableName, s, layout)
		t.warnOfShiftedCells(s, name+cellsSuffix)
		added = append(added, t)
		if i+1 == len(found) {
			break
		}

		// The first table has the name of the whole sheet, which is what a query may have meant. Any table may go on
		// below, unless it ends with its total.
		isAlike := func(other *sheet.Table) bool { return sharesColumns(s, other) }
		mayGoOn := len(s.Totals) == 0 && (isAlike(found[i+1]) || s.MayContinueIn(found[i+1]))
		mayBePart := mayGoOn || i == 0 && slices.ContainsFunc(found[1:], isAlike)
		if i == 0 || mayBePart {
			t.add(mayBePart, fmt.Sprintf("%s ends before row %d, where the table %s begins.",
				Quote(tableName), found[i+1].FirstRow, Quote(fmt.Sprintf("%s/%d", name, i+2))))
		}
	}
	db.checkLayout(layout, found, added)
}

// warnOfShiftedCells names the rows that the header does not fit. No other reading would put their cells right, so
// there is no result to compare with.
func (t *table) warnOfShiftedCells(s *sheet.Table, cellsTable string) {
	if rows := s.WideRows(); len(rows) > 0 {
		t.warnf("Included with more cells than the header: %s. Values may be missing or in the wrong columns. "+
			"%s has all cells.", t.quoteRows(rows), Quote(cellsTable))
	}
	if len(s.OtherHeaders) > 0 {
		t.warnf("Another header seems to be in %s. The values below it may be in the wrong columns. %s has all cells.",
			t.quoteRows(s.OtherHeaders), Quote(cellsTable))
	}
}

// addCells adds a sheet without any guess: each row that is not empty, with its number and its cells as text.
func (db *database) addCells(name string, rows []core.Row) {
	t := &table{name: name, rows: len(rows), conventions: &sheet.Conventions{}}
	numbers := &column{name: rowColumn, table: t, isWanted: true}

	for n, r := range rows {
		numbers.set(n, sheet.Cell{Text: strconv.Itoa(r.Number)})
		for i := range r.Cells {
			if i == len(t.columns) {
				c := t.addColumn("")
				c.isWanted, c.declaredType = db.wants(c.name), string(Text)
			}
			if c := t.columns[i]; c.isWanted {
				c.set(n, sheet.Cell{Text: sheet.TextAt(r.Cells, i)})
			}
		}
	}

	t.columns = slices.Insert(t.columns, 0, numbers)
	db.tables = append(db.tables, t)
}

// sharesColumns reports whether most of the names in a table's header are in that of another.
func sharesColumns(a, b *sheet.Table) bool {
	shared := 0
	for _, name := range a.Header {
		if name != "" && slices.Contains(b.Header, name) {
			shared++
		}
	}
	return 2*shared > core.Filled(a.Header)
}

// addOriented adds a table with its header in the first row or, if the query takes its names from there, in the
// first column.
func (db *database) addOriented(name string, s *sheet.Table, layout settings.TableLayout) *table {
	isSideways := !layout.DeclaresHeader() && s.HasHeaderInFirstColumn()
	isRequested := db.requests(name + transposedSuffix)
	if !isSideways && !isRequested {
		return db.addFound(name, s, layout)
	}

	turned := s.Transposed()
	if isRequested && turned != nil {
		db.addFound(name+transposedSuffix, turned, layout)
	}
	if isSideways && db.namesValuesOf(turned) && !db.namesValuesOf(s) {
		t := db.addFound(name, turned, layout)
		t.notef("The header of %s is its first column, so each further column is a row.", Quote(name))
		return t
	}

	t := db.addFound(name, s, layout)
	if isSideways {
		t.add(db.statement.addsRows(), fmt.Sprintf("The header of %s seems to be its first column. %s reads it so.",
			Quote(name), Quote(name+transposedSuffix)))
	}
	return t
}

// namesValuesOf reports whether the query names a column of a table other than the first.
func (db *database) namesValuesOf(s *sheet.Table) bool {
	names, _ := db.statement.Columns()
	for column := 1; column < s.Width; column++ {
		if slices.Contains(names, strings.ToLower(columnName(sheet.TextAt(s.Header, column), column))) {
			return true
		}
	}
	return false
}

// addFound adds a table of a sheet, and the table of its totals.
func (db *database) addFound(name string, s *sheet.Table, layout settings.TableLayout) *table {
	build := func(name string, rows []core.Row) *table {
		t := &table{name: name, rows: len(rows), conventions: s.Conventions, layout: layout}
		for i := range s.Width {
			c := t.addColumn(sheet.TextAt(s.Header, i))
			c.isWanted = db.wants(c.name)
			for n := 0; c.isWanted && n < len(rows); n++ {
				cell := rows[n].Cell(i)
				c.set(n, sheet.CellOf(cell))
				c.setMerged(n, cell.IsMerged)
			}
		}
		db.addSectionColumn(t, s, rows)
		return t
	}

	t := db.addWithTotals(name, s, build)
	for i, c := range t.columns[:s.Width] {
		c.check, c.grouping = s.Checks[i], s.Groupings[i]
	}

	if s.Header == nil {
		t.notef("%s has no header, so its columns are numbered.", Quote(name))
	}
	if len(s.Remarks) > 0 {
		t.remarks = slices.Insert(t.remarks, 0, "Skipped as a title or remark: "+t.quoteRows(s.Remarks)+".")
	}
	if len(s.Overlong) > 0 {
		t.warnf("Skipped for having more cells than the header: %s.", t.quoteRows(s.Overlong))
	}
	return t
}

// addSectionColumn adds the heading above each row. The sheet has no such column, so * alone does not select it.
func (db *database) addSectionColumn(t *table, s *sheet.Table, rows []core.Row) {
	isDescribed := len(db.statement.tokens) == 0
	if s.Sections == nil || !isDescribed && !db.statement.Names(sectionColumn) {
		return
	}

	c := t.addColumn(sectionColumn)
	c.isWanted = true
	for n, r := range rows {
		c.set(n, sheet.Cell{Text: s.SectionOf(r)})
	}
}

// builder makes the table of some rows.
type builder func(name string, rows []core.Row) *table

// addWithTotals adds a table without its totals, and another with those.
func (db *database) addWithTotals(name string, s *sheet.Table, build builder) *table {
	if db.requests(name + writtenSuffix) {
		db.tables = append(db.tables, build(name+writtenSuffix, s.Written()))
	}

	// Whoever asks for the row of 'World' means it, although it sums up the countries.
	rows, left := s.Rows, s.Totals
	var named []core.Row
	if !db.statement.Names(name + totalsSuffix) {
		named = s.Named(s.Totals, db.statement.hasString)
	}
	if len(named) > 0 {
		rows, left = sheet.Merge(rows, named), sheet.Without(left, named)
	}

	t := build(name, rows)
	db.addRowDoubts(t, s, rows, build)
	db.tables = append(db.tables, t)
	if len(s.Totals) == 0 && !db.requests(name+totalsSuffix) {
		return t
	}

	totals := build(name+totalsSuffix, s.Totals)
	totals.isTotals = true
	db.tables = append(db.tables, totals)

	if len(left) > 0 {
		t.notef("Left out as a total, and kept in %s: %s.", Quote(totals.name), t.quoteRows(left))
	}
	if len(named) > 0 {
		t.add(db.statement.addsRows(),
			"Included because the query names it, although it is a total: "+t.quoteRows(named)+".")
	}
	return t
}

// addRowDoubts gives a table the readings that have other rows than its own.
func (db *database) addRowDoubts(t *table, s *sheet.Table, rows []core.Row, build builder) {
	add := func(text string, doubted []core.Row, areIncluded bool) {
		if len(doubted) == 0 {
			return
		}

		which := "that row"
		if len(doubted) > 1 {
			which = "those rows"
		}
		otherwise, otherRows := "With ", func() []core.Row { return sheet.Merge(rows, doubted) }
		if areIncluded {
			otherwise, otherRows = "Without ", func() []core.Row { return sheet.Without(rows, doubted) }
		}

		read := func() *table {
			other := build(t.name, otherRows())
			for i, c := range other.columns {
				c.grouping = t.columns[i].grouping
			}
			return other
		}
		t.doubts = append(t.doubts, doubt{text + t.quoteRows(doubted) + ".", otherwise + which, read})
	}

	// A row that the query names is included even as a total.
	add("Included, although it may be a total: ",
		sheet.Without(s.Doubtful, s.Named(s.Doubtful, db.statement.hasString)), true)

	switch r := s.DoubtfulHeader; {
	case r == nil:
	case s.Header == nil:
		add("Included, although it may be the header: ", []core.Row{*r}, true)
	default:
		add("Taken for the header, although it may be data: ", []core.Row{*r}, false)
	}

	if !t.layout.DeclaresHeader() {
		add("Skipped, although it may be data: ", s.RemarksWithFigures(), false)
	}
}

// quoteRows quotes the first of some rows.
func (t *table) quoteRows(rows []core.Row) string {
	const maxQuoted, maxRunes = 3, 160

	var quoted []string
	for _, r := range rows[:min(len(rows), maxQuoted)] {
		var texts []string
		for i := range r.Cells {
			if text := sheet.TextAt(r.Cells, i); text != "" {
				texts = append(texts, text)
			}
		}
		quoted = append(quoted, fmt.Sprintf("row %d (%s)", r.Number, shorten(strings.Join(texts, " | "), maxRunes)))
	}
	if more := len(rows) - maxQuoted; more > 0 {
		quoted = append(quoted, "and "+plural(more, "other row"))
	}
	return strings.Join(quoted, ", ") + " of " + Quote(t.name)
}
