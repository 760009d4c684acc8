package tablequery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// doubt is another way to read a table. A query runs on both readings, and gets a warning only if they disagree.
type doubt struct {
	text      string // a sentence on what was done
	otherwise string // names the other reading, such as "Without it"
	read      func() *table
}

// maxReadings bounds how often a query runs again.
const maxReadings = 8

// loadedTable is a table with the columns that a query reads.
type loadedTable struct {
	*table
	typed []*typedColumn
}

func (t loadedTable) allDoubts() []doubt {
	doubts := slices.Clone(t.doubts)
	for _, c := range t.typed {
		doubts = append(doubts, c.doubts...)
	}
	return doubts
}

// weighDoubts returns a warning for each doubt that changes a result, or whose effect is too costly to find out.
func (db *database) weighDoubts(ctx context.Context, req Request, tables []loadedTable, got *result) (out notes) {
	// Another reading costs up to as much as the job so far, and must not take it beyond the limits of its process.
	req.Timeout /= 2
	readings := 0

	for i, t := range tables {
		for _, d := range t.allDoubts() {
			if readings++; readings > maxReadings || time.Since(db.started) > req.Timeout {
				out.add(true, d.text)
				continue
			}

			changed, reading := slices.Clone(tables), d.read()
			changed[i] = loadedTable{reading, reading.columnsFor(db.statement)}
			if other, err := db.run(ctx, req, changed); err != nil {
				out.add(true, d.text)
			} else if difference := other.differenceFrom(got); difference != "" {
				out.warnf("%s %s, %s.", d.text, d.otherwise, difference)
			}
		}
	}
	return out
}

// differenceFrom says in a clause how a result differs from the one that is returned, or returns "".
func (r *result) differenceFrom(got *result) string {
	const maxRunes = 120
	show := func(row []string) string {
		if text := strings.Join(row, " | "); text != "" {
			return shorten(text, maxRunes)
		}
		return "NULL"
	}

	if r.count != got.count {
		return fmt.Sprintf("the result has %s instead of %d", plural(r.count, "row"), got.count)
	}
	for i := range min(len(r.rows), len(got.rows)) {
		switch {
		case slices.Equal(r.rows[i], got.rows[i]):
		case r.count == 1:
			return fmt.Sprintf("the result is %s instead of %s", show(r.rows[i]), show(got.rows[i]))
		default:
			return fmt.Sprintf("row %d of the result is %s instead of %s", i+1, show(r.rows[i]), show(got.rows[i]))
		}
	}
	return ""
}

// readAs returns the function that reads the column's table with a change to the column.
func (c *column) readAs(change func(*column)) func() *table {
	return func() *table {
		t, changed := *c.table, *c
		change(&changed)

		t.columns = slices.Clone(t.columns)
		t.columns[slices.IndexFunc(t.columns, func(other *column) bool { return other.name == c.name })] = &changed
		return &t
	}
}
