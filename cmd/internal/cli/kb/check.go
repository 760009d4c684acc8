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
embedding again, and removes the orphans. An operator can repair all knowledge bases at once with
"granary cluster repair-vectors".

For a day after a reindex, the counts include the previous index, to which you can roll back.`,
		Example: `  granary kb check handbook
  granary kb check handbook --repair
  granary kb check handbook --fail-if-missing || echo "vectors are missing"`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	repair := cmd.Flags().Bool("repair", false, "write missing vectors and remove orphaned ones")
	strict := cmd.Flags().Bool("fail-if-missing", false, "exit with 1 if vectors are missing or need a repair")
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

		err := out.Show(sum, nil, func() { printChecked(out, sum, args[0]) })
		if err == nil && *strict && needsRepair(sum) {
			return &cmdutil.Failure{Message: "the knowledge base needs a repair"}
		}
		return err
	})
	return cmd
}

func needsRepair(r *granaryv1.CheckKnowledgeBaseResponse) bool {
	return r.GetLost() || r.GetMissingDocuments() > 0
}

func printChecked(o *output.Printer, r *granaryv1.CheckKnowledgeBaseResponse, name string) {
	if r.GetVectors() == "embedded" && r.GetDocuments() == 0 && !r.GetLost() {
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
	if r.GetLost() {
		o.Notef("Qdrant has lost a collection: erasures get no receipts, and searches of it fall back to keywords")
	}
	if needsRepair(r) {
		o.Notef(
			"to repair it, run: granary kb check %s --repair (for all tenants: granary cluster repair-vectors)",
			name,
		)
	}
}
