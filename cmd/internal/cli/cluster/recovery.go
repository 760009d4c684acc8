package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newResumeCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "resume",
		Short: "Resume a cluster that was paused after a restore or on a copied database",
		Long: `A server or cluster that starts on a restored backup or on a copy of a database is paused: it sends
no webhooks, runs no scheduled syncs, and uses neither Qdrant nor Redis. This command ends the pause.

If the original cluster still runs, first give this one its own qdrant.collection_prefix and
redis.prefix, and delete the webhooks that it must not call. Otherwise it deletes the original's
vectors and sends events twice.`,
		Example: `  granary cluster resume`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.ResumeCluster, &granaryv1.ResumeClusterRequest{})
			return out.Show(res, err, func() {
				if !res.GetResumed() {
					out.Printf("the cluster is not paused\n")
					return
				}
				out.Printf("resumed: webhooks, scheduled syncs, Qdrant and Redis are enabled\n")
			})
		}),
	}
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
