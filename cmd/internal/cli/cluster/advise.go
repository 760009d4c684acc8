package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newAdviseCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "advise",
		Short: "Recommend performance and cost improvements",
		Long: `Analyzes PostgreSQL and node statistics for missing or unused indexes, tables with many dead rows,
connection pool waits, and reranking that has no effect. Each recommendation shows the measurement
and the action to take. Standard output is empty if there are none.`,
		Example: `  granary cluster advise
  granary cluster advise --json | jq -r '.advice[].command'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.GetAdvice, &granaryv1.GetAdviceRequest{})
			return out.Show(res, err, func() {
				for _, n := range res.GetUnreachableNodes() {
					out.Notef("node %s is unreachable", resource.NodeID(n))
				}
				if len(res.GetAdvice()) == 0 {
					out.Notef("no recommendations")
				}
				printAdvice(out, res.GetAdvice())
			})
		}),
	}
}

func printAdvice(o *output.Printer, all []*granaryv1.Advice) {
	for i, a := range all {
		if i > 0 {
			o.Printf("\n")
		}
		o.Printf(
			"%s  %s\n  %s\n  %s\n",
			o.Paint(output.Yellow, output.OneLine(a.GetReason())),
			output.Dash(output.OneLine(a.GetSubject())),
			output.OneLine(a.GetFigure()),
			output.OneLine(a.GetMessage()),
		)
		if a.GetCommand() != "" {
			o.Printf("  %s\n", o.Paint(output.Bold, output.OneLine(a.GetCommand())))
		}
	}
}
