package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// reportPageSize is the most tenants that the server returns at once.
const reportPageSize = 200

func newReportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Show daily usage, for statistics and billing",
		Long: `Shows usage for each UTC day. Nothing is counted twice, also if nodes fail.

  USERS, 30D       distinct users on that day, and in the 30 days up to it
  CALLS, FAILED    all API calls, and those that failed with a server error
  SEARCHES, SCORE  searches, and the average score of their top hit
  KBS, READY       knowledge bases created, and the share of them that are ready
  DOCS, TIME       documents processed, and the average processing time
  RATED, AVG       ratings received, and the average rating
  UP               availability

--billing and --by-tenant show these columns instead. --csv has more, and --json has all.

` + output.BillingLegend,
		Example: `  granary cluster report --days 7
  granary cluster report --tenant acme --billing
  granary cluster report --month 2026-11 --by-tenant --csv > november.csv
  granary cluster report --json | jq .total.documentsProcessed`,
		Args: cobra.NoArgs,
	}

	flags := cmdutil.AddReportFlags(cmd)
	tenant := cmd.Flags().String("tenant", "", "filter by tenant (default: all)")
	billing := cmd.Flags().Bool("billing", false, "show served calls, answers, tokens and storage")
	byTenant := cmd.Flags().Bool("by-tenant", false, "show each tenant's totals instead of days")
	cmd.MarkFlagsMutuallyExclusive("tenant", "by-tenant")

	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		period, err := flags.Period()
		if err != nil {
			return err
		}

		res, err := fetchReport(ctx, s, &granaryv1.GetUsageReportRequest{
			Tenant:    *tenant,
			ByTenant:  *byTenant,
			Days:      period.Days,
			StartDate: period.StartDate,
			EndDate:   period.EndDate,
			Csv:       flags.CSV,
			PageSize:  reportPageSize,
		})

		// An earlier release ignores the fields that it does not know, and would report other days or zeros.
		isEarlierRelease := res.GetTotal() != nil && res.GetTotal().GetEndDate() == ""
		if isEarlierRelease && (*byTenant || *billing || flags.CSV || period.StartDate+period.EndDate != "") {
			return errors.New("the server's release supports only --days and --tenant; upgrade it")
		}

		return out.Show(res, err, func() {
			switch {
			case flags.CSV:
				out.Printf("%s", res.GetCsv())
			case *byTenant:
				out.BillingByTenant(res.GetTenants())
			case *billing:
				out.BillingByDay(res.GetDays(), res.GetTotal())
			default:
				printReport(out, res)
			}
		})
	})
	return cmd
}

// fetchReport joins all pages of a report, so that a failure prints no partial bill.
func fetchReport(
	ctx context.Context,
	s *cmdutil.Session,
	req *granaryv1.GetUsageReportRequest,
) (*granaryv1.GetUsageReportResponse, error) {
	all, err := cmdutil.Call(ctx, s, s.Cluster.GetUsageReport, req)
	if err != nil {
		return nil, err
	}

	var csv strings.Builder
	csv.WriteString(all.GetCsv())
	for all.GetNextPageToken() != "" {
		req.PageToken = all.GetNextPageToken()
		page, err := cmdutil.Call(ctx, s, s.Cluster.GetUsageReport, req)
		if err != nil {
			return nil, err
		}

		all.Tenants = append(all.Tenants, page.GetTenants()...)
		all.NextPageToken = page.GetNextPageToken()
		csv.WriteString(page.GetCsv())
	}

	all.Csv = csv.String()
	return all, nil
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
