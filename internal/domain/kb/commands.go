package kb

import (
	"cmp"
	"fmt"
	"regexp"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

var (
	kbIDPattern  = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	docIDPattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?$`)
)

// ValidID reports whether id may name a knowledge base.
func ValidID(id string) bool { return kbIDPattern.MatchString(id) }

// ValidSlug reports whether id may name a workspace or a site: like a knowledge base, but starting
// with a letter. Before [FormatThird], knowledge bases followed this rule too.
func ValidSlug(id string) bool { return ValidID(id) && id[0] >= 'a' }

// ValidDocumentID reports whether id may name a document.
func ValidDocumentID(id string) bool { return docIDPattern.MatchString(id) }

// Exists fails unless the knowledge base can be read and written.
func (k *identity) Exists() error {
	if k.phase != PhaseActive {
		return k.NoKnowledgeBase()
	}
	return nil
}

// NoKnowledgeBase returns the error for a knowledge base that does not exist or that the caller
// may not see. The two cases are indistinguishable.
func (k *identity) NoKnowledgeBase() *apierror.Error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound,
		"knowledge base %q does not exist", k.id).
		With("knowledge_base", k.id)
}

// Patch holds the user-settable fields of a knowledge base.
type Patch struct {
	DisplayName string
	Description string
	Config      settings.Config
	Retention   Retention
	Labels      map[string]string
	Idle        time.Duration // idle time after which it is deleted; 0 means never

	KeepVersions time.Duration // retention of replaced versions
	Replicas     int
}

// Create decides a new incarnation.
func (k *KB) Create(uid string, p Patch) ([]Event, error) {
	switch k.phase {
	case PhaseActive:
		return nil, apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonKnowledgeBaseExists,
			"knowledge base %q already exists", k.id).
			With("knowledge_base", k.id)
	case PhaseDeleting, PhaseDeleted:
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"knowledge base %q is being deleted; retry later", k.id).
			After(time.Second)
	}
	if !ValidID(k.id) {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid knowledge base id", k.id)
	}
	var retention Retention
	retention.set("retention", p.Retention)
	if err := cmp.Or(retention.Validate(), checkIdle(p.Idle), checkKeepVersions(p.KeepVersions)); err != nil {
		return nil, err
	}
	return []Event{&Created{
		UID:          uid,
		DisplayName:  p.DisplayName,
		Description:  p.Description,
		Config:       p.Config,
		Retention:    retention,
		Labels:       p.Labels,
		Idle:         p.Idle,
		KeepVersions: p.KeepVersions,
		Replicas:     p.Replicas,
	}}, nil
}

// Update decides a change of description, configuration or retention along mask paths.
func (k *KB) Update(etag string, p Patch, mask []string) ([]Event, error) {
	if err := cmp.Or(k.Exists(), CheckEtag(etag, k.Etag())); err != nil {
		return nil, err
	}
	if len(mask) == 0 {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
			"update_mask must name at least one field")
	}
	e := &Updated{
		DisplayName:   k.name,
		Description:   k.descr,
		Config:        k.config,
		ConfigVersion: k.configVersion + 1,
		Retention:     k.Documents.retention,
		Labels:        k.labels,
		Idle:          k.idle,
		KeepVersions:  k.Versions.retention.For,
		Replicas:      k.replicas,
	}
	for _, path := range mask {
		switch path {
		case "display_name":
			e.DisplayName = p.DisplayName
		case "description":
			e.Description = p.Description
		case "labels":
			e.Labels = p.Labels
		case "expire_after_idle":
			e.Idle = p.Idle
		case "keep_versions":
			e.KeepVersions = p.KeepVersions
		case "replica_count":
			e.Replicas = p.Replicas
		case "retention", "retention.max_age", "retention.from":
			e.Retention.set(path, p.Retention)
		default:
			if !e.Config.CopyField(path, &p.Config) {
				return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
					"update_mask: %q cannot be changed", path).
					With("path", path)
			}
		}
	}
	if err := cmp.Or(e.Retention.Validate(), checkIdle(e.Idle), checkKeepVersions(e.KeepVersions)); err != nil {
		return nil, err
	}
	if e.KeepVersions < k.Versions.retention.For {
		return []Event{e, &VersionsExpired{}}, nil
	}
	return []Event{e}, nil
}

// Move decides a move to another workspace. It returns no events if the knowledge base is already there.
func (k *KB) Move(etag, workspace string) ([]Event, error) {
	if err := cmp.Or(k.Exists(), CheckEtag(etag, k.Etag())); err != nil {
		return nil, err
	}
	workspace = WorkspaceOr(workspace)
	if !ValidSlug(workspace) {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid workspace id", workspace)
	}
	if workspace == k.Workspace() {
		return nil, nil
	}
	return []Event{&Placed{Workspace: workspace}}, nil
}

// CheckEtag fails unless got is empty or equal to want.
func CheckEtag(got, want string) error {
	if got != "" && got != want {
		return apierror.Errorf(apierror.CodeAborted, apierror.ReasonEtagMismatch,
			"the etag does not match because the resource was modified; read it again and retry")
	}
	return nil
}

// Delete decides the deletion of the whole knowledge base.
func (k *KB) Delete(etag string) ([]Event, error) {
	if err := cmp.Or(k.Exists(), CheckEtag(etag, k.Etag())); err != nil {
		return nil, err
	}
	return []Event{&DeleteRequested{}}, nil
}

// checkLimits enforces the document and storage limits. A new version of old (nil for a new
// document) does not count as another document, and the bytes that it replaces are credited.
func (k *KB) checkLimits(r AddRequest, old *Document) error {
	if n := k.Documents.Len() + r.decided.documents; old == nil && int64(n) >= r.Limits.DocumentsPerKB {
		return apierror.Errorf(
			apierror.CodeResourceExhausted,
			apierror.ReasonDocumentLimit,
			"knowledge base %q has reached its limit of %d documents; delete documents or ask an operator to raise the limit",
			k.id,
			n,
		).
			With("limit", fmt.Sprint(r.Limits.DocumentsPerKB))
	}
	return k.checkStorage(old, r.decided.bytes+r.Source.Stored(), r.Limits, r.Granted)
}

// CheckStorage checks that size bytes fit as the source of document id. It fails with
// STORAGE_LIMIT, or with a *AllotmentShortfall if the tenant might grant more. Call it before
// [Documents.Fetched], because the size of a URL's content was unknown when [KB.Add] checked the limits.
func (k *KB) CheckStorage(id string, size int64, limits settings.Limits, granted *int64) error {
	return k.checkStorage(k.Document(id), size, limits, granted)
}

// CheckRoom is [KB.CheckStorage] for an upload in progress, identified by the id and origin that
// it will be added with.
func (k *KB) CheckRoom(id, origin string, size int64, limits settings.Limits, granted *int64) error {
	old := k.Document(id)
	if origin != "" {
		old, _ = k.Documents.resolveByOrigin(&AddRequest{ID: id, Origin: origin})
	}
	return k.checkStorage(old, size, limits, granted)
}

// AllotmentShortfall says how many bytes the knowledge base needs beyond what it was granted.
type AllotmentShortfall struct{ More int64 }

// Error implements error.
func (e *AllotmentShortfall) Error() string {
	return fmt.Sprintf("kb: %d more bytes of storage quota are needed", e.More)
}

// checkStorage checks the storage quota. A document counts with the sources of its newest and its
// retained versions until it is erased.
func (k *KB) checkStorage(old *Document, size int64, limits settings.Limits, granted *int64) error {
	held, grows := k.StoredBytes(), size
	if old != nil && !k.Versions.keepsSource(old) {
		held, grows = held-old.Source.Stored(), size-old.Source.Stored()
	}
	if size > limits.StorageBytes-held {
		return StorageLimitError(limits.StorageBytes, k.StoredBytes(), grows)
	}
	if granted != nil && grows > 0 && held+size > *granted {
		return &AllotmentShortfall{More: held + size - *granted}
	}
	return nil
}

// StorageLimitError returns the error for an exceeded storage quota.
func StorageLimitError(limit, used, requested int64) *apierror.Error {
	return apierror.Errorf(
		apierror.CodeResourceExhausted,
		apierror.ReasonStorageLimit,
		"storage quota exceeded: the tenant uses %d bytes, and %d more would exceed its limit of %d; delete documents or ask an operator to raise the limit",
		used,
		requested,
		limit,
	).
		With("limit", fmt.Sprint(limit)).With("used", fmt.Sprint(used)).With("requested", fmt.Sprint(requested))
}

func duplicateError(d *Document, why string) error {
	return apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonDocumentDuplicate, "%s: %q (%s)",
		why, d.ID, d.Name).With("document", d.ID)
}

func stateError(d *Document, why string) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState, "document %q %s (state %s)",
		d.ID, why, d.State).
		With("document", d.ID).With("state", d.State.String())
}

// Find looks up a document that the current reader may see.
func (k *KB) Find(id string) (*Document, error) { return k.Access.find(id) }

// NoDocument returns the error for a missing document.
func NoDocument(kbID, id string) error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDocumentNotFound,
		"document %q does not exist in knowledge base %q", id, kbID).
		With("document", id)
}

// Reprocess decides a new version from the stored source.
func (k *KB) Reprocess(id string, chunking *settings.ChunkingConfig) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil {
		return nil, err
	}
	if !d.State.Terminal() {
		return nil, stateError(d, "is being processed")
	}
	if d.Source.Erased() {
		return nil, ErasedSourceError(d)
	}
	again := d.Refetch && chunking == nil // the fetch failed, so it is retried
	if chunking == nil {
		chunking = d.Chunking
	}
	return []Event{&DocumentAdded{
		ID:          d.ID,
		Version:     d.Version + 1,
		Refetch:     again,
		Name:        d.Name,
		MediaType:   d.SourceType(),
		Metadata:    d.Metadata,
		Types:       d.Types,
		Source:      d.Source,
		Origin:      d.Origin,
		OnDuplicate: d.OnDuplicate,
		Chunking:    chunking,
		ExpireAt:    d.ExpireAt,
		Date:        d.Date,
	}}, nil
}

// Cancel decides the cancellation of a pending version.
func (k *KB) Cancel(id string) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil {
		return nil, err
	}
	if !d.State.Pending() {
		return nil, stateError(d, "is not being processed")
	}
	return []Event{d.cancel()}, nil
}

// DeleteDocument decides the deletion of a document in any state.
func (k *KB) DeleteDocument(id string) ([]Event, error) {
	if _, err := k.Find(id); err != nil {
		return nil, err
	}
	return []Event{&DocumentDeleteRequested{ID: id}}, nil
}

// DefaultWorkspace contains every knowledge base that was not assigned to another workspace.
const DefaultWorkspace = "default"

// WorkspaceOr returns id, or the default workspace if id is empty.
func WorkspaceOr(id string) string {
	return cmp.Or(id, DefaultWorkspace)
}

// DropFile decides the deletion of the document that is made of a file.
func (ds *Documents) DropFile(id, by string, expired bool) []Event {
	d := ds.get(id)
	if ds.owner.phase != PhaseActive || d == nil || d.State == StateDeleting || d.Source.File != id {
		return nil
	}
	return []Event{&DocumentDeleteRequested{ID: id, By: by, Expired: expired}}
}
