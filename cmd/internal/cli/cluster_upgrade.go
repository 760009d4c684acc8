package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterUpgrade() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Show the status of a rolling upgrade, or finalize it",
		Long: `After all nodes run a new release, you can roll back to the previous release for one day by default
(the rollback window, cluster.way_back). Features that the previous release cannot read stay
disabled until the window closes. --finish closes it immediately.`,
		Example: `  granary cluster upgrade
  granary cluster upgrade --finish`,
		Args: cobra.NoArgs,
	}
	finish := cmd.Flags().Bool("finish", false, "close the rollback window now; this cannot be undone")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
		res, err := call(ctx, s, s.cluster.FinishUpgrade, &granaryv1.FinishUpgradeRequest{DryRun: !*finish})
		return out.show(res, err, func() { out.upgrade(res) })
	})
	return cmd
}

func (o *output) upgrade(r *granaryv1.FinishUpgradeResponse) {
	var older []string
	for _, n := range r.GetOlderNodes() {
		older = append(older, shortNode(n))
	}
	switch {
	case r.GetFinished():
		o.printf("finished: rollback to the previous release is no longer possible\n")
		return
	case len(older) > 0:
		o.printf("in progress: waiting for %s to be upgraded\n", strings.Join(older, ", "))
		return
	case r.GetFinishTime() == nil:
		o.printf("all nodes are upgraded; rollback is still possible\n")
		return
	}
	o.printf("all nodes are upgraded; rollback is possible until %s\n", stamp(r.GetFinishTime()))
}
