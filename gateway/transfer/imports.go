package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/service/content"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// ImportKnowledgeBase implements the service. It fails early on what the archive's header and the sizes of its sources
// reveal. Until the whole archive is validated, its data is only in unclaimed blobs. The knowledge base is then
// created, marked as importing, and filled through normal ingestion. It erases itself if this node does not finish.
func (s archives) ImportKnowledgeBase(
	ctx context.Context,
	stream granaryv1connect.ArchiveServiceImportKnowledgeBaseServerStream,
) (*v1.ImportKnowledgeBaseResponse, error) {
	spec, body, err := receiveImport(ctx, stream.Receive)
	if err != nil {
		return nil, err
	}
	im := &importer{
		Backend:   s.Backend,
		ctx:       ctx,
		spec:      spec,
		blobs:     make(map[string]storeapi.BlobInfo),
		used:      make(map[string]bool),
		nextCheck: service.QuotaCheckBytes,
		key:       cmp.Or(spec.GetRequestId(), uuid.NewString()),
	}
	defer im.clean()
	if im.tenant, err = im.limits(); err != nil {
		return nil, err
	}
	summary, err := im.read(body)
	if err != nil {
		return nil, im.explain(err)
	}
	rpc.ConnectionOf(ctx).Streaming() // the request is read, and the response may take long
	created, err := im.fill(summary.Hash)
	if err != nil {
		return nil, err
	}
	return &v1.ImportKnowledgeBaseResponse{
		KnowledgeBase:    created,
		Documents:        im.documents,
		ExpiredDocuments: im.expired,
		SourceBytes:      summary.SourceBytes,
	}, nil
}

// importer is one import. It is the sink of its archive.
type importer struct {
	*service.Backend
	holders holders
	ctx     context.Context
	spec    *v1.ImportSpec
	tenant  *v1.TenantLimits

	key       string // identifies the request
	create    *v1.CreateKnowledgeBaseRequest
	blobs     map[string]storeapi.BlobInfo // sources by hash
	used      map[string]bool              // those given to a document
	copies    []string                     // copies for further documents with the same source
	known     bool                         // a retried request, whose data may already exist
	whole     bool                         // all blobs are claimed
	bytes     int64                        // of sources so far
	nextCheck int64                        // size at which the quota is checked next
	plan      storeapi.BlobWriter          // lines of documents to add
	planID    string                       // its blob
	last      map[string]bool              // see [importer.addLast]
	small     smallSources                 // read, but not stored yet
	groups    grouper
	documents int64
	expired   int64
	checked   bool // validate only; nothing is stored

	folderRules  []*v1.FolderRule
	directory    directory
	hasDirectory bool // the archive brings the groups of its tenant

	// Of a tenant's archive: its files, and the bytes of them by hash.
	files     map[string]bool
	fileBlobs map[string]storeapi.BlobInfo

	// Maps the workspace of a knowledge base in a tenant's archive to its target.
	workspaceFor func(workspace string) string
}

// limits are the tenant's, so that an oversized archive is rejected early.
func (im *importer) limits() (*v1.TenantLimits, error) {
	reply, err := im.AskTenant(
		im.ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: &v1.GetTenantRequest{}}},
		"",
	)
	return reply.GetTenant().GetLimits(), err
}

// read reads the archive to its end.
func (im *importer) read(r *rpc.Receiver) (archive.Summary, error) {
	body, done, err := decompress(r)
	if err != nil {
		return archive.Summary{}, err
	}
	defer done()
	if err := im.begin(); err != nil {
		return archive.Summary{}, err
	}
	defer im.abort()
	summary, err := archive.Read(body, partLimits(im.tenant, im.SizeLimit(im.tenant)), im)
	if err != nil {
		return summary, err
	}
	return summary, im.planned()
}

// partLimits bound an archive of a knowledge base.
func partLimits(t *v1.TenantLimits, source int64) archive.Limits {
	return archive.Limits{
		Documents:   t.GetDocumentsPerKnowledgeBase(),
		SourceSize:  source,
		SourceBytes: t.GetStorageBytes(),
	}
}

// begin opens the plan, which lists the documents to add.
func (im *importer) begin() (err error) {
	if im.checked = im.spec.GetValidateOnly(); !im.checked {
		im.plan, err = im.Blobs.CreateBlob(im.ctx, caller.FromContext(im.ctx).Principal.Tenant)
	}
	return err
}

// planned closes the plan once the archive is read.
func (im *importer) planned() error {
	if im.checked {
		return nil
	}
	if err := im.storeSmallSources(); err != nil {
		return err
	}

	info, err := im.plan.Commit(im.ctx)
	im.planID = info.ID
	return err
}

// abort discards an unfinished plan.
func (im *importer) abort() {
	if im.plan != nil {
		im.plan.Abort()
	}
}

// explain converts an archive error for the client.
func (im *importer) explain(err error) error {
	if errors.Is(err, archive.ErrInvalid) {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive cannot be imported: %v.", err)
	}
	return err
}

// Header implements archive.Sink.
func (im *importer) Header(h archive.Header) error {
	k := h.KnowledgeBase
	im.create = &v1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: im.spec.GetKnowledgeBaseId(),
		DisplayName:     k.DisplayName,
		Description:     k.Description,
		ValidateOnly:    im.checked,
		Workspace:       im.spec.GetWorkspace(),
	}
	if im.workspaceFor != nil {
		im.create.Workspace = im.workspaceFor(k.Workspace)
	}
	im.create.Labels = k.Labels
	err := cmp.Or(decodeSetting(k.Config, &im.create.Config,
		"invalid settings"), decodeSetting(k.Retention, &im.create.Retention, "an invalid retention policy"),
		decodeSetting(k.ExpireAfterIdle, &im.create.ExpireAfterIdle, "an invalid idle expiry"),
		decodeSetting(k.KeepVersions, &im.create.KeepVersions, "an invalid retention period for previous versions"))
	if err != nil {
		return err
	}
	if err := im.Validate(im.create); err != nil {
		return err
	}
	if im.holders, err = readHolders(im.ctx, im.Backend, h.Created); err != nil {
		return err
	}
	if err := im.readFolderRules(k.FolderRules); err != nil {
		return err
	}
	return im.probe()
}

// decodeSetting sets a field from its protobuf JSON, if the archive has that.
func decodeSetting[M proto.Message](raw json.RawMessage, field *M, problem string) error {
	if raw == nil {
		return nil
	}
	*field = (*field).ProtoReflect().New().Interface().(M)
	if protojson.Unmarshal(raw, *field) != nil {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive contains %s.", problem)
	}
	return nil
}

// probe checks that the knowledge base could be created, before its sources arrive. The final check follows them. A
// retried request continues.
func (im *importer) probe() error {
	create := proto.CloneOf(im.create)
	create.ValidateOnly = true
	_, err := im.ask(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_BeginImport{
				BeginImport: &nodev1.BeginImport{Create: create, FolderRules: im.folderRules},
			},
		},
		im.beginKey(),
	)
	if im.known = apierror.Is(err, apierror.ReasonIdempotencyMisuse); im.known {
		return nil
	}
	return service.KeepRejection(err)
}

// checkQuota checks the storage quota each time the received sources have doubled.
func (im *importer) checkQuota(size int64) error {
	im.bytes += size
	if im.known || im.bytes < im.nextCheck {
		return nil
	}
	im.nextCheck = 2 * im.bytes
	return im.CheckTenantQuota(im.ctx, im.bytes)
}

// Source implements archive.Sink.
func (im *importer) Source(sha string, size int64, r io.Reader) error {
	if im.checked {
		_, err := io.Copy(io.Discard, r)
		return err
	}
	if info, there := im.fileBlobs[sha]; there {
		im.blobs[sha], im.used[sha] = info, true // a document that needs its own blob gets a copy
		_, err := io.Copy(io.Discard, r)
		return err
	}
	if err := im.checkQuota(size); err != nil {
		return err
	}
	if size <= storeapi.MaxSmallBlob {
		return im.addSmallSource(sha, r)
	}

	info, err := im.StoreBlob(im.ctx, r)
	if err == nil {
		im.blobs[sha] = info
	}
	return err
}

var documentID = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?$`)

// planLine is a document to add.
type planLine struct {
	ID     string `json:"id,omitempty"`
	Group  int    `json:"group,omitempty"` // see grouper
	Spec   []byte `json:"spec,omitempty"`  // in the binary encoding
	SHA256 string `json:"sha256,omitempty"`
	URL    string `json:"url,omitempty"`
	File   string `json:"file,omitempty"`
	// Derived is the hash of its derived text.
	Derived string `json:"derived,omitempty"`
	// Feedback has a line of its own.
	Feedback json.RawMessage `json:"feedback,omitempty"`
	// So do the declarations of tables, and the test questions.
	Tables        json.RawMessage `json:"tables,omitempty"`
	TestQuestions json.RawMessage `json:"test_questions,omitempty"`
}

// Document implements archive.Sink. It validates the document like a request, and adds it to the plan.
func (im *importer) Document(d archive.Document) error {
	group := im.groups.place(&d)
	if !d.ExpireTime.IsZero() && !d.ExpireTime.After(time.Now()) {
		im.expired++
		return nil
	}
	spec, err := specOf(d)
	if err != nil {
		return err
	}
	spec.KnowledgeBase = rpc.KnowledgeBasesPrefix + im.spec.GetKnowledgeBaseId()
	if !documentID.MatchString(d.ID) {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "%q is not a valid document id.", d.ID)
	}
	if d.URL != "" {
		if err := content.CheckURL(d.URL); err != nil {
			return err
		}
	}
	if err := im.Validate(spec); err != nil {
		return err
	}
	if err := im.checkDeniedGroups(d.TokenGroups, spec.GetAccess()); err != nil {
		return err
	}
	if d.Verification != nil && !im.Allows(kb.FeatureVerifiedAnswers) {
		return kb.UpgradeUnfinished()
	}

	im.holders.importRule(spec.GetAccess())
	im.documents++
	if im.checked {
		return nil
	}
	encoded, err := proto.Marshal(spec)
	if err != nil {
		return err
	}
	if id := kb.ArchiveOf(d.Origin); id != "" {
		im.addLast(id)
	}
	if d.Verification != nil {
		im.addLast(d.ID)
	}

	plan := planLine{ID: d.ID, Group: group, Spec: encoded, SHA256: d.SHA256, URL: d.URL, Derived: d.Derived}
	if im.files[d.File] && d.File == d.ID {
		plan.File = d.File
	}
	line, err := json.Marshal(plan)
	if err != nil {
		return err
	}
	_, err = im.plan.Write(append(line, '\n'))
	return err
}

// addLast postpones a document until the others are added. A verified answer needs its sources, and a ZIP or tar
// document could otherwise add its members first, without their own settings.
func (im *importer) addLast(id string) {
	if im.last == nil {
		im.last = make(map[string]bool)
	}
	im.last[id] = true
}
