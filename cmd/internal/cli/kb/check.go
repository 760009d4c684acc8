package kb

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newCheckCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check NAME",
		Short: "Check a knowledge base's vectors in Qdrant",
		Long: `Reports documents whose vectors are missing from Qdrant, and orphaned vectors. Vectors of previous
versions are removed automatically within 15 minutes. --repair writes the missing vectors without
embedding again, and removes the orphans.`,
		Example: `  granary kb check handbook
  granary kb check handbook --repair`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	repair := cmd.Flags().Bool("repair", false, "write missing vectors and remove orphaned ones")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		sum := &granaryv1.CheckKnowledgeBaseResponse{}
		for {
			res, err := cmdutil.Call(ctx, s, s.KBs.CheckKnowledgeBase, &granaryv1.CheckKnowledgeBaseRequest{
				Name:   resource.KBName(args[0]),
				Repair: *repair,
			})
			if err != nil {
				return err
			}
			res.WrittenChunks += sum.GetWrittenChunks()
			res.RemovedChunks += sum.GetRemovedChunks()
			progressed := *repair && res.GetMissingChunks() > 0 && res.GetWrittenChunks() > sum.GetWrittenChunks()
			if sum = res; !progressed {
				break
			}
			out.Notef("%s chunks written, %s remaining",
				out.Number(sum.GetWrittenChunks()), out.Number(sum.GetMissingChunks()))
		}
		return out.Show(sum, nil, func() { printChecked(out, sum) })
	})
	return cmd
}

func printChecked(o *output.Printer, r *granaryv1.CheckKnowledgeBaseResponse) {
	if r.GetVectors() == "embedded" && r.GetDocuments() == 0 {
		o.Notef("nothing to check: this knowledge base keeps its vectors in the built-in index, not in Qdrant")
		return
	}
	o.Pairs(
		nil,
		[][2]string{
			{"vector store", r.GetVectors()},
			{"documents", o.Number(r.GetDocuments())},
			{"chunks", o.Number(r.GetChunks())},
			{"missing", o.Number(r.GetMissingChunks())},
			{"orphaned", o.Number(r.GetLeftOverChunks())},
			{"written", o.Number(r.GetWrittenChunks())},
			{"removed", o.Number(r.GetRemovedChunks())},
		},
	)
	if n := r.GetMissingDocuments(); n > 0 {
		o.Notef("%s documents are missing vectors, including %s", o.Number(n), strings.Join(r.GetMissing(), ", "))
	}
}
