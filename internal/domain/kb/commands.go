package kb

import (
	"cmp"
	"fmt"
	"regexp"
	"time"
)

var (
	kbIDPattern  = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)
	docIDPattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?$`)
)

// ValidID reports whether id may name a knowledge base.
func ValidID(id string) bool { return kbIDPattern.MatchString(id) }

// ValidDocumentID reports whether id may name a document.
func ValidDocumentID(id string) bool { return docIDPattern.MatchString(id) }

// Exists fails unless the knowledge base can be read and written.
func (k *KB) Exists() error {
	if k.phase != PhaseActive {
		return k.NoKnowledgeBase()
	}
	return nil
}

// NoKnowledgeBase is the answer for a knowledge base that does not exist, or
// that the caller may not know of: both read alike.
func (k *KB) NoKnowledgeBase() *Error {
	return Errorf(CodeNotFound, ReasonKnowledgeBaseNotFound, "knowledge base %q does not exist", k.id).
		With("knowledge_base", k.id)
}

// Patch is what people say of a knowledge base.
type Patch struct {
	DisplayName string
	Description string
	Config      Config
	Retention   Retention
	Labels      map[string]string
	Idle        time.Duration // it ends after so long without use; 0: never

	KeepVersions time.Duration // so long after they were replaced
}

// Create decides a new incarnation.
func (k *KB) Create(uid string, p Patch) ([]Event, error) {
	switch k.phase {
	case PhaseActive:
		return nil, Errorf(CodeAlreadyExists, ReasonKnowledgeBaseExists, "knowledge base %q already exists", k.id).
			With("knowledge_base", k.id)
	case PhaseDeleting, PhaseDeleted:
		return nil, Errorf(CodeUnavailable, ReasonUnavailable, "knowledge base %q is being deleted; retry later", k.id).
			After(time.Second)
	}
	if !ValidID(k.id) {
		return nil, Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%q is not a valid knowledge base id", k.id)
	}
	var retention Retention
	retention.set("retention", p.Retention)
	if err := retention.Validate(); err != nil {
		return nil, err
	}
	if err := cmp.Or(checkIdle(p.Idle), checkKeepVersions(p.KeepVersions)); err != nil {
		return nil, err
	}
	return []Event{&Created{UID: uid, DisplayName: p.DisplayName, Description: p.Description, Config: p.Config, Retention: retention,
		Labels: p.Labels, Idle: p.Idle, KeepVersions: p.KeepVersions}}, nil
}

// Update decides a change of description, configuration or retention along mask paths.
func (k *KB) Update(etag string, p Patch, mask []string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, k.Etag()); err != nil {
		return nil, err
	}
	if len(mask) == 0 {
		return nil, Errorf(CodeInvalidArgument, ReasonFieldMaskInvalid, "update_mask must name at least one field")
	}
	e := &Updated{DisplayName: k.name, Description: k.descr, Config: k.config, ConfigVersion: k.configVersion + 1, Retention: k.retention,
		Labels: k.labels, Idle: k.idle, KeepVersions: k.keeping.For}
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
		case "retention", "retention.max_age", "retention.from":
			e.Retention.set(path, p.Retention)
		default:
			set, ok := configFields[path]
			if !ok {
				return nil, Errorf(CodeInvalidArgument, ReasonFieldMaskInvalid, "update_mask: %q cannot be changed", path).
					With("path", path)
			}
			set(&e.Config, &p.Config)
		}
	}
	if err := e.Retention.Validate(); err != nil {
		return nil, err
	}
	if err := cmp.Or(checkIdle(e.Idle), checkKeepVersions(e.KeepVersions)); err != nil {
		return nil, err
	}
	if e.KeepVersions < k.keeping.For {
		return []Event{e, &VersionsExpired{}}, nil
	}
	return []Event{e}, nil
}

// Move decides the workspace of a knowledge base; nothing when it is in it.
func (k *KB) Move(etag, workspace string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, k.Etag()); err != nil {
		return nil, err
	}
	workspace = WorkspaceOr(workspace)
	if !ValidID(workspace) {
		return nil, Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%q is not a valid workspace id", workspace)
	}
	if workspace == k.Workspace() {
		return nil, nil
	}
	return []Event{&Placed{Workspace: workspace}}, nil
}

func checkEtag(got, want string) error {
	if got != "" && got != want {
		return Errorf(CodeAborted, ReasonEtagMismatch, "the etag does not match because the resource was modified; read it again and retry")
	}
	return nil
}

// Delete decides the deletion of the whole knowledge base.
func (k *KB) Delete(etag string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, k.Etag()); err != nil {
		return nil, err
	}
	return []Event{&DeleteRequested{}}, nil
}

// checkLimits refuses a document too many, or bytes too many. A next version of
// old (nil: a new document) is no further document, and its bytes count back.
func (k *KB) checkLimits(r AddRequest, old *Document) error {
	if old == nil && int64(len(k.docs)) >= r.Limits.DocumentsPerKB {
		return Errorf(CodeResourceExhausted, ReasonDocumentLimit,
			"knowledge base %q has reached its limit of %d documents; delete documents or ask an operator to raise the limit", k.id, len(k.docs)).
			With("limit", fmt.Sprint(r.Limits.DocumentsPerKB))
	}
	return k.checkStorage(old, r.Source.Stored(), r.Limits, r.Granted)
}

// CheckStorage fails if there is no room for size bytes as the source of document id:
// with STORAGE_LIMIT, or with a *StorageShort if the tenant may grant more. Ask it before
// [KB.Fetched]: the size of a URL's bytes was not known when [KB.Add] checked the limits.
func (k *KB) CheckStorage(id string, size int64, limits Limits, granted *int64) error {
	return k.checkStorage(k.Document(id), size, limits, granted)
}

// CheckRoom is [KB.CheckStorage] for bytes that are on their way, with the id and the
// origin they will be added with.
func (k *KB) CheckRoom(id, origin string, size int64, limits Limits, granted *int64) error {
	old := k.Document(id)
	if origin != "" {
		old, _ = k.fromThere(&AddRequest{ID: id, Origin: origin})
	}
	return k.checkStorage(old, size, limits, granted)
}

// StorageShort says how many bytes the knowledge base needs beyond what it was granted.
type StorageShort struct{ More int64 }

// Error implements error.
func (e *StorageShort) Error() string {
	return fmt.Sprintf("kb: %d more bytes of storage quota are needed", e.More)
}

// checkStorage weighs what the knowledge base holds: of each document the source of its
// newest version and of those that are kept, until the document is erased.
func (k *KB) checkStorage(old *Document, size int64, limits Limits, granted *int64) error {
	held, grows := k.StoredBytes(), size
	if old != nil && !k.keepsSource(old) {
		held, grows = held-old.Source.Stored(), size-old.Source.Stored()
	}
	if size > limits.StorageBytes-held {
		return StorageLimitError(limits.StorageBytes, k.StoredBytes(), grows)
	}
	if granted != nil && grows > 0 && held+size > *granted {
		return &StorageShort{More: held + size - *granted}
	}
	return nil
}

// StorageLimitError refuses bytes for which the tenant has no room.
func StorageLimitError(limit, used, requested int64) *Error {
	return Errorf(CodeResourceExhausted, ReasonStorageLimit,
		"storage quota exceeded: the tenant uses %d bytes, and %d more would exceed its limit of %d; delete documents or ask an operator to raise the limit", used, requested, limit).
		With("limit", fmt.Sprint(limit)).With("used", fmt.Sprint(used)).With("requested", fmt.Sprint(requested))
}

func duplicateError(d *Document, why string) error {
	return Errorf(CodeAlreadyExists, ReasonDocumentDuplicate, "%s: %q (%s)", why, d.ID, d.Name).With("document", d.ID)
}

func stateError(d *Document, why string) error {
	return Errorf(CodeFailedPrecondition, ReasonDocumentState, "document %q %s (state %s)", d.ID, why, d.State).
		With("document", d.ID).With("state", d.State.String())
}

// Find looks a document up.
func (k *KB) Find(id string) (*Document, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	d := k.Document(id)
	if d == nil || d.State == StateDeleting {
		return nil, NoDocument(k.id, id)
	}
	return d, nil
}

// NoDocument says that a document is not there.
func NoDocument(kbID, id string) error {
	return Errorf(CodeNotFound, ReasonDocumentNotFound, "document %q does not exist in knowledge base %q", id, kbID).
		With("document", id)
}

// Reprocess decides a new version from the source that is there.
func (k *KB) Reprocess(id string, chunking *ChunkingConfig) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil {
		return nil, err
	}
	if !d.State.Terminal() {
		return nil, stateError(d, "is being processed")
	}
	again := d.Refetch && chunking == nil // it failed before the page was there: that is tried again
	if chunking == nil {
		chunking = d.Chunking
	}
	return []Event{&DocumentAdded{ID: d.ID, Version: d.Version + 1, Refetch: again, Name: d.Name, MediaType: d.MediaType, Metadata: d.Metadata,
		Types: d.Types, Source: d.Source, Origin: d.Origin, OnDuplicate: d.OnDuplicate, Chunking: chunking, ExpireAt: d.ExpireAt}}, nil
}

// Renew decides a new version for the server's own sake: the time that the document is kept
// for goes on.
func (k *KB) Renew(id string) ([]Event, error) {
	events, err := k.Reprocess(id, nil)
	for _, e := range events {
		if added, ok := e.(*DocumentAdded); ok {
			added.Renewed = true
		}
	}
	return events, err
}

// Cancel decides the end of a version that is queued or being processed.
func (k *KB) Cancel(id string) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil {
		return nil, err
	}
	if !d.State.Pending() {
		return nil, stateError(d, "is not being processed")
	}
	return []Event{&DocumentCancelled{ID: id, Version: d.Version}}, nil
}

// DeleteDocument decides the deletion of a document in any state.
func (k *KB) DeleteDocument(id string) ([]Event, error) {
	if _, err := k.Find(id); err != nil {
		return nil, err
	}
	return []Event{&DocumentDeleteRequested{ID: id}}, nil
}
