package embedded

import (
	"fmt"
	"slices"
	"strings"
)

// rowsPerInsert is the number of rows in a multi-row INSERT. Its rows share the cost of starting a statement, of
// opening its B-trees and of binding the values that they have in common.
const rowsPerInsert = 32

// insertStatement is an INSERT in two forms: for one row, and for rowsPerInsert rows.
type insertStatement struct {
	one, many string
	perRow    int // number of values that differ between rows
}

// newInsert returns the statements for a table. All rows of a statement have the same values in the shared columns.
func newInsert(table string, shared, perRow []string) *insertStatement {
	var parameters []string
	for i := range shared {
		parameters = append(parameters, fmt.Sprintf("?%d", i+1))
	}
	parameters = append(parameters, slices.Repeat([]string{"?"}, len(perRow))...)
	row := "(" + strings.Join(parameters, ", ") + ")"

	// The default, OR ABORT, would copy each changed page to undo the statement. A failed operation is rolled back anyway.
	columns := strings.Join(slices.Concat(shared, perRow), ", ")
	one := fmt.Sprintf("INSERT OR FAIL INTO %s (%s) VALUES %s", table, columns, row)
	return &insertStatement{one: one, many: one + strings.Repeat(", "+row, rowsPerInsert-1), perRow: len(perRow)}
}

// inserter collects rows and inserts them in order. The caller must flush it.
type inserter struct {
	t         *txn
	statement *insertStatement
	shared    int
	args      []any // the shared values, followed by those of each row that is not inserted yet
}

func (t *txn) inserter(statement *insertStatement, shared ...any) *inserter {
	return &inserter{t: t, statement: statement, shared: len(shared), args: shared}
}

// add queues a row. An error may be that of an earlier row.
func (w *inserter) add(values ...any) error {
	w.args = append(w.args, values...)
	if len(w.args) < w.shared+rowsPerInsert*w.statement.perRow {
		return nil
	}

	err := w.t.exec(w.statement.many, w.args...)
	w.args = w.args[:w.shared]
	return err
}

// flush inserts the remaining rows, one by one.
func (w *inserter) flush() error {
	rows := w.args[w.shared:]
	w.args = w.args[:w.shared]

	for row := range slices.Chunk(rows, w.statement.perRow) {
		// This overwrites the first row, which is either this one or inserted already.
		args := append(w.args, row...) //nolint:gocritic // w.args keeps its length
		if err := w.t.exec(w.statement.one, args...); err != nil {
			return err
		}
	}
	return nil
}
