package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) kbCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check NAME",
		Short: "Check a knowledge base's vectors in Qdrant",
		Long: `Reports documents whose vectors are missing from Qdrant, and orphaned vectors. Vectors of previous
versions are removed automatically within 15 minutes. --repair writes the missing vectors without
embedding again, and removes the orphans.`,
		Example: `  granary kb check handbook
  granary kb check handbook --repair`,
		Args: exactArgs("NAME"),
	}
	repair := cmd.Flags().Bool("repair", false, "write missing vectors and remove orphaned ones")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		sum := &granaryv1.CheckKnowledgeBaseResponse{}
		for {
			res, err := call(ctx, s, s.kbs.CheckKnowledgeBase, &granaryv1.CheckKnowledgeBaseRequest{Name: kbName(args[0]), Repair: *repair})
			if err != nil {
				return err
			}
			res.WrittenChunks += sum.GetWrittenChunks()
			res.RemovedChunks += sum.GetRemovedChunks()
			goes := *repair && res.GetMissingChunks() > 0 && res.GetWrittenChunks() > sum.GetWrittenChunks()
			if sum = res; !goes {
				break
			}
			out.notef("%s chunks written, %s remaining", out.number(sum.GetWrittenChunks()), out.number(sum.GetMissingChunks()))
		}
		return out.show(sum, nil, func() { out.checked(sum) })
	})
	return cmd
}

func (o *output) checked(r *granaryv1.CheckKnowledgeBaseResponse) {
	if r.GetVectors() == "embedded" && r.GetDocuments() == 0 {
		o.notef("nothing to check: this knowledge base keeps its vectors in the built-in index, not in Qdrant")
		return
	}
	o.pairs(nil, [][2]string{{"vector store", r.GetVectors()}, {"documents", o.number(r.GetDocuments())}, {"chunks", o.number(r.GetChunks())},
		{"missing", o.number(r.GetMissingChunks())}, {"orphaned", o.number(r.GetLeftOverChunks())},
		{"written", o.number(r.GetWrittenChunks())}, {"removed", o.number(r.GetRemovedChunks())}})
	if n := r.GetMissingDocuments(); n > 0 {
		o.notef("%s documents are missing vectors, including %s", o.number(n), strings.Join(r.GetMissing(), ", "))
	}
}
