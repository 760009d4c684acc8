package cli

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// importPiece is the size of one message of an import, in bytes.
const importPiece = 512 << 10

// compressionFlag gives cmd the flag of exports.
func compressionFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("compression", "zstd", "compression of the archive: zstd or none")
}

func (a *app) kbExport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Export a knowledge base to standard output",
		Long: `Writes a tar archive with the documents and their source files. The archive is a consistent
snapshot: it does not include writes made during the export. If the command fails, discard the
partial output and run it again.`,
		Example: "  granary kb export handbook > handbook.tar.zst",
		Args:    exactArgs("NAME"),
	}
	compression := compressionFlag(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, _ *output, args []string) error {
		c, err := parseEnumFlag[granaryv1.Compression]("--compression", *compression)
		if err != nil {
			return err
		}
		stream, err := s.archive.ExportKnowledgeBase(ctx, &granaryv1.ExportKnowledgeBaseRequest{Name: kbName(args[0]), Compression: c})
		if err != nil {
			return err
		}
		return download(a.env.Stdout, stream)
	})
	return cmd
}

func (a *app) tenantExport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export all data of your tenant to standard output",
		Long: `Writes an archive with the tenant's settings, workspaces, role bindings and knowledge bases. The
archive contains no secrets: API keys are listed, but an import does not recreate them.`,
		Example: "  granary tenant export > tenant.tar.zst",
		Args:    cobra.NoArgs,
	}
	compression := compressionFlag(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, _ *output, _ []string) error {
		c, err := parseEnumFlag[granaryv1.Compression]("--compression", *compression)
		if err != nil {
			return err
		}
		stream, err := s.archive.ExportTenant(ctx, &granaryv1.ExportTenantRequest{Compression: c})
		if err != nil {
			return err
		}
		return download(a.env.Stdout, stream)
	})
	return cmd
}

func (a *app) kbImport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import NAME",
		Short: "Import a knowledge base from standard input",
		Long: `Creates a knowledge base from an archive written by "granary kb export" on any server. Documents are
processed again and count toward your tenant's quotas. A failed import leaves nothing behind. To
resume an interrupted import, repeat it with the same --request-id.`,
		Example: "  granary kb import handbook-copy < handbook.tar.zst",
		Args:    exactArgs("NAME"),
	}
	check := cmd.Flags().Bool("validate-only", false, "validate the archive without importing it")
	request := cmd.Flags().String("request-id", "", "idempotency key; reuse it to resume an import (default: random)")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		id := cmp.Or(*request, requestID())
		res, err := sendArchive(ctx, s, a.env.Stdin, &granaryv1.ImportSpec{KnowledgeBaseId: strings.TrimPrefix(args[0], kbPrefix),
			ValidateOnly: *check, RequestId: id})
		return out.show(res, err, func() { out.importedKB(res, *check) })
	})
	return cmd
}

func (o *output) importedKB(res *granaryv1.ImportKnowledgeBaseResponse, checked bool) {
	verb := "imported"
	if checked {
		verb = "the archive is valid:"
	}
	o.printf("%s %d documents, %s of sources", verb, res.GetDocuments(), o2bytes(o, res.GetSourceBytes()))
	if n := res.GetExpiredDocuments(); n > 0 {
		o.printf("; skipped %d expired documents", n)
	}
	o.printf("\n")
}

// o2bytes prints a size with its unit.
func o2bytes(out *output, n int64) string {
	text := out.bytesText(n)
	if strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' }) < 0 {
		text += " bytes"
	}
	return text
}

func sendArchive(ctx context.Context, s *session, from io.Reader, spec *granaryv1.ImportSpec) (*granaryv1.ImportKnowledgeBaseResponse, error) {
	stream, err := s.archive.ImportKnowledgeBase(ctx)
	if err != nil {
		return nil, err
	}
	err = sendParts(stream.Send, &granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: spec}}, from, importPiece,
		func(data []byte) *granaryv1.ImportKnowledgeBaseRequest {
			return &granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: data}}
		})
	if err != nil {
		return nil, err
	}
	return stream.CloseAndReceive()
}
