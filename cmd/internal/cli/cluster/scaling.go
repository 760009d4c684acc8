package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newScalingPlanCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "scaling-plan",
		Short: "Show the recommended number of nodes, with reasons",
		Long: `Shows the current and recommended number of instances for each group: api (serves clients),
processing (owns knowledge bases), workers and vector search. LOAD is the current load and EXPECTED the
15-minute forecast, both in fully utilized instances. This command changes nothing;
granary-autoscaler applies the plan.`,
		Example: `  granary cluster scaling-plan
  granary cluster scaling-plan --json | jq -r '.decisions[] | select(.targetInstances != .instances) | .group'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.GetScalingPlan, &granaryv1.GetScalingPlanRequest{})
			return out.Show(res, err, func() {
				for _, n := range res.GetUnreachableNodes() {
					out.Notef("node %s is unreachable", resource.NodeID(n))
				}
				printScalingPlan(out, res.GetDecisions())
			})
		}),
	}
}

func printScalingPlan(o *output.Printer, all []*granaryv1.ScalingDecision) {
	var rows [][]output.Cell
	for _, d := range all {
		target := output.Cell{Text: output.DashZero(d.GetTargetInstances())}
		if d.GetTargetInstances() != d.GetInstances() {
			target.Style = output.Yellow
		}
		load, expected, latency := "-", "-", "-"
		if d.GetForecast() != granaryv1.ForecastMethod_FORECAST_METHOD_UNSPECIFIED {
			load, expected = fmt.Sprintf("%.1f", d.GetLoad()), fmt.Sprintf("%.1f", d.GetExpectedLoad())
		} else if d.GetLoad() > 0 { // workers have no forecast
			load = fmt.Sprintf("%.1f", d.GetLoad())
		}
		if d.GetLatency() != nil {
			latency = d.GetLatency().AsDuration().Round(time.Millisecond).String()
		}
		var why []string
		for _, r := range d.GetReasons() {
			why = append(why, r.GetReason()+": "+r.GetMessage())
		}
		row := append(
			output.Cells(output.FlagName(output.Enum(d.GetGroup())), output.DashZero(d.GetInstances())),
			target,
		)
		rows = append(
			rows,
			append(
				row,
				output.Cells(load, expected, latency, fmt.Sprint(d.GetQueueLength()), strings.Join(why, "; "))...),
		)
	}
	o.Table([]string{"GROUP", "INSTANCES", "TARGET", "LOAD", "EXPECTED", "LATENCY", "QUEUE", "REASON"}, rows)
}
