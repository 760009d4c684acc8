package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cluster/scaling/backtest"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
)

// maxBacktestDays is the longest load that can be simulated, in days.
const maxBacktestDays = 366

func newScalingBacktestCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scaling-backtest",
		Short: "Simulate Granary's autoscaling against the Kubernetes HPA",
		Long: `Generates several synthetic load patterns. It replays each against the rules and forecasts of
"granary cluster scaling-plan", and against the Kubernetes Horizontal Pod Autoscaler (HPA) with a
70% CPU target. It runs locally and needs no server.

COST is in instance-hours. SLOW is the share of time with latency above one second. ERROR is the
error of the 15-minute forecast; LAST VALUE and PREVIOUS DAY are the errors of two naive forecasts.`,
		Example: `  granary cluster scaling-backtest
  granary cluster scaling-backtest --seed 7 --start 3m --json | jq '.[].granary.slow'`,
		Args: cobra.NoArgs,
	}
	days := cmd.Flags().Int("days", 30, "number of days to simulate")
	seed := cmd.Flags().Uint64("seed", 1, "random seed; the same seed generates the same load")
	start := cmd.Flags().Duration("start", time.Minute, "startup time of a new instance")
	cmd.RunE = a.RunLocal(func(_ context.Context, out *output.Printer, _ []string) error {
		switch {
		case *days < 2 || *days > maxBacktestDays:
			return cmdutil.Usagef("--days must be between 2 and %d", maxBacktestDays)
		case *start < 0 || *start > time.Hour:
			return cmdutil.Usagef("--start must be between 0 and 1h")
		}
		return printBacktest(out, backtest.Compare(*seed, *days, *start))
	})
	return cmd
}

func printBacktest(o *output.Printer, all []backtest.Comparison) error {
	if o.JSON {
		return o.JSONValue(all)
	}
	share := func(v float64) string { return fmt.Sprintf("%.3f %%", 100*v) }
	var rows [][]output.Cell
	for _, c := range all {
		rows = append(
			rows,
			output.Cells(
				c.Load,
				fmt.Sprintf("%.0f", c.Granary.Hours),
				fmt.Sprintf("%.0f", c.HPA.Hours),
				share(c.Granary.Slow),
				share(c.HPA.Slow),
				fmt.Sprintf("%.1f %%", 100*c.Errors.Forecast),
				fmt.Sprintf("%.1f %%",
					100*c.Errors.AsNow),
				fmt.Sprintf("%.1f %%", 100*c.Errors.AsYesterday),
			),
		)
	}
	o.Table([]string{"LOAD", "COST", "HPA", "SLOW", "HPA", "ERROR", "LAST VALUE", "PREVIOUS DAY"}, rows)
	return nil
}
