package tablequery

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

// TitleColumn is the column with the titles of records.
const TitleColumn = "_title"

const (
	// maxWholeCells is the size up to which all fields of records help to find totals. In a larger table, only the
	// titles and the fields that the query reads do.
	maxWholeCells = 250_000
	// maxUnlabelledRecords is the size up to which totals are looked for if no title names one.
	maxUnlabelledRecords = 100_000
)

// recordTable collects the records of a table.
type recordTable struct {
	table
	byField    map[string]*column
	keepTotals bool
	fromSheet  bool
}

func (db *database) addRecords(s Source) {
	at := slices.IndexFunc(db.collected, func(t *recordTable) bool { return t.name == s.Table })
	if at < 0 {
		at = len(db.collected)
		layout := settings.LayoutOfSheet(s.Layouts, "", true)
		db.collected = append(db.collected, &recordTable{
			table:      table{name: s.Table, conventions: &sheet.Conventions{}, layout: layout},
			byField:    make(map[string]*column),
			keepTotals: s.KeepTotals || layout.NoTotals,
			fromSheet:  s.FromSheet,
		})
	}

	for _, record := range s.Records {
		db.collected[at].addRecord(record, db.wants)
	}
}

func (t *recordTable) addRecord(fields []Field, wants func(column string) bool) {
	for _, f := range fields {
		c := t.byField[f.Name]
		if c == nil {
			c = t.addColumn(f.Name)
			c.isWanted = wants(c.name)
			t.byField[f.Name] = c
		}
		if t.keeps(c) {
			c.set(t.rows, sheet.Cell{Text: strings.TrimSpace(f.Text), Type: f.Type})
			c.setMerged(t.rows, f.IsMerged)
			c.scales.add(f)
		}
	}
	t.rows++
}

// keeps reports whether a column has all its cells so far.
func (t *recordTable) keeps(c *column) bool {
	return c.isWanted || len(t.layout.Totals) > 0 ||
		!t.keepTotals && (c.name == TitleColumn || t.rows*len(t.columns) <= maxWholeCells)
}

// finishRecords adds the tables of the records, once all have arrived. An import keeps a file's totals as records.
func (db *database) finishRecords() {
	for _, t := range db.collected {
		if !t.mayHaveTotals() {
			db.tables = append(db.tables, &t.table)
			if name := t.name + writtenSuffix; db.requests(name) {
				db.tables = append(db.tables, t.withRows(name, t.rowsOf(nil)))
			}
			continue
		}

		examined := slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool {
			return c.name == IDColumn || !t.keeps(c)
		})
		header := make([]string, len(examined))
		for i, c := range examined {
			header[i] = c.name
		}
		found := sheet.OfRecords(t.rowsOf(examined), header, t.fromSheet, t.layout)

		added := db.addWithTotals(t.name, found, t.withRows)
		for i, c := range examined {
			own := added.columns[slices.Index(t.columns, c)]
			own.check, own.grouping = found.Checks[i], found.Groupings[i]
		}
	}
	db.collected = nil
}

func (t *recordTable) mayHaveTotals() bool {
	titles := t.byField[TitleColumn]
	if t.keepTotals || titles == nil {
		return false
	}
	return t.rows <= maxUnlabelledRecords || len(t.layout.Totals) > 0 ||
		slices.ContainsFunc(titles.cells, func(c sheet.Cell) bool { return sheet.NamesTotal(c.Text) })
}

// rowsOf returns some columns as the rows of a sheet.
func (t *recordTable) rowsOf(columns []*column) []core.Row {
	rows := make([]core.Row, t.rows)
	for n := range rows {
		rows[n] = core.Row{Number: n + 1, Cells: make([]string, len(columns))}
	}
	for i, c := range columns {
		for n, cell := range c.cells {
			rows[n].Cells[i] = cell.Text
		}
	}
	return rows
}

// withRows returns a table with some results of [recordTable.rowsOf].
func (t *recordTable) withRows(name string, rows []core.Row) *table {
	out := &table{name: name, rows: len(rows), conventions: t.conventions, layout: t.layout}
	for _, c := range t.columns {
		copied := out.addColumn(c.name)
		copied.isWanted, copied.scales = c.isWanted, c.scales
		if len(rows) == t.rows {
			copied.cells, copied.merged = c.cells, c.merged
			continue
		}

		for n, r := range rows {
			if r.Number <= len(c.cells) {
				copied.set(n, c.cells[r.Number-1])
				copied.setMerged(n, c.isMerged(r.Number-1))
			}
		}
	}
	return out
}
