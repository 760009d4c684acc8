package search

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/gateway/tools"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewTablesCmd returns the command "granary tables".
func NewTablesCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "tables KB [TABLE]",
		Short: "Show the tables of spreadsheets and imported records, with their columns",
		Example: `  granary tables shop
  granary tables shop sales.csv`,
		Args: cmdutil.MinArgs("KB"),
	})

	req := &granaryv1.ListTablesRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req.KnowledgeBase = resource.KBName(args[0])
		req.Table = strings.Join(args[1:], " ")
		req.AsUser = user()

		res, err := cmdutil.Call(ctx, s, s.Search.ListTables, req)
		return out.Show(res, err, func() { printTables(out, res) })
	})
	return cmd
}

func printTables(o *output.Printer, res *granaryv1.ListTablesResponse) {
	var rows [][]output.Cell
	for _, t := range res.GetTables() {
		name := t.GetName() + " (" + output.Plural(int(t.GetRowCount()), "row") + ")"
		for _, c := range t.GetColumns() {
			rows = append(rows, output.Cells(name, c.GetName(), tools.DescribeColumn(c)))
			name = ""
		}
	}
	o.List("no tables", []string{"TABLE", "COLUMN", "VALUES"}, rows)

	printTableNotes(o, res.GetNotes(), res.GetWarnings()...)
	if others := res.GetOtherTables(); len(others) > 0 {
		o.Notef("other tables: %s", output.OneLine(strings.Join(others, ", ")))
	}
	if n := res.GetUnlistedCount(); n > 0 {
		o.Notef("note: %s not listed; pass a part of a name", output.Plural(int(n), "more table"))
	}
}

// NewSQLCmd returns the command "granary sql".
func NewSQLCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:     "sql KB QUERY",
		Short:   "Run a read-only SQL query over spreadsheets and imported records",
		Long:    `QUERY is one SELECT statement in the dialect of SQLite. "granary tables" shows the tables and their columns.`,
		Example: `  granary sql shop 'SELECT region, SUM(revenue) FROM "sales.csv" GROUP BY region'`,
		Args:    cmdutil.MinArgs("KB", "QUERY"),
	})

	req := &granaryv1.QueryTablesRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().Int32Var(&req.MaxRows, "limit", 100, "maximum number of rows, up to 1000")
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req.KnowledgeBase = resource.KBName(args[0])
		req.Sql = strings.Join(args[1:], " ")
		req.AsUser = user()

		res, err := cmdutil.Call(ctx, s, s.Search.QueryTables, req)
		return out.Show(res, err, func() { printQueryResult(out, res) })
	})
	return cmd
}

func printQueryResult(o *output.Printer, res *granaryv1.QueryTablesResponse) {
	var header []string
	for _, name := range res.GetColumns() {
		header = append(header, output.OneLine(name))
	}
	var rows [][]output.Cell
	for _, row := range res.GetRows() {
		rows = append(rows, output.Cells(row.GetCells()...))
	}
	o.List("no rows", header, rows)

	for _, t := range res.GetTables() {
		o.Notef("read %s of %s", output.Plural(int(t.GetRowCount()), "row"), output.OneLine(t.GetName()))
	}
	printTableNotes(o, res.GetNotes(), res.GetWarnings()...)
	if res.GetRowCount() > int64(len(rows)) {
		o.Notef("note: the result has %d rows; showing %d (see --limit)", res.GetRowCount(), len(rows))
	}
}

func printTableNotes(o *output.Printer, notes []string, warnings ...string) {
	for _, note := range notes {
		kind := "note"
		if slices.Contains(warnings, note) {
			kind = "warning"
		}
		o.Notef("%s: %s", kind, output.OneLine(note))
	}
}
