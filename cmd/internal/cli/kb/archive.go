package kb

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newExportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Export a knowledge base to standard output",
		Long: `Writes a tar archive with the documents and their source files. The archive is a consistent
snapshot: it does not include writes made during the export. If the command fails, discard the
partial output and run it again.`,
		Example: "  granary kb export handbook > handbook.tar.zst",
		Args:    cmdutil.ExactArgs("NAME"),
	}
	compression := cmdutil.CompressionFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, _ *output.Printer, args []string) error {
		c, err := cmdutil.ParseEnumFlag[granaryv1.Compression]("--compression", *compression)
		if err != nil {
			return err
		}
		stream, err := s.Archive.ExportKnowledgeBase(ctx, &granaryv1.ExportKnowledgeBaseRequest{
			Name:        resource.KBName(args[0]),
			Compression: c,
		})
		if err != nil {
			return err
		}
		return cmdutil.Download(a.Env.Stdout, stream)
	})
	return cmd
}

func newImportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import NAME",
		Short: "Import a knowledge base from standard input",
		Long: `Creates a knowledge base from an archive written by "granary kb export" on any server. Documents are
processed again and count toward your tenant's quotas. A failed import leaves nothing behind. To
resume an interrupted import, repeat it with the same --request-id.`,
		Example: "  granary kb import handbook-copy < handbook.tar.zst",
		Args:    cmdutil.ExactArgs("NAME"),
	}
	check := cmd.Flags().Bool("validate-only", false, "validate the archive without importing it")
	request := cmd.Flags().String("request-id", "", "idempotency key; reuse it to resume an import (default: random)")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		id := cmp.Or(*request, cmdutil.RequestID())
		res, err := sendArchive(ctx, s, a.Env.Stdin, &granaryv1.ImportSpec{
			KnowledgeBaseId: strings.TrimPrefix(args[0], resource.KBPrefix),
			ValidateOnly:    *check,
			RequestId:       id,
		})
		return out.Show(res, err, func() { printImportedKB(out, res, *check) })
	})
	return cmd
}

func printImportedKB(o *output.Printer, res *granaryv1.ImportKnowledgeBaseResponse, checked bool) {
	verb := "imported"
	if checked {
		verb = "the archive is valid:"
	}
	o.Printf("%s %d documents, %s of sources", verb, res.GetDocuments(), output.SizeWithUnit(o, res.GetSourceBytes()))
	if n := res.GetExpiredDocuments(); n > 0 {
		o.Printf("; skipped %d expired documents", n)
	}
	o.Printf("\n")
}

func sendArchive(
	ctx context.Context,
	s *cmdutil.Session,
	from io.Reader,
	spec *granaryv1.ImportSpec,
) (*granaryv1.ImportKnowledgeBaseResponse, error) {
	return cmdutil.Upload(
		ctx,
		s.Archive.ImportKnowledgeBase,
		&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: spec}},
		from,
		cmdutil.ArchivePartSize,
		func(data []byte) *granaryv1.ImportKnowledgeBaseRequest {
			return &granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: data}}
		},
	)
}
