package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newReportCmd(a *cmdutil.App) *cobra.Command {
	req := &granaryv1.GetUsageReportRequest{}
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Show daily usage statistics",
		Long: `Shows usage for each UTC day. The totals are exact: node failures neither lose nor duplicate counts.

  USERS, 30D       distinct users on that day, and in the 30 days up to it
  CALLS, FAILED    API calls, and those that failed with a server error
  SEARCHES, SCORE  searches, and the average score of their top hit
  KBS, READY       knowledge bases created, and the share of them that are ready
  DOCS, TIME       documents processed, and the average processing time
  RATED, AVG       ratings received, and the average rating
  UP               availability`,
		Example: `  granary cluster report --days 7
  granary cluster report --tenant acme
  granary cluster report --json | jq .total.documentsProcessed`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.GetUsageReport, req)
			return out.Show(res, err, func() { printReport(out, res) })
		}),
	}
	cmd.Flags().Int32Var(&req.Days, "days", 30, "number of days up to and including today, at most 400")
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant (default: all)")
	return cmd
}

func printReport(o *output.Printer, r *granaryv1.GetUsageReportResponse) {
	row := func(name string, f *granaryv1.UsageFigures) []output.Cell {
		users := fmt.Sprint(f.GetActiveUsers())
		if f == r.GetTotal() {
			users = "-"
		}
		return output.Cells(
			name,
			users,
			fmt.Sprint(f.GetActiveUsersMonth()),
			fmt.Sprint(f.GetCalls()),
			fmt.Sprint(f.GetFailedCalls()),
			fmt.Sprint(
				f.GetSearches(),
			),
			formatAverage("%.2f", f.SearchRelevance, 1),
			fmt.Sprint(f.GetKnowledgeBasesCreated()),
			formatAverage("%.0f%%", f.KnowledgeBaseCompletion, 100),
			fmt.Sprint(
				f.GetDocumentsProcessed(),
			),
			formatAverage("%.1fs", f.DocumentProcessingSeconds, 1),
			fmt.Sprint(f.GetRatings()),
			formatAverage("%.1f", f.Satisfaction, 1),
			formatAverage("%.2f%%", f.AvailabilityPercent, 1),
		)
	}
	var rows [][]output.Cell
	for _, d := range r.GetDays() {
		rows = append(rows, row(d.GetDate(), d))
	}
	total := row("total", r.GetTotal())
	for i := range total {
		total[i].Style = output.Bold
	}
	o.Table(
		[]string{
			"DAY", "USERS", "30D", "CALLS", "FAILED", "SEARCHES", "SCORE", "KBS", "READY", "DOCS", "TIME",
			"RATED", "AVG", "UP",
		},
		append(rows, total),
	)
}

// formatAverage formats x multiplied by times, or a dash if there was nothing to average.
func formatAverage(format string, x *float64, times float64) string {
	if x == nil {
		return "-"
	}
	return fmt.Sprintf(format, *x*times)
}
