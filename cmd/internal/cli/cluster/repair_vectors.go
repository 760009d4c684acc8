package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// copyPoll is the interval at which the command asks whether Qdrant has copied a shard.
const copyPoll = 2 * time.Second

func newRepairVectorsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "repair-vectors",
		Short: "Restore lost vectors and missing copies in Qdrant, for all tenants",
		Long: `Writes the vectors that Qdrant lacks, from Granary's store and without embedding again, and removes
orphaned ones. Each knowledge base returns to semantic search as soon as it is complete, and its
waiting erasures get their receipts. Then Qdrant copies the shards that lack a replica.

A collection that has lost every replica of a shard is deleted and filled again. The repair accepts
the Qdrant that answers as the right one, so run it only when all nodes that still have data are up.

You can interrupt the command, and run it again. It exits with 1 if a problem remains.`,
		Example: `  granary cluster repair-vectors`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			sum, err := repairVectors(ctx, s, out)
			err = out.Show(sum, err, func() {
				out.Printf("%s knowledge bases have all their vectors; %s chunks written, %s removed\n",
					out.Number(sum.GetKnowledgeBaseCount()), out.Number(sum.GetWrittenChunks()),
					out.Number(sum.GetRemovedChunks()))
				for _, problem := range sum.GetProblems() {
					out.Printf("problem: %s\n", output.OneLine(problem))
				}
			})
			if err == nil && len(sum.GetProblems()) > 0 {
				return &cmdutil.Failure{Message: "the repair is incomplete"}
			}
			return err
		}),
	}
}

// repairVectors calls the server until the repair has ended, and adds up what it did.
func repairVectors(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
) (*granaryv1.RepairVectorsResponse, error) {
	sum, req := &granaryv1.RepairVectorsResponse{}, &granaryv1.RepairVectorsRequest{}
	for {
		res, err := cmdutil.Call(ctx, s, s.Cluster.RepairVectors, req)
		if err != nil {
			return nil, err
		}
		sum.KnowledgeBaseCount += res.GetKnowledgeBaseCount()
		sum.WrittenChunks += res.GetWrittenChunks()
		sum.RemovedChunks += res.GetRemovedChunks()
		sum.Problems = append(sum.Problems, res.GetProblems()...)

		if req.PageToken = res.GetNextPageToken(); req.GetPageToken() == "" {
			return sum, nil
		}

		switch {
		case res.GetCopyingCount() > 0:
			out.Notef("Qdrant is copying %s shards", out.Number(res.GetCopyingCount()))
			if err := ctxtime.Sleep(ctx, copyPoll); err != nil {
				return nil, err
			}
		case res.GetUnfinished() != "":
			out.Notef("%s chunks written; %s has %s left", out.Number(sum.GetWrittenChunks()),
				res.GetUnfinished(), out.Number(res.GetUnfinishedChunks()))
		case res.GetKnowledgeBaseCount() > 0:
			out.Notef("%s knowledge bases done, %s chunks written",
				out.Number(sum.GetKnowledgeBaseCount()), out.Number(sum.GetWrittenChunks()))
		}
	}
}
