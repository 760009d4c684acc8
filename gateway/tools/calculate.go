package tools

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Calculate is the name of the tool that runs SQL over tables.
const Calculate = "calculate"

// SQLRules tells a model what it cannot know from SQLite's manual.
const SQLRules = "" +
	"- Write one SQLite SELECT. Joins, WITH and window functions work. Put table and column names in " +
	"double quotes, and text in single quotes: SELECT \"region\", SUM(\"revenue\") FROM \"sales.csv\" GROUP" +
	" BY 1 ORDER BY 2 DESC\n" +
	"- Number columns hold plain numbers (12% is 12), date columns YYYY-MM-DD, booleans 1 or 0, lists" +
	" JSON for json_each. Empty cells are NULL, and sort first. Comparisons of text ignore the case " +
	"of A to Z.\n" +
	"- \"NAME (text)\" is the column NAME as it was written, also where a cell is no number or date.\n" +
	"- rowid is a row's position from 1: use it for first, last, next and previous. Total rows are " +
	"left out. The table \"NAME/written\" has all rows of the table NAME, also its totals: use it to look one up. " +
	"\"NAME/cells\" has a sheet's titles and header too, as the text columns column_1, column_2 and so on.\n" +
	"- For text columns: number(x) is the first number in x, and number(x, 2) the second ('W 8-1', " +
	"'12 km', '3rd'); seconds(x) reads durations ('1:02:03.5'); to_date(x) reads dates; " +
	"regexp_extract(x, pattern) and REGEXP take RE2 patterns.\n" +
	"- Dividing integers truncates, so write 1.0 * a / b. LIMIT 1 hides ties."

const calculateAbout = "Filters, counts, sums, averages, groups and sorts all rows of CSV files, spreadsheets and imported " +
	"records with SQL. Use it for any total, count, ranking or comparison over rows, because a search finds only " +
	"some of them. First call it without sql to get the tables with their columns, types and sample values.\n" + SQLRules

// ResultRows is how many rows of a result a model gets, unless it asks for more.
const ResultRows = 50

const (
	maxResultRows = 500
	tablesChars   = 12_000
	cellChars     = 300
)

// Tables is the part of SearchService that calculate uses.
type Tables interface {
	ListTables(context.Context, *v1.ListTablesRequest) (*v1.ListTablesResponse, error)
	QueryTables(context.Context, *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error)
}

// Calculation is a call of the tool calculate.
type Calculation struct {
	SQL           string `json:"sql,omitempty" jsonschema:"the SELECT statement; leave it out to describe tables"`
	Table         string `json:"table,omitempty" jsonschema:"without sql: the table to describe, or a part of its name"`
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"knowledge base id; optional if there is only one"`
	MaxRows       int    `json:"max_rows,omitempty" jsonschema:"maximum number of result rows (default 50, at most 500)"`
}

// Calculate runs a query, or describes tables if there is none.
func (t *Set) Calculate(ctx context.Context, in Calculation) (*Result, error) {
	base, err := t.base(ctx, in.KnowledgeBase)
	if err != nil {
		return nil, err
	}

	sql := strings.TrimSpace(in.SQL)
	if sql == "" {
		name := strings.Trim(in.Table, `" `)
		found, err := t.Tables.ListTables(ctx, &v1.ListTablesRequest{KnowledgeBase: base, Table: name})
		if err != nil {
			return nil, err
		}
		if len(found.GetTables())+len(found.GetOtherTables())+len(found.GetNotes()) == 0 {
			return nil, mistaken("No table has this name. Leave out table to list them.")
		}
		return DescribeTables(found, tablesChars), nil
	}

	found, err := t.Tables.QueryTables(ctx, &v1.QueryTablesRequest{
		KnowledgeBase: base,
		Sql:           sql,
		MaxRows:       int32(capped(in.MaxRows, ResultRows, maxResultRows)),
	})
	if err != nil {
		return nil, err
	}
	return CalculationResult(sql, found), nil
}

// CalculationResult shows the query, what it read, and as many rows of its result as fit.
func CalculationResult(sql string, r *v1.QueryTablesResponse) *Result {
	var names, sizes []string
	for _, t := range r.GetTables() {
		names = append(names, t.GetName())
		sizes = append(sizes, fmt.Sprintf("%s (%s)", quoteName(t.GetName()), countRows(t.GetRowCount())))
	}
	title := "Calculation"
	if len(names) > 0 {
		title = clip.Runes(title+" over "+strings.Join(names, ", "), titleChars)
	} else {
		sizes = []string{"none"}
	}

	var out strings.Builder
	fmt.Fprintf(&out, "Query: %s\nTables: %s\n", sql, strings.Join(sizes, ", "))
	for _, note := range r.GetNotes() {
		if slices.Contains(r.GetWarnings(), note) {
			out.WriteString("Warning, to be repeated with the result: " + note + "\n")
		} else {
			writeNotes(&out, []string{note})
		}
	}
	fmt.Fprintf(&out, "Result (%s):\n%s\n", countRows(r.GetRowCount()), rowLine(r.GetColumns()))

	shown := int64(0)
	for _, row := range r.GetRows() {
		if shown > 0 && out.Len() > tablesChars {
			break
		}
		out.WriteString(clip.Runes(rowLine(row.GetCells()), tablesChars) + "\n")
		shown++
	}
	if shown < r.GetRowCount() {
		fmt.Fprintf(
			&out,
			"[Only the first %d rows are shown. Aggregate them, or continue with LIMIT and OFFSET.]\n",
			shown,
		)
	}

	result := listing(title, out.String(), "")
	result.Documents = r.GetDocuments()
	result.Warnings = r.GetWarnings()
	result.OmitsRows = shown < r.GetRowCount()
	result.QuotesUnlisted = r.GetDocumentCount() > int64(len(r.GetDocuments()))
	return result
}

// DescribeTables shows the columns of as many tables as fit into about maxBytes, and the names of the others.
func DescribeTables(r *v1.ListTablesResponse, maxBytes int) *Result {
	var out strings.Builder
	var others []string
	for i, t := range r.GetTables() {
		if description := describeTable(t); i == 0 || out.Len()+len(description) <= maxBytes {
			out.WriteString(clip.Bytes(description, maxBytes) + "\n")
		} else {
			others = append(others, quoteName(t.GetName()))
		}
	}
	writeNotes(&out, r.GetNotes())

	for _, name := range r.GetOtherTables() {
		others = append(others, quoteName(name))
	}
	if n := r.GetUnlistedCount(); n > 0 {
		others = append(others, fmt.Sprintf("and %d more", n))
	}
	if len(others) > 0 {
		fmt.Fprintf(
			&out,
			"Tables that are not described here: %s\n",
			clip.Runes(strings.Join(others, ", "), maxBytes/4),
		)
	}

	result := listing("Summary of tables", out.String(), "")
	result.QuotesUnlisted = true
	return result
}

func describeTable(t *v1.Table) string {
	var out strings.Builder
	fmt.Fprintf(&out, "Table %s has %s. Columns:\n", quoteName(t.GetName()), countRows(t.GetRowCount()))
	for _, c := range t.GetColumns() {
		fmt.Fprintf(&out, "- %s %s\n", quoteName(c.GetName()), DescribeColumn(c))
	}

	if len(t.GetSampleRows()) > 0 {
		out.WriteString("First rows:\n")
	}
	for _, row := range t.GetSampleRows() {
		out.WriteString(rowLine(row.GetCells()) + "\n")
	}
	return out.String()
}

// DescribeColumn returns a column's type and statistics on one line.
func DescribeColumn(c *v1.TableColumn) string {
	kind := c.GetType()
	if c.GetUnit() != "" {
		kind += " in " + c.GetUnit()
	}

	var facts []string
	if c.GetMin() != "" {
		facts = append(facts, c.GetMin()+" to "+c.GetMax())
	}
	if c.GetSum() != "" {
		facts = append(facts, "sum "+c.GetSum())
	}
	for _, v := range c.GetValues() {
		fact := "'" + v.GetValue() + "'"
		if c.GetValues()[0].GetCount() > 1 { // unless all are unique
			fact += fmt.Sprintf(" (%d)", v.GetCount())
		}
		facts = append(facts, fact)
	}
	if more := c.GetDistinctCount() - int64(len(c.GetValues())); more > 0 {
		facts = append(facts, fmt.Sprintf("%d other values", more))
	}
	if c.GetEmptyCount() > 0 {
		facts = append(facts, fmt.Sprintf("%d empty", c.GetEmptyCount()))
	}

	if len(facts) == 0 {
		return kind
	}
	return kind + ": " + strings.Join(facts, ", ")
}

func writeNotes(out *strings.Builder, notes []string) {
	for _, note := range notes {
		out.WriteString("Note: " + note + "\n")
	}
}

// cellEscapes keep a cell from looking like several cells or rows.
var cellEscapes = strings.NewReplacer("|", `\|`, "\r\n", `\n`, "\n", `\n`, "\r", `\n`)

func rowLine(cells []string) string {
	shown := make([]string, len(cells))
	for i, cell := range cells {
		if shown[i] = cellEscapes.Replace(clip.Runes(cell, cellChars)); cell == "" {
			shown[i] = "NULL"
		}
	}
	return strings.Join(shown, " | ")
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func countRows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}
