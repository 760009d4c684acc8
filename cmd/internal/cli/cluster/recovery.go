package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newResumeCmd(a *cmdutil.App) *cobra.Command {
	req := &granaryv1.ResumeClusterRequest{}
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Resume a cluster that was paused after a restore or on a copied database",
		Long: `A server or cluster that starts on a restored backup or on a copy of a database is paused: it sends
no webhooks, runs no scheduled syncs, and uses neither Qdrant nor Redis. This command ends the pause.

If the original cluster still runs, first give this one its own qdrant.collection_prefix and
redis.prefix, and delete the webhooks that it must not call. Otherwise it deletes the original's
vectors and sends events twice.

If a restore has brought back erased or revoked items, this command and "granary doctor" warn until
you run "granary backup replay --yes", or pass --keep-restored.`,
		Example: `  granary cluster resume`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.ResumeCluster, req)
			for _, warning := range res.GetWarnings() {
				out.Notef("warning: %s", output.OneLine(warning))
			}
			return out.Show(res, err, func() {
				if req.GetKeepRestored() {
					out.Printf("what the restore has brought back is kept\n")
				}
				if !res.GetResumed() {
					out.Printf("the cluster is not paused\n")
					return
				}
				out.Printf("resumed: webhooks, scheduled syncs, Qdrant and Redis are enabled\n")
			})
		}),
	}
	cmd.Flags().BoolVar(&req.KeepRestored, "keep-restored", false,
		"keep the erased or revoked items that a restore has brought back")
	return cmd
}

func newAcknowledgeRewindCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge-rewind",
		Short: "Clear the reports of a database that went back in time",
		Long: `After a failover to a lagging standby or a point-in-time recovery, "granary cluster health" lists the
lost writes as DATABASE_REWOUND. This command clears those reports and their alert.`,
		Example: `  granary cluster acknowledge-rewind`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.AcknowledgeRewind, &granaryv1.AcknowledgeRewindRequest{})
			return out.Show(res, err, func() { out.Printf("reports cleared: %d\n", res.GetReportCount()) })
		}),
	}
}
