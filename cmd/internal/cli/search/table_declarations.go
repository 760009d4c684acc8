package search

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/records"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewTableCmd returns the command "granary table".
func NewTableCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:     "table",
		Short:   "Declare the header, types and total rows of tables",
		Long:    `Queries and imports obey a declaration. "granary tables" shows how they read each table.`,
		Example: "  granary table declare shop sales.csv --total World",
	}))
	cmd.AddCommand(newDeclareCmd(a), newDeclarationsCmd(a), newResetCmd(a))
	return cmd
}

func newDeclareCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "declare KB TABLE",
		Short: "Declare how queries and imports read a table",
		Long: `TABLE is a file, a sheet such as budget.xlsx/Q1, or a batch of records. It need not exist yet.
The flags replace its earlier declaration. What they leave open is guessed.`,
		Example: `  granary table declare shop sales.csv --header 2 --type zip=text --total World
  granary table declare shop ledger.csv --no-totals --type Date=date:dmy`,
		Args: cmdutil.ExactArgs("KB", "TABLE"),
	}

	d, flags := &granaryv1.TableDeclaration{ColumnTypes: make(map[string]string)}, cmd.Flags()
	flags.Int32Var(&d.HeaderRow, "header", 0, "`row` where the header begins, from 1")
	flags.Int32Var(&d.HeaderRowCount, "header-rows", 0, "`number` of rows of the header, if it has several")
	flags.BoolVar(&d.NoHeader, "no-header", false, "the first row is data")
	types := flags.StringArray(
		"type",
		nil,
		"`column=type`: text, number, number:point, number:comma, fraction, date, date:dmy, date:mdy or date:ymd (repeatable)",
	)
	flags.StringArrayVar(&d.Totals, "total", nil,
		"`text` of a cell in the total rows, or column=text; * at either end is any text (repeatable)")
	flags.Int32Var(&d.FooterRowCount, "footer-rows", 0, "`number` of rows at the end that are totals")
	flags.BoolVar(&d.NoTotals, "no-totals", false, "no row is a total")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		for _, pair := range *types {
			at := strings.LastIndex(pair, "=")
			if at <= 0 {
				return cmdutil.Usagef("--type must be column=type, such as zip=text")
			}
			d.ColumnTypes[pair[:at]] = pair[at+1:]
		}
		if flagsOf(d) == "" {
			return cmdutil.Usagef(
				`pass a flag such as --header or --total; "granary table reset" removes a declaration`,
			)
		}

		d.Table = args[1]
		res, err := declare(ctx, s, args[0], d)
		return out.Show(res, err, func() {
			printDeclarations(out, res.GetDeclaration())
			printTableNotes(out, res.GetNotes())
		})
	})
	return cmd
}

func newResetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "reset KB TABLE",
		Short:   "Remove the declaration of a table",
		Example: "  granary table reset shop sales.csv",
		Args:    cmdutil.ExactArgs("KB", "TABLE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := declare(ctx, s, args[0], &granaryv1.TableDeclaration{Table: args[1]})
			return out.Show(res, err, func() { out.Printf("%s has no declaration now\n", output.OneLine(args[1])) })
		}),
	}
}

func declare(
	ctx context.Context,
	s *cmdutil.Session,
	base string,
	d *granaryv1.TableDeclaration,
) (*granaryv1.DeclareTableResponse, error) {
	return cmdutil.Call(ctx, s, s.Docs.DeclareTable, &granaryv1.DeclareTableRequest{
		KnowledgeBase: resource.KBName(base),
		Declaration:   d,
		RequestId:     cmdutil.RequestID(),
	})
}

func newDeclarationsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "declarations KB",
		Short:   "List the declarations of tables",
		Example: "  granary table declarations shop",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.ListTableDeclarationsRequest{KnowledgeBase: resource.KBName(args[0])}
			res, err := cmdutil.Call(ctx, s, s.Docs.ListTableDeclarations, req)
			return out.Show(res, err, func() { printDeclarations(out, res.GetDeclarations()...) })
		}),
	}
}

func printDeclarations(o *output.Printer, declarations ...*granaryv1.TableDeclaration) {
	var rows [][]output.Cell
	for _, d := range declarations {
		rows = append(rows, output.Cells(d.GetTable(), flagsOf(d)))
	}
	o.List("no declarations", []string{"TABLE", "DECLARATION"}, rows)
}

func flagsOf(d *granaryv1.TableDeclaration) string { return records.FlagsOf(records.LayoutOf(d)) }
