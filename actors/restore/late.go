package restore

import (
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The source of a restore under another name stays in use, and no transaction spans it and the copy. So the restore
// looks for new deletions just before it publishes a knowledge base, and again before it responds.

// followSource returns the ids of the documents that were deleted in the source since the last call.
func (c *copier) followSource(ctx context.Context) ([]string, error) {
	if c.isInPlace() { // the journal has only what the copier wrote
		return nil, c.followTenant(ctx)
	}
	return c.followKnowledgeBase(ctx, c.from.ID)
}

// addLateDeletions repeats the latest deletions while the copy is still invisible.
func (c *copier) addLateDeletions(ctx context.Context) error {
	ids, err := c.followSource(ctx)
	if err != nil {
		return err
	}

	origin := c.origin()
	for _, id := range ids {
		d := c.state.Document(id)
		if d == nil || d.State == kb.StateDeleting || !c.staysErased(wire.DocumentName(c.from.ID, id), d.Created) {
			continue
		}
		err := c.add(origin, &kb.DocumentDeleteRequested{ID: id, By: c.Header.GetPrincipal()})
		if err == nil && len(c.pending.Events) >= grain.MaxBatchEvents {
			err = c.flush(ctx)
		}
		if err != nil {
			return err
		}
	}

	c.missingFiles = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.missingFiles, c.lateFiles))))
	return c.restrictOrphans(ctx)
}

// restoredCopy is a knowledge base that the restore has published.
type restoredCopy struct {
	from, to  string    // its ids in the source and the target tenant
	isInPlace bool      // see [copier.isInPlace]
	isNamed   bool      // the operator asked for it, so it stays even if its source is deleted
	created   time.Time // of the knowledge base
	changed   time.Time // no document of the backup was created later
	listed    *granaryv1.RestoredKnowledgeBase
	feedback  []copiedFeedback
}

// repeatLateDeletions deletes from the published copies what was deleted in their sources, until a pass finds nothing
// to do. A failure becomes a warning, because the copies exist.
func (j *job) repeatLateDeletions(ctx context.Context) {
	var err error
	for before := -1; err == nil && len(j.result.GetWithheld()) > before; {
		before = len(j.result.GetWithheld())
		err = j.repeatLateDeletionsOnce(ctx)
	}
	if err == nil {
		err = j.warnIfTenantIsLost(ctx)
	}

	if err != nil {
		j.warn("What was deleted or erased while the restore ran may be in the restored copy. Delete it again. "+
			"Cause: %v", err)
	}
}

func (j *job) repeatLateDeletionsOnce(ctx context.Context) error {
	var errs []error
	for _, c := range slices.Clone(j.copies) {
		if !c.isInPlace {
			errs = append(errs, j.repeatInCopy(ctx, c))
		}
	}

	errs = append(errs, j.followTenant(ctx))
	for _, id := range j.lateFiles {
		errs = append(errs, j.repeatFileDeletion(ctx, id))
	}
	j.lateFiles = nil

	errs = append(errs, j.repeatUserErasures(ctx))
	return errors.Join(errs...)
}

// repeatInCopy repeats the deletions of a source's documents, and that of the source itself.
func (j *job) repeatInCopy(ctx context.Context, c *restoredCopy) error {
	ids, err := j.followKnowledgeBase(ctx, c.from)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := j.repeatDocumentDeletion(ctx, c, id); ignoreNotFound(err) != nil {
			return err
		}
	}

	if c.isNamed || !j.staysErased(wire.KBName(c.from), c.created) {
		return nil
	}
	j.copies = slices.DeleteFunc(j.copies, func(other *restoredCopy) bool { return other == c })
	j.result.KnowledgeBases = slices.DeleteFunc(j.result.KnowledgeBases, func(k *granaryv1.RestoredKnowledgeBase) bool {
		return k == c.listed
	})
	_, err = j.askKnowledgeBase(ctx, c.to, deleteKnowledgeBaseCall())
	return ignoreNotFound(err)
}

func (j *job) repeatDocumentDeletion(ctx context.Context, c *restoredCopy, id string) error {
	name := wire.DocumentName(c.to, id)
	reply, err := j.askKnowledgeBase(ctx, c.to, &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_GetDocument{GetDocument: &granaryv1.GetDocumentRequest{Name: name}},
	})
	if err != nil {
		return err
	}

	// A client may already have added a document of its own to the copy.
	d := reply.GetDocument()
	created := d.GetCreateTime().AsTime()
	isRestored := !created.After(c.changed) && d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_DELETING
	if !isRestored || !j.staysErased(wire.DocumentName(c.from, id), created) {
		return nil
	}

	c.listed.Documents--
	c.listed.Chunks -= int64(d.GetChunkCount())
	_, err = j.askKnowledgeBase(ctx, c.to, deleteDocumentCall(name))
	return err
}

// repeatFileDeletion deletes a file's documents in the copies, and the file if the restore has added it. Even in the
// source tenant its deletion can have missed a document, because that was not yet visible.
func (j *job) repeatFileDeletion(ctx context.Context, id string) error {
	for _, c := range j.copies {
		_, err := j.askKnowledgeBase(ctx, c.to, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_DropFile{
				DropFile: &nodev1.DropFile{File: id, Principal: j.Header.GetPrincipal()},
			},
		})
		if ignoreNotFound(err) != nil {
			return err
		}
	}

	if !j.addedFiles[id] || !j.withhold(filePrefix+id) {
		return nil
	}
	delete(j.addedFiles, id)
	_, err := j.askTenant(ctx, "", deleteFileCall(id))
	return ignoreNotFound(err)
}

// ignoreNotFound returns nil if the item to delete is gone already, for instance with its archive or file.
func ignoreNotFound(err error) error {
	if e, ok := errors.AsType[*apierror.Error](err); ok && e.Code == apierror.CodeNotFound {
		return nil
	}
	return err
}

func deleteDocumentCall(name string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_DeleteDocument{
			DeleteDocument: &granaryv1.DeleteDocumentRequest{Name: name},
		},
	}
}

func deleteKnowledgeBaseCall() *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
	}
}

func deleteFileCall(id string) *nodev1.TenantCall {
	return &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_DeleteFile{DeleteFile: &granaryv1.DeleteFileRequest{Name: id}},
	}
}
