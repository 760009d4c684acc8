package tenant

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newImportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Import a tenant archive from standard input",
		Long: `Imports an archive written by "granary tenant export" on any server: default settings, workspaces,
knowledge bases with their ids, and finally role bindings. The tier, quotas and API keys are not
imported.

If a knowledge base already exists, the import fails: knowledge bases imported before it remain, and
no roles are granted. To resume an interrupted import, repeat it with the same --request-id.`,
		Example: "  granary tenant import < tenant.tar.zst\n  granary tenant import --validate-only < tenant.tar.zst",
		Args:    cobra.NoArgs,
	}
	check := cmd.Flags().Bool("validate-only", false, "validate the archive without importing it")
	request := cmd.Flags().String("request-id", "", "idempotency key; reuse it to resume an import (default: random)")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		id := cmp.Or(*request, cmdutil.RequestID())
		res, err := sendTenant(ctx, s, a.Env.Stdin, &granaryv1.ImportTenantSpec{ValidateOnly: *check, RequestId: id})
		return out.Show(res, err, func() { printImportedTenant(out, res, *check) })
	})
	return cmd
}

func sendTenant(
	ctx context.Context,
	s *cmdutil.Session,
	from io.Reader,
	spec *granaryv1.ImportTenantSpec,
) (*granaryv1.ImportTenantResponse, error) {
	return cmdutil.Upload(
		ctx,
		s.Archive.ImportTenant,
		&granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Spec{Spec: spec}},
		from,
		cmdutil.ArchivePartSize,
		func(data []byte) *granaryv1.ImportTenantRequest {
			return &granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Data{Data: data}}
		},
	)
}

func printImportedTenant(o *output.Printer, res *granaryv1.ImportTenantResponse, checked bool) {
	verb := "imported"
	if checked {
		verb = "the archive is valid:"
	}
	for _, k := range res.GetKnowledgeBases() {
		o.Printf("%s: %s %d documents, %s of sources\n",
			resource.KBID(k.GetName()), verb, k.GetDocuments(), output.SizeWithUnit(o, k.GetSourceBytes()))
		if n := k.GetExpiredDocuments(); n > 0 {
			o.Printf("%s: skipped %d expired documents\n", resource.KBID(k.GetName()), n)
		}
	}
	o.Printf(
		"%s %d knowledge bases, %d workspaces, %d role bindings\n",
		verb,
		len(res.GetKnowledgeBases()),
		res.GetWorkspaces(),
		res.GetRoleBindings(),
	)
	if n := res.GetApiKeys(); n > 0 {
		o.Notef("%d API keys were not imported; recreate them with: granary key create", n)
	}
}

func newExportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export all data of your tenant to standard output",
		Long: `Writes an archive with the tenant's settings, workspaces, role bindings and knowledge bases. The
archive contains no secrets: API keys are listed, but an import does not recreate them.`,
		Example: "  granary tenant export > tenant.tar.zst",
		Args:    cobra.NoArgs,
	}
	compression := cmdutil.CompressionFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, _ *output.Printer, _ []string) error {
		c, err := cmdutil.ParseEnumFlag[granaryv1.Compression]("--compression", *compression)
		if err != nil {
			return err
		}
		stream, err := s.Archive.ExportTenant(ctx, &granaryv1.ExportTenantRequest{Compression: c})
		if err != nil {
			return err
		}
		return cmdutil.Download(a.Env.Stdout, stream)
	})
	return cmd
}
