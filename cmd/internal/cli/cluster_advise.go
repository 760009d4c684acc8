package cli

import (
	"context"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterAdvise() *cobra.Command {
	return &cobra.Command{
		Use:   "advise",
		Short: "Recommend performance and cost improvements",
		Long: `Analyzes PostgreSQL and node statistics for missing or unused indexes, tables with many dead rows,
connection pool waits, and reranking that has no effect. Each recommendation shows the measurement
and the action to take. Standard output is empty if there are none.`,
		Example: `  granary cluster advise
  granary cluster advise --json | jq -r '.advice[].command'`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.GetAdvice, &granaryv1.GetAdviceRequest{})
			return out.show(res, err, func() {
				for _, n := range res.GetUnreachableNodes() {
					out.notef("node %s is unreachable", shortNode(n))
				}
				if len(res.GetAdvice()) == 0 {
					out.notef("no recommendations")
				}
				out.advice(res.GetAdvice())
			})
		}),
	}
}

func (o *output) advice(all []*granaryv1.Advice) {
	for i, a := range all {
		if i > 0 {
			o.printf("\n")
		}
		o.printf("%s  %s\n  %s\n  %s\n", o.paint(yellow, oneLine(a.GetReason())), dash(oneLine(a.GetSubject())), oneLine(a.GetFigure()),
			oneLine(a.GetMessage()))
		if a.GetCommand() != "" {
			o.printf("  %s\n", o.paint(bold, oneLine(a.GetCommand())))
		}
	}
}
