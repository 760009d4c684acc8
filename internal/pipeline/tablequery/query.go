package tablequery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/sheet"
)

// Limits of a result.
const (
	maxResultBytes = 256 << 10
	maxValueRunes  = 2000
)

// query runs a statement over the tables that it names. Its own mistakes and limits are an [*Error].
func (db *database) query(ctx context.Context, req Request) (*Response, error) {
	s := db.statement
	if err := s.check(); err != nil {
		return nil, err
	}

	out := &Response{}
	var found notes
	found.addAll(db.notes)

	var tables []loadedTable
	var allColumns []*typedColumn
	for _, t := range db.tables {
		if !s.Names(t.name) || db.find(t.name) != t { // a sheet may be named like the totals of another
			continue
		}

		columns := t.columnsFor(s)
		tables = append(tables, loadedTable{t, columns})
		allColumns = append(allColumns, columns...)
		out.Tables = append(out.Tables, Table{Name: t.name, RowCount: t.rows})
		found.addAll(t.notesOn(columns, s.adds))
	}
	found.addAll(findPitfalls(s, allColumns))

	got, err := db.run(ctx, req, tables)
	if err != nil {
		return nil, err
	}
	out.Columns, out.Rows, out.RowCount = got.columns, got.rows, got.count

	all := db.weighDoubts(ctx, req, tables, got)
	all.addAll(db.weighMerges(ctx, req, tables, got))
	all.addAll(found)
	all.writeTo(out)
	return out, nil
}

// result is the outcome of one run of a query.
type result struct {
	columns []string
	rows    [][]string // the first
	count   int
}

// run runs the query in a new database with some tables.
func (db *database) run(ctx context.Context, req Request, tables []loadedTable) (_ *result, err error) {
	engine, err := openEngine(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, engine.close()) }()

	for _, t := range tables {
		if err := engine.load(ctx, t.table, t.typed); err != nil {
			return nil, invalidf("%s cannot be loaded: %s.", Quote(t.name), sqliteMessage(err))
		}
	}
	if err := engine.restrict(ctx); err != nil {
		return nil, err
	}

	limited, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()

	out := &result{}
	switch err := engine.readResult(limited, req, out); {
	case err == nil:
		return out, nil
	case limited.Err() != nil:
		return nil, &Error{Limit: true, Message: fmt.Sprintf(
			"The query took longer than %v. Check its joins and recursion.", req.Timeout)}
	default:
		return nil, db.explain(err, db.statement)
	}
}

// columnsFor converts the columns that a statement may read.
func (t *table) columnsFor(s Statement) (columns []*typedColumn) {
	for _, c := range t.columns {
		if !c.isWanted {
			continue
		}
		if s.allColumns || s.Names(c.name) {
			columns = append(columns, c.convert())
		}
		if name := c.name + textSuffix; s.Names(name) && !t.taken[strings.ToLower(name)] {
			columns = append(columns, c.asText(name))
		}
		if name := c.name + filledSuffix; s.Names(name) && !t.taken[strings.ToLower(name)] {
			filled := *c
			filled.grouping = sheet.Grouped
			typed := filled.convert()
			typed.name = name
			columns = append(columns, typed)
		}
		if name := c.name + onceSuffix; s.Names(name) && !t.taken[strings.ToLower(name)] {
			columns = append(columns, c.once(name))
		}
	}
	return columns
}

// readResult runs the query. It counts all rows, and keeps the first.
func (e *engine) readResult(ctx context.Context, req Request, out *result) error {
	rows, err := e.conn.QueryContext(ctx, req.SQL)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // Err reports the failures

	if out.columns, err = rows.Columns(); err != nil {
		return err
	}
	values := make([]any, len(out.columns))
	targets := make([]any, len(out.columns))
	for i, name := range out.columns {
		out.columns[i] = shorten(strings.ToValidUTF8(name, "\uFFFD"), maxNameRunes)
		targets[i] = &values[i]
	}

	size := 0
	for rows.Next() {
		out.count++
		if len(out.rows) >= req.MaxRows || size > maxResultBytes {
			continue
		}
		if err := rows.Scan(targets...); err != nil {
			return err
		}

		cells := make([]string, len(values))
		for i, v := range values {
			cells[i] = clip.Runes(strings.ToValidUTF8(formatValue(v), "\uFFFD"), maxValueRunes)
			size += len(cells[i]) + 1
		}
		out.rows = append(out.rows, cells)
	}
	return rows.Err()
}

// driverDecoration matches what the driver adds to SQLite's messages.
var driverDecoration = lazyregexp.New(`^SQL logic error: | \(\d+\)$`)

func sqliteMessage(err error) string {
	return strings.TrimRight(driverDecoration.ReplaceAllString(strings.ToValidUTF8(err.Error(), "?"), ""), ".?")
}

// explain adds to an error of SQLite what its reader needs to correct the query. SQLite has one code for all
// mistakes in a statement, so only the message tells them apart.
func (db *database) explain(err error, s Statement) *Error {
	message := sqliteMessage(err)
	if isOutOfMemory(err) {
		return &Error{Limit: true, Message: "The query needs too much memory, or builds a value that is too long."}
	}

	var hints []string
	noTable := strings.HasPrefix(message, "no such table")
	for _, t := range db.tables {
		switch {
		case noTable && !t.isTotals:
			hints = append(hints, "There is a table "+Quote(t.name)+".")
		case !noTable && s.Names(t.name):
			names := make([]string, len(t.columns))
			for i, c := range t.columns {
				names[i] = Quote(c.name)
			}
			hints = append(hints, fmt.Sprintf("The columns of %s are %s.", Quote(t.name), strings.Join(names, ", ")))
		}
	}
	if noTable {
		hints = slices.Concat(hints, db.warnings, db.remarks)
	}

	out := invalidf("%s", strings.Join(append([]string{"The query failed: " + message + "."}, hints...), " "))
	out.NoTable = noTable
	return out
}
