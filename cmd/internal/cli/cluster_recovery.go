package cli

import (
	"context"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterResume() *cobra.Command {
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
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.ResumeCluster, &granaryv1.ResumeClusterRequest{})
			return out.show(res, err, func() {
				if !res.GetResumed() {
					out.printf("the cluster is not paused\n")
					return
				}
				out.printf("resumed: webhooks, scheduled syncs, Qdrant and Redis are enabled\n")
			})
		}),
	}
}

func (a *app) clusterAcknowledgeRewind() *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge-rewind",
		Short: "Clear the reports of a database that went back in time",
		Long: `After a failover to a lagging standby or a point-in-time recovery, "granary cluster health" lists the
lost writes as DATABASE_REWOUND. This command clears those reports and their alert.`,
		Example: `  granary cluster acknowledge-rewind`,
		Args:    cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.AcknowledgeRewind, &granaryv1.AcknowledgeRewindRequest{})
			return out.show(res, err, func() { out.printf("reports cleared: %d\n", res.GetReportCount()) })
		}),
	}
}
