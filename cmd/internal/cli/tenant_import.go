package cli

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) tenantImport() *cobra.Command {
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
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
		id := cmp.Or(*request, requestID())
		res, err := sendTenant(ctx, s, a.env.Stdin, &granaryv1.ImportTenantSpec{ValidateOnly: *check, RequestId: id})
		return out.show(res, err, func() { out.importedTenant(res, *check) })
	})
	return cmd
}

func sendTenant(ctx context.Context, s *session, from io.Reader, spec *granaryv1.ImportTenantSpec) (*granaryv1.ImportTenantResponse, error) {
	stream, err := s.archive.ImportTenant(ctx)
	if err != nil {
		return nil, err
	}
	err = sendParts(stream.Send, &granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Spec{Spec: spec}}, from, importPiece,
		func(data []byte) *granaryv1.ImportTenantRequest {
			return &granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Data{Data: data}}
		})
	if err != nil {
		return nil, err
	}
	return stream.CloseAndReceive()
}

func (o *output) importedTenant(res *granaryv1.ImportTenantResponse, checked bool) {
	verb := "imported"
	if checked {
		verb = "the archive is valid:"
	}
	for _, k := range res.GetKnowledgeBases() {
		o.printf("%s: %s %d documents, %s of sources\n", shortKB(k.GetName()), verb, k.GetDocuments(), o2bytes(o, k.GetSourceBytes()))
		if n := k.GetExpiredDocuments(); n > 0 {
			o.printf("%s: skipped %d expired documents\n", shortKB(k.GetName()), n)
		}
	}
	o.printf("%s %d knowledge bases, %d workspaces, %d role bindings\n", verb, len(res.GetKnowledgeBases()), res.GetWorkspaces(),
		res.GetRoleBindings())
	if n := res.GetApiKeys(); n > 0 {
		o.notef("%d API keys were not imported; recreate them with: granary key create", n)
	}
}
