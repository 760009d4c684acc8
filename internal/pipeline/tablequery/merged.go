package tablequery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Each record has the number that a workbook merges over its row. That is right for a price, but a sum of shipping
// fees then counts one fee several times.

func (c *column) setMerged(row int, isMerged bool) {
	if isMerged && row < len(c.cells) {
		c.merged = append(c.merged, row)
	}
}

func (c *column) isMerged(row int) bool {
	_, found := slices.BinarySearch(c.merged, row)
	return found
}

// firstRows returns, for each cell, the first row that shares it. Rows of a merge may be hidden from the caller, or
// have been imported later than the others, so they are found by their value.
func (c *column) firstRows() []int {
	first := make([]int, len(c.cells))
	latest := make(map[string]int) // the first row of the last cell with each text
	lacksTop := make(map[string]bool)

	for row, cell := range c.cells {
		from, isKnown := latest[cell.Text]
		isMerged := c.isMerged(row)

		if !isKnown || !isMerged && !lacksTop[cell.Text] {
			from = row
		}
		if !isKnown || !isMerged {
			lacksTop[cell.Text] = isMerged
		}
		first[row], latest[cell.Text] = from, from
	}
	return first
}

// repeatsMerged reports whether several rows share a cell.
func (c *column) repeatsMerged() bool {
	if len(c.merged) == 0 {
		return false
	}

	for row, first := range c.firstRows() {
		if first != row {
			return true
		}
	}
	return false
}

// once returns the column with each merged cell only in its first row.
func (c *column) once(name string) *typedColumn {
	out := c.convert()
	out.name = name
	for row, first := range c.firstRows() {
		if first != row {
			out.values[row] = nil
		}
	}
	return out
}

func (c *column) mergeWarning() string {
	return fmt.Sprintf("A sum of %s counts a merged number once for each of its rows. "+
		"The column %s has it only in the first.", Quote(c.name), Quote(c.name+onceSuffix))
}

// weighMerges returns a warning for each column of which a sum repeats a merged number, or is too costly to check.
func (db *database) weighMerges(ctx context.Context, req Request, tables []loadedTable, got *result) (out notes) {
	req.Timeout /= 2 // as for doubts

	for i, t := range tables {
		for _, c := range t.columns {
			isNumber := func(typed *typedColumn) bool { return typed.name == c.name && typed.typ == Number }
			if !slices.ContainsFunc(t.typed, isNumber) || !db.statement.adds(c.name) || !c.repeatsMerged() {
				continue
			}

			if time.Since(db.started) > req.Timeout || db.mayRepeat(ctx, req, tables, i, c, got) {
				out.add(true, c.mergeWarning())
			}
		}
	}
	return out
}

// cellColumn tells the cells of a column apart while [database.mayRepeat] runs.
const cellColumn = "_merged cell"

// mayRepeat runs the query again with sums that are NULL if two of their rows share a cell of c, which is a column
// of tables[at]. So a sum over one row of each merge gets no warning.
func (db *database) mayRepeat(
	ctx context.Context,
	req Request,
	tables []loadedTable,
	at int,
	c *column,
	got *result,
) bool {
	guarded := db.statement.guardSums(req.SQL, c.name)
	if guarded == req.SQL { // a subquery has renamed the column
		return true
	}

	cells := &typedColumn{name: cellColumn, typ: Number, values: make([]any, c.table.rows)}
	for row, first := range c.firstRows() {
		cells.values[row] = int64(first)
	}
	tables = slices.Clone(tables)
	tables[at].typed = append(slices.Clip(tables[at].typed), cells)

	req.SQL = guarded
	other, err := db.run(ctx, req, tables)
	return err != nil || other.differenceFrom(got) != ""
}

// guardSums rewrites the sums of a column for [database.mayRepeat]. sql is the text of the statement.
func (s Statement) guardSums(sql, column string) string {
	isColumn := func(t token) bool { return t.isName() && strings.EqualFold(t.text, column) }

	var out strings.Builder
	copied := 0
	for i, t := range s.tokens {
		if t.at < copied || !t.is(addingFunctions...) || !s.at(i+1).is("(") {
			continue
		}

		if end := s.closing(i + 1); slices.ContainsFunc(s.tokens[i+1:end], isColumn) {
			after := s.tokens[end].at + 1
			fmt.Fprintf(&out, "%s IIF(COUNT(%s) > COUNT(DISTINCT %[2]s), NULL, %s)",
				sql[copied:t.at], Quote(cellColumn), sql[t.at:after])
			copied = after
		}
	}
	return out.String() + sql[copied:]
}

// closing returns the position of the parenthesis that closes another, or that of the last token.
func (s Statement) closing(open int) int {
	depth := 0
	for i := open; i < len(s.tokens); i++ {
		switch t := s.tokens[i]; {
		case t.is("("):
			depth++
		case t.is(")") && depth == 1:
			return i
		case t.is(")"):
			depth--
		}
	}
	return len(s.tokens) - 1
}
