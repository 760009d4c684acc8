package doc

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newReprocessCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reprocess KB DOC",
		Short: "Reprocess a document from its source file",
		Long: `Processes the document again with the current settings, as a new version. The existing version stays
searchable until the new one is ready.

--outdated selects the documents whose file type this release reads better than the one that processed them.
It shows the cost and asks. The server then works in the background. A document that fails, or would lose the
text of its scans, keeps its old text.`,
		Example: `  granary doc reprocess handbook leave.md-1f3870be
  granary doc reprocess handbook leave.md-1f3870be --target-words 80
  granary doc reprocess handbook --with-warnings
  granary doc reprocess handbook --outdated --wait`,
	}
	set := cmdutil.AddSettings(cmd, "chunking.")
	withWarnings := cmd.Flags().Bool("with-warnings", false, "reprocess all documents with warnings, instead of DOC")
	outdated := addOutdatedFlags(a, cmd)

	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := outdated.check(); err != nil {
			return err
		}

		switch {
		case outdated.isSet && (len(args) > 1 || len(set.Paths) > 0 || *withWarnings):
			return cmdutil.Usagef("--outdated cannot be combined with DOC, --with-warnings or chunking settings")
		case outdated.isSet:
		case !*withWarnings:
			return cmdutil.ExactArgs("KB", "DOC")(cmd, args)
		case len(args) > 1 || len(set.Paths) > 0:
			return cmdutil.Usagef("--with-warnings cannot be combined with DOC or with chunking settings")
		}
		return cmdutil.ExactArgs("KB")(cmd, args)
	}

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if outdated.isSet {
			return outdated.run(ctx, s, out, args[0])
		}
		if *withWarnings {
			return reprocessWithWarnings(ctx, s, out, resource.KBName(args[0]))
		}

		res, err := cmdutil.WithDocument(
			ctx,
			s,
			args[0],
			args[1],
			func(name string) (*granaryv1.ReprocessDocumentResponse, error) {
				return cmdutil.Call(ctx, s, s.Docs.ReprocessDocument, &granaryv1.ReprocessDocumentRequest{
					Name:      name,
					Chunking:  set.Config.GetChunking(),
					RequestId: cmdutil.RequestID(),
				})
			},
		)
		return showDocument(out, res, res.GetDocument(), err)
	})
	return cmd
}

// reprocessWithWarnings names the documents instead of sending a filter, which an earlier server would take for all.
func reprocessWithWarnings(ctx context.Context, s *cmdutil.Session, out *output.Printer, kb string) error {
	const maxNames = 1000 // in one call

	listed, err := cmdutil.ListAll(ctx, s, s.Docs.ListDocuments, &granaryv1.ListDocumentsRequest{
		Parent:       kb,
		PageSize:     cmdutil.PageSize,
		WithWarnings: true,
	})
	if err != nil {
		return err
	}

	var names []string
	for _, d := range listed.GetDocuments() {
		if len(d.GetWarnings()) > 0 {
			names = append(names, d.GetName())
		}
	}

	total := &granaryv1.BatchChangeDocumentsResponse{}
	for batch := range slices.Chunk(names, maxNames) {
		req := &granaryv1.BatchChangeDocumentsRequest{
			Parent: kb,
			Names:  batch,
			Action: granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS,
		}
		if err := changeAll(ctx, s, req, total); err != nil {
			return err
		}
	}

	return out.Show(total, nil, func() {
		out.Printf("reprocessing %s, %d skipped\n",
			output.Plural(int(total.GetChangedCount()), "document"), total.GetSkippedCount())
	})
}

// changeAll sends all pages of a batch change, and adds their counts to total.
func changeAll(
	ctx context.Context,
	s *cmdutil.Session,
	req *granaryv1.BatchChangeDocumentsRequest,
	total *granaryv1.BatchChangeDocumentsResponse,
) error {
	for more := true; more; more = req.GetPageToken() != "" {
		req.RequestId = cmdutil.RequestID()
		res, err := cmdutil.Call(ctx, s, s.Docs.BatchChangeDocuments, req)
		if err != nil {
			return err
		}

		total.ChangedCount += res.GetChangedCount()
		total.SkippedCount += res.GetSkippedCount()
		req.PageToken = res.GetNextPageToken()
	}
	return nil
}
