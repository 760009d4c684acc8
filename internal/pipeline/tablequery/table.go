package tablequery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

const (
	maxNameRunes = 120
	// maxCellBytes limits the text of a workbook's cells. It is above the limit of ingestion, because it also
	// counts the exact values of numbers.
	maxCellBytes = 64 << 20
)

// database has the tables of one job.
type database struct {
	notes
	statement Statement // empty for a description
	tables    []*table
	collected []*recordTable // not among the tables yet

	described string // see [Request.Only]
	misfits   []string
	started   time.Time
}

// requests reports whether the job names a table.
func (db *database) requests(table string) bool {
	return db.statement.Names(table) || strings.EqualFold(db.described, table)
}

// wants reports whether the job needs the cells of a column.
func (db *database) wants(column string) bool {
	return len(db.statement.tokens) == 0 || db.statement.MayRead(column)
}

// table is a table whose cells are still as they were written.
type table struct {
	notes
	name    string
	rows    int
	columns []*column
	taken   map[string]bool // the names of the columns, in lower case

	conventions *sheet.Conventions
	layout      settings.TableLayout
	doubts      []doubt // on its rows
	isTotals    bool    // it has the rows that were left out of another table
}

// find returns a table, or nil.
func (db *database) find(name string) *table {
	for _, t := range db.tables {
		if strings.EqualFold(t.name, name) {
			return t
		}
	}
	return nil
}

// columnName returns the name for a cell of a header.
func columnName(text string, position int) string {
	return cmp.Or(clip.Runes(core.Collapse(text), maxNameRunes), fmt.Sprintf("column_%d", position+1))
}

// addColumn adds a column under a name that no other has.
func (t *table) addColumn(name string) *column {
	name = columnName(name, len(t.columns))

	if t.taken == nil {
		t.taken = make(map[string]bool)
	}
	unique := name
	for n := 2; t.taken[strings.ToLower(unique)]; n++ {
		unique = fmt.Sprintf("%s_%d", name, n)
	}
	t.taken[strings.ToLower(unique)] = true

	c := &column{name: unique, table: t, declaredType: t.layout.TypeOf(unique)}
	t.columns = append(t.columns, c)
	return c
}

// addFile adds the tables of a file. A file that cannot be read has only a note.
func (db *database) addFile(ctx context.Context, s Source) {
	name, f := s.Table, s.File

	var sheets [][]core.Row
	in := core.FromBytes("", f.MediaType, f.Data)
	in.Limits.TextBytes = maxCellBytes
	in.Rows = func(r core.Row) error {
		if core.Filled(r.Cells) == 0 {
			return nil
		}
		if len(sheets) == 0 || sheets[len(sheets)-1][0].Sheet != r.Sheet {
			sheets = append(sheets, nil)
		}
		sheets[len(sheets)-1] = append(sheets[len(sheets)-1], r)
		return nil
	}

	parsed, err := parse.Parse(ctx, in)
	if err != nil {
		reason := "it is damaged"
		if failure, ok := errors.AsType[*pipeline.Error](err); ok {
			reason = failure.Message
		}
		db.warnf("%s cannot be read: %s.", Quote(name), reason)
		return
	}
	for _, warning := range parsed.Warnings {
		db.notef("In %s, %s.", Quote(name), warning)
	}

	for _, l := range s.Layouts {
		isNamed := func(rows []core.Row) bool { return strings.EqualFold(core.Collapse(rows[0].Sheet), l.Sheet) }
		if l.Sheet != "" && !slices.ContainsFunc(sheets, isNamed) {
			db.addMisfit(&db.notes, "%s has no sheet %s, which a declaration names.", Quote(name), Quote(l.Sheet))
		}
	}

	for i, rows := range sheets {
		sheetName := name
		if len(sheets) > 1 {
			sheetName += "/" + clip.Runes(core.Collapse(rows[0].Sheet), maxNameRunes)
		}
		db.addSheet(sheetName, rows, settings.LayoutOfSheet(s.Layouts, rows[0].Sheet, i == 0))
	}
}

// plural returns "1 row" or "2 rows".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
