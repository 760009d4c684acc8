package transfer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Limits of a tenant's archive, which match those of a tenant.
const (
	importedKnowledgeBases = 100_000
	importedWorkspaces     = 1001 // the default one, too
	importedBindings       = 10_000
	importedKeys           = 1000
	importBatchSize        = 250 // workspaces or bindings per commit of the tenant
)

// ImportTenant implements the service. Each knowledge base is read completely before it is created, so a node holds one
// at a time. Roles are granted once the whole archive is validated.
func (s archives) ImportTenant(
	ctx context.Context,
	stream granaryv1connect.ArchiveServiceImportTenantServerStream,
) (*v1.ImportTenantResponse, error) {
	spec, body, err := receiveImport(ctx, stream.Receive)
	if err != nil {
		return nil, err
	}
	im := &tenantImporter{
		Backend:    s.Backend,
		ctx:        ctx,
		spec:       spec,
		key:        cmp.Or(spec.GetRequestId(), uuid.NewString()),
		workspaces: make(map[string]bool),
		files:      make(map[string]bool),
		out:        &v1.ImportTenantResponse{},
	}
	if im.limits, err = (&importer{Backend: s.Backend, ctx: ctx}).limits(); err != nil {
		return nil, err
	}
	err = im.read(body)
	if err != nil {
		return nil, (&importer{}).explain(err)
	}
	return im.out, nil
}

// tenantImporter is one import. It is the sink of its archive.
type tenantImporter struct {
	*service.Backend
	ctx     context.Context
	spec    *v1.ImportTenantSpec
	key     string
	limits  *v1.TenantLimits
	holders holders

	settings   *nodev1.ImportSettings // config and workspaces, until they are set
	workspaces map[string]bool        // that the archive has
	bindings   []*v1.RoleBinding
	part       *importer // in progress

	filing    *fileImporter // in progress
	files     map[string]bool
	fileBlobs map[string]storeapi.BlobInfo

	out *v1.ImportTenantResponse
}

func (im *tenantImporter) read(r *rpc.Receiver) error {
	body, done, err := decompress(r)
	if err != nil {
		return err
	}
	defer done()
	defer func() { im.leave() }()
	_, err = archive.ReadTenant(body, archive.TenantLimits{
		KnowledgeBases: importedKnowledgeBases,
		Workspaces:     importedWorkspaces,
		Bindings:       importedBindings,
		Keys:           importedKeys,
		Part:           partLimits(im.limits, im.SizeLimit(im.limits)),
	}, im)
	if err != nil {
		return err
	}
	rpc.ConnectionOf(im.ctx).Streaming() // the request is read, and the response may take long
	if err := im.set(); err != nil {     // of an archive without a knowledge base
		return err
	}
	for n := 0; len(im.bindings) > 0; n++ {
		some := im.bindings[:min(len(im.bindings), importBatchSize)]
		im.bindings = im.bindings[len(some):]
		if err := im.ask(&nodev1.ImportSettings{Bindings: some}, "roles", n); err != nil {
			return err
		}
	}
	return nil
}

// Tenant implements archive.TenantSink. Only the tenant's default configuration is imported; its other settings belong
// to the operator.
func (im *tenantImporter) Tenant(h archive.TenantHeader) error {
	t := &v1.Tenant{}
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(h.Tenant, t) != nil {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive contains an invalid tenant record.")
	}

	var err error
	if im.holders, err = readHolders(im.ctx, im.Backend, h.Created); err != nil {
		return err
	}

	im.settings = &nodev1.ImportSettings{}
	if t.GetConfigVersion() == 0 {
		return nil
	}
	im.settings.DefaultConfig = t.GetDefaultConfig()
	if im.settings.DefaultConfig == nil {
		im.settings.DefaultConfig = &v1.Config{}
	}
	im.out.DefaultConfig = true
	return im.Validate(&v1.UpdateTenantConfigRequest{DefaultConfig: im.settings.GetDefaultConfig()})
}

// Workspace implements archive.TenantSink.
func (im *tenantImporter) Workspace(w archive.Workspace) error {
	im.workspaces[w.ID] = true
	im.out.Workspaces++
	out := &v1.Workspace{Name: rpc.WorkspacesPrefix + w.ID, DisplayName: w.DisplayName}
	im.settings.Workspaces = append(im.settings.Workspaces, out)
	return im.Validate(out)
}

// Binding implements archive.TenantSink.
func (im *tenantImporter) Binding(b archive.Binding) error {
	if !caller.ValidSubject(b.Subject) || caller.IsReserved(b.Subject) {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The subject %q is invalid or reserved.", b.Subject)
	}
	if p := principal.UserPrefix + b.Subject; im.holders.importMember(p) != p {
		return nil // the address has changed hands since, and its roles have moved or ended with the member
	}

	im.out.RoleBindings++
	out := &v1.RoleBinding{
		Subject: b.Subject,
		Grant: &v1.AccessGrant{
			Role:          b.Role,
			Workspace:     b.Workspace,
			KnowledgeBase: b.KnowledgeBase,
			AllDocuments:  b.AllDocuments,
		},
	}
	im.bindings = append(im.bindings, out)
	return im.Validate(out)
}

// Key implements archive.TenantSink. Keys cannot be restored.
func (im *tenantImporter) Key(archive.Key) error {
	im.out.ApiKeys++
	return nil
}

// Files implements archive.TenantSink.
func (im *tenantImporter) Files() (archive.Sink, error) {
	rpc.ConnectionOf(im.ctx).Streaming()
	if err := im.set(); err != nil {
		return nil, err
	}
	im.filing = &fileImporter{
		im:    im,
		blobs: make(map[string]storeapi.BlobInfo),
		used:  make(map[string]bool),
		next:  service.QuotaCheckBytes,
	}
	return im.filing, nil
}

// KnowledgeBase implements archive.TenantSink.
func (im *tenantImporter) KnowledgeBase(id string) (archive.Sink, error) {
	rpc.ConnectionOf(im.ctx).Streaming()
	if err := im.set(); err != nil {
		return nil, err
	}
	im.part = &importer{
		Backend:      im.Backend,
		ctx:          im.ctx,
		tenant:       im.limits,
		blobs:        make(map[string]storeapi.BlobInfo),
		used:         make(map[string]bool),
		nextCheck:    service.QuotaCheckBytes,
		hasDirectory: true,
		files:        im.files,
		fileBlobs:    im.fileBlobs,
		key:          im.key + "/" + id,
		spec:         &v1.ImportSpec{KnowledgeBaseId: id, ValidateOnly: im.spec.GetValidateOnly()},
		workspaceFor: func(workspace string) string {
			if !im.workspaces[workspace] ||
				im.spec.GetValidateOnly() { // a workspace that does not exist yet cannot be checked
				return ""
			}
			return workspace
		},
	}
	return im.part, im.part.begin()
}

// Part implements archive.TenantSink: creates and fills the knowledge base that was read.
// The client waits meanwhile.
func (im *tenantImporter) Part(id string, s archive.Summary) error {
	rpc.ConnectionOf(im.ctx).Streaming()
	if id == "" {
		err := im.filing.keep()
		if err == nil {
			im.fileBlobs = im.filing.kept()
			im.leave()
		}
		return err
	}
	part := im.part
	if err := part.planned(); err != nil {
		return err
	}
	if _, err := part.fill(s.Hash); err != nil {
		return err
	}
	im.leave()
	im.out.KnowledgeBases = append(im.out.KnowledgeBases, &v1.ImportedKnowledgeBase{
		Name:             rpc.KnowledgeBasesPrefix + id,
		Documents:        part.documents,
		ExpiredDocuments: part.expired,
		SourceBytes:      s.SourceBytes,
	})
	return nil
}

// leave deletes what a part has stored and no document has claimed.
func (im *tenantImporter) leave() {
	if im.filing != nil {
		im.filing.clean()
		im.filing = nil
	}
	if im.part != nil {
		im.part.abort()
		im.part.clean()
		im.part = nil
	}
}

// set gives the tenant its configuration and its workspaces, once.
func (im *tenantImporter) set() error {
	s := im.settings
	if s == nil {
		return nil
	}
	im.settings = nil
	for n, some := range slices.Collect(slices.Chunk(s.GetWorkspaces(), importBatchSize)) {
		if err := im.ask(&nodev1.ImportSettings{Workspaces: some}, "workspaces", n); err != nil {
			return err
		}
	}
	if s.GetDefaultConfig() == nil {
		return nil
	}
	return im.ask(&nodev1.ImportSettings{DefaultConfig: s.GetDefaultConfig()}, "config", 0)
}

// ask sends settings to the tenant, under their own idempotency key.
func (im *tenantImporter) ask(m *nodev1.ImportSettings, what string, n int) error {
	// Roles cannot be validated in workspaces that were not created.
	if m.ValidateOnly = im.spec.GetValidateOnly(); m.GetValidateOnly() && len(m.GetBindings()) > 0 {
		m.Bindings = slices.DeleteFunc(slices.Clone(m.GetBindings()), func(b *v1.RoleBinding) bool {
			return b.GetGrant().GetWorkspace() != ""
		})
	}
	ctx, cancel := context.WithTimeout(im.ctx, rpc.DefaultUnaryTime)
	defer cancel()
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return err
	}
	h.Method = granaryv1connect.ArchiveServiceImportTenantProcedure[1:]
	h.IdempotencyKey = fmt.Sprintf("%s/%d/%s", what, n, im.key)
	_, err = im.AskTenantWith(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ImportSettings{ImportSettings: m}},
		h,
	)
	return err
}
