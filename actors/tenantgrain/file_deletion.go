package tenantgrain

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// deleteFile deletes a file. It replies once the file's documents are no longer searchable.
func (g *tenantGrain) deleteFile(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteFile) {
	id := wire.ResourceID(op.DeleteFile.GetName())
	if g.tenant.IsDeletingFile(id) { // an earlier request started the deletion
		g.ensureFileWork().afterDeleted(c, id, func() { c.Reply(doneReply(), nil) })
		return
	}
	var found []tenant.File
	g.ensureFileWork().query(c, func(ctx context.Context) (err error) {
		found, err = decodeFiles(g.cfg.Files.Files(ctx, g.ID().Tenant, []string{id}))
		return err
	}, func() {
		switch {
		case g.tenant.IsDeletingFile(id):
			g.ensureFileWork().afterDeleted(c, id, func() { c.Reply(doneReply(), nil) })
		case len(found) == 0, !found[0].Unexpired(g.cfg.Now()),
			!h.GetInternal() && !found[0].MayDelete(h.GetPrincipal(), wire.GrantsOf(h)):
			g.answer(c, errorReply(tenant.NoFile(id)))
		default:
			g.record(c, h, []kb.Event{g.tenant.DeleteFile(found[0], h.GetPrincipal(), g.cfg.Now())}, doneReply,
				func(then func()) { g.ensureFileWork().afterDeleted(c, id, then) })
		}
	})
}

// afterDeleted calls then once a file and all its documents are deleted.
func (fs *fileWork) afterDeleted(c grain.Call, id string, then func()) {
	if !fs.CanDecide() {
		c.Reply(nil, grain.MovedError())
		return
	}
	fs.waiting[c] = struct{}{}
	fs.onDeleted[id] = append(fs.onDeleted[id], func() {
		delete(fs.waiting, c)
		then()
	})
	fs.resumeDeletions()
}

// canDeleteFiles reports whether single files may be deleted. A purge removes them all by itself.
func (b *base) canDeleteFiles() bool {
	return b.CanDecide() && b.tenant.State() != tenant.StatePurging
}

// resumeDeletions starts the deletions that are committed and not yet running.
func (fs *fileWork) resumeDeletions() {
	if !fs.canDeleteFiles() {
		return
	}
	for _, f := range fs.tenant.DeletingFiles() {
		if f.Seq > fs.Committed() || fs.deleting[f.ID] || len(fs.deleting) >= maxConcurrentDeletes {
			continue
		}
		fs.deleting[f.ID] = true
		fence := fs.Fence()
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), fileTimeout)
			defer cancel()
			err := fs.erase(ctx, fence, f)
			fs.Tell(&filesMsg{fs, func() { fs.finishDeletion(f, err) }})
		}()
	}
}

// erase deletes a file's documents, blob and name, in the background. The list of users is complete,
// because the file's row is gone and no knowledge base can start to use it.
func (fs *fileWork) erase(ctx context.Context, fence storeapi.Fence, f tenant.DeletingFile) error {
	users, err := storeio.ListAll(func(after string) ([]string, error) {
		return fs.cfg.Files.FileUsers(ctx, fs.ID().Tenant, f.ID, after, storeio.PageSize)
	})
	if err != nil {
		return err
	}
	var failed []error
	fs.askAll(ctx, users, func() *nodev1.KnowledgeBaseCall {
		return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DropFile{DropFile: &nodev1.DropFile{
			File:      f.ID,
			Principal: f.By,
			Expired:   f.Expired,
		}}}
	}, func(_ string, r *nodev1.KnowledgeBaseReply, err error) {
		failed = append(failed, cmp.Or(err, wire.ErrorOf(r.GetError())))
	})
	if err := errors.Join(failed...); err != nil {
		return err
	}
	if err := fs.cfg.Blobs.DeleteBlob(ctx, fs.ID().Tenant, f.Blob); err != nil {
		return err
	}
	if err := fs.cfg.Store.PurgeDeleted(ctx, fs.ID()); err != nil {
		return err
	}
	if fs.cfg.Allows(kb.FeatureRedaction) { // otherwise the backfill does it
		if err := fs.cfg.Redactor.Redact(ctx, fence, 1, redaction.Deletions{f.ID: f.Seq}); err != nil {
			return err
		}
	}
	return fs.cfg.Files.EndFileUses(ctx, fs.ID().Tenant, f.ID)
}

// finishDeletion commits the end of a deletion, or schedules a retry.
func (fs *fileWork) finishDeletion(f tenant.DeletingFile, err error) {
	if !fs.canDeleteFiles() {
		delete(fs.deleting, f.ID)
		return
	}
	if err != nil {
		fs.cfg.counts.erasureFailures.Add(1)
		fs.Log().Warn("file deletion failed; will retry", "error", err)
		time.AfterFunc(fileRetry, func() {
			fs.Tell(&filesMsg{fs, func() {
				delete(fs.deleting, f.ID)
				fs.resumeDeletions()
			}})
		})
		return
	}
	e := &tenant.FileDeleted{ID: f.ID}
	receipt, err := fs.signReceipt(f)
	if err != nil {
		fs.Log().Error("signing the erasure receipt failed", "error", err)
	} else {
		e.Receipt = kb.ReceiptPrefix + receipt.Name
	}
	w, err := fs.Enqueue(tenantState{fs.tenant}, grain.System, []kb.Event{e})
	if err != nil {
		return
	}
	if e.Receipt != "" {
		w.Receipts = []storeapi.Receipt{receipt}
	}
	fs.storage().addFileUsage(w, -f.Size)
	w.Done = func(err error) {
		if err != nil {
			return // abortFileWork fails the waiting calls
		}
		delete(fs.deleting, f.ID)
		for _, then := range fs.onDeleted[f.ID] {
			then()
		}
		delete(fs.onDeleted, f.ID)
		fs.resumeDeletions()
	}
	fs.Flush()
}

// signReceipt returns the erasure receipt of a file. Each knowledge base issues the receipts for its own
// documents.
func (fs *fileWork) signReceipt(f tenant.DeletingFile) (storeapi.Receipt, error) {
	r := kb.Receipt{
		Target:       "files/" + f.ID,
		Tenant:       fs.ID().Tenant,
		RequestedBy:  f.By,
		RequestTime:  f.At.UTC(),
		CompleteTime: fs.cfg.Now(),
		Reason:       kb.ErasedByRequest,
		Node:         fs.cfg.Node,
		Counts:       kb.ErasureCounts{Blobs: 1},
	}
	if f.Expired {
		r.Reason, r.RequestedBy = kb.ErasedExpired, grain.System.Principal
	}
	id := kb.ReceiptID(fs.ID().Tenant, "", r.Target, f.Seq)
	r.Name = kb.ReceiptPrefix + id
	body, err := kb.SealReceipt(fs.cfg.ReceiptKey, r)
	return storeapi.Receipt{Name: id, Time: r.CompleteTime, Body: body}, err
}

// expire deletes expired files. Readers check the expiry time too, so a delay is not visible.
func (fs *fileWork) expire() {
	due := fs.tenant.FilesDue()
	if !fs.canDeleteFiles() || due.IsZero() || due.After(fs.cfg.Now()) || fs.expiring {
		return
	}
	fs.expiring, fs.earliestExpiry = true, time.Time{}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), grain.CommitTimeout)
		defer cancel()
		list, err := decodeFiles(fs.cfg.Files.ExpiringFiles(ctx, fs.ID().Tenant, expiryBatch))
		fs.Tell(&filesMsg{fs, func() { fs.deleteExpired(list, err) }})
	}()
}

func (fs *fileWork) deleteExpired(list []tenant.File, err error) {
	fs.expiring = false
	if err != nil {
		fs.Log().Warn("reading expired files failed; will retry", "error", err)
		return // the next wake-up retries
	}
	if !fs.canDeleteFiles() {
		return
	}
	now, next := fs.cfg.Now(), fs.earliestExpiry
	var events []kb.Event
	for _, f := range list {
		switch {
		case !f.Unexpired(now):
			if !fs.tenant.IsDeletingFile(f.ID) {
				events = append(events, fs.tenant.DeleteFile(f, "", now))
			}
		case next.IsZero() || f.ExpireAt.Before(next):
			next = f.ExpireAt
		}
	}
	if len(events) == expiryBatch {
		next = now // there may be more
	}
	w, err := fs.Enqueue(tenantState{fs.tenant}, grain.System, append(events, &tenant.FilesDue{At: next}))
	if err != nil {
		return
	}
	w.Done = func(err error) {
		if err == nil {
			fs.resumeDeletions()
			fs.expire()
		}
	}
	fs.Flush()
}
