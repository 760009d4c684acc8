package tenant

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newUsageReportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Show your tenant's usage by day",
		Long: `Shows what your tenant has used on each UTC day. It requires the admin role. Operators see the
same figures with "granary cluster report". --csv has more columns, and --json has all.

` + output.BillingLegend,
		Example: `  granary usage report --days 7
  granary usage report --month 2026-11 --csv > november.csv`,
		Args: cobra.NoArgs,
	}

	flags := cmdutil.AddReportFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		period, err := flags.Period()
		if err != nil {
			return err
		}

		res, err := cmdutil.Call(ctx, s, s.Usage.GetDailyUsage, &granaryv1.GetDailyUsageRequest{
			Days:      period.Days,
			StartDate: period.StartDate,
			EndDate:   period.EndDate,
			Csv:       flags.CSV,
		})
		return out.Show(res, err, func() {
			if flags.CSV {
				out.Printf("%s", res.GetCsv())
				return
			}
			out.BillingByDay(res.GetDays(), res.GetTotal())
		})
	})
	return cmd
}
