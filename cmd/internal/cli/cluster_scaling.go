package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterScalingPlan() *cobra.Command {
	return &cobra.Command{
		Use:   "scaling-plan",
		Short: "Show the recommended number of nodes, with reasons",
		Long: `Shows the current and recommended number of instances for each group: api (serves clients),
processing (owns knowledge bases) and vector search. LOAD is the current load and EXPECTED the
15-minute forecast, both in fully utilized instances. This command changes nothing;
granary-autoscaler applies the plan.`,
		Example: `  granary cluster scaling-plan
  granary cluster scaling-plan --json | jq -r '.decisions[] | select(.targetInstances != .instances) | .group'`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.GetScalingPlan, &granaryv1.GetScalingPlanRequest{})
			return out.show(res, err, func() {
				for _, n := range res.GetUnreachableNodes() {
					out.notef("node %s is unreachable", shortNode(n))
				}
				out.scalingPlan(res.GetDecisions())
			})
		}),
	}
}

func (o *output) scalingPlan(all []*granaryv1.ScalingDecision) {
	var rows [][]cell
	for _, d := range all {
		target := cell{text: dashZero(d.GetTargetInstances())}
		if d.GetTargetInstances() != d.GetInstances() {
			target.style = yellow
		}
		load, expected, latency := "-", "-", "-"
		if d.GetForecast() != granaryv1.ForecastMethod_FORECAST_METHOD_UNSPECIFIED {
			load, expected = fmt.Sprintf("%.1f", d.GetLoad()), fmt.Sprintf("%.1f", d.GetExpectedLoad())
		}
		if d.GetLatency() != nil {
			latency = d.GetLatency().AsDuration().Round(time.Millisecond).String()
		}
		var why []string
		for _, r := range d.GetReasons() {
			why = append(why, r.GetReason()+": "+r.GetMessage())
		}
		row := append(cells(flagName(enumText(d.GetGroup())), dashZero(d.GetInstances())), target)
		rows = append(rows, append(row, cells(load, expected, latency, fmt.Sprint(d.GetQueueLength()), strings.Join(why, "; "))...))
	}
	o.table([]string{"GROUP", "INSTANCES", "TARGET", "LOAD", "EXPECTED", "LATENCY", "QUEUE", "REASON"}, rows)
}

// dashZero formats a number, or a dash for zero.
func dashZero[N int | int32 | int64](n N) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}
