package cluster

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newUpgradeCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Show the status of a rolling upgrade, or finalize it",
		Long: `After all nodes run a new release, you can roll back to the previous release for one day by default
(the rollback window, cluster.rollback_window). Features that the previous release cannot read stay
disabled until the window closes. --finish closes it immediately.`,
		Example: `  granary cluster upgrade
  granary cluster upgrade --finish`,
		Args: cobra.NoArgs,
	}
	finish := cmd.Flags().Bool("finish", false, "close the rollback window now; this cannot be undone")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		res, err := cmdutil.Call(ctx, s, s.Cluster.FinishUpgrade, &granaryv1.FinishUpgradeRequest{DryRun: !*finish})
		return out.Show(res, err, func() { printUpgrade(out, res) })
	})
	return cmd
}

func printUpgrade(o *output.Printer, r *granaryv1.FinishUpgradeResponse) {
	var older []string
	for _, n := range r.GetOlderNodes() {
		older = append(older, resource.NodeID(n))
	}
	switch {
	case r.GetFinished():
		o.Printf("finished: rollback to the previous release is no longer possible\n")
		return
	case len(older) > 0:
		o.Printf("in progress: waiting for %s to be upgraded\n", strings.Join(older, ", "))
		return
	case r.GetFinishTime() == nil:
		o.Printf("all nodes are upgraded; rollback is still possible\n")
		return
	}
	o.Printf("all nodes are upgraded; rollback is possible until %s\n", output.Time(r.GetFinishTime()))
}
