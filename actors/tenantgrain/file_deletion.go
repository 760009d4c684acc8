package tenantgrain

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// deleteFile deletes a file. It replies once the file's documents are no longer searchable.
func (g *tenantGrain) deleteFile(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteFile) {
	id := wire.ResourceID(op.DeleteFile.GetName())
	if g.tenant.IsDeletingFile(id) { // an earlier request started the deletion
		g.afterFileDeleted(c, id, func() { c.Reply(doneReply(), nil) })
		return
	}
	var found []tenant.File
	g.queryFiles(c, func(ctx context.Context) (err error) {
		found, err = g.readFiles(ctx, func(ctx context.Context) ([]journal.File, error) {
			return g.cfg.Files.Files(ctx, g.ID().Tenant, []string{id})
		})
		return err
	}, func() {
		switch {
		case g.tenant.IsDeletingFile(id):
			g.afterFileDeleted(c, id, func() { c.Reply(doneReply(), nil) })
		case len(found) == 0 || !found[0].Unexpired(g.cfg.Now()) || !h.GetInternal() && !found[0].Allows(h.GetPrincipal(), wire.GrantsOf(h), tenant.RoleEditor):
			g.answer(c, errorReply(tenant.NoFile(id)))
		default:
			g.record(c, h, []kb.Event{g.tenant.DeleteFile(found[0], h.GetPrincipal(), g.cfg.Now())}, doneReply,
				func(then func()) { g.afterFileDeleted(c, id, then) })
		}
	})
}

// afterFileDeleted calls then once a file and all its documents are deleted.
func (g *tenantGrain) afterFileDeleted(c grain.Call, id string, then func()) {
	if !g.CanDecide() {
		c.Reply(nil, grain.MovedError())
		return
	}
	fs := g.ensureFileWork()
	fs.waiting[c] = struct{}{}
	fs.onDeleted[id] = append(fs.onDeleted[id], func() {
		delete(fs.waiting, c)
		then()
	})
	g.resumeFileDeletions()
}

// canDeleteFiles reports whether single files may be deleted. A purge removes them all by itself.
func (g *tenantGrain) canDeleteFiles() bool {
	return g.CanDecide() && g.tenant.State() != tenant.StatePurging
}

// resumeFileDeletions starts the deletions that are committed and not yet running.
func (g *tenantGrain) resumeFileDeletions() {
	if !g.canDeleteFiles() || len(g.tenant.DeletingFiles()) == 0 {
		return
	}
	fs := g.ensureFileWork()
	for _, f := range g.tenant.DeletingFiles() {
		if f.Seq > g.Committed() || fs.deleting[f.ID] || len(fs.deleting) >= maxConcurrentDeletes {
			continue
		}
		fs.deleting[f.ID] = true
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), fileTimeout)
			defer cancel()
			err := g.eraseFile(ctx, f)
			g.Tell(&filesMsg{fs.activation, func() { g.finishFileDeletion(f, err) }})
		}()
	}
}

// eraseFile deletes a file's documents and its blob, in the background. The list of users is complete,
// because the file's row is gone and no knowledge base can start to use it.
func (g *tenantGrain) eraseFile(ctx context.Context, f tenant.DeletingFile) error {
	users, err := storeio.ListAll(func(after string) ([]string, error) {
		return g.cfg.Files.FileUsers(ctx, g.ID().Tenant, f.ID, after, storeio.PageSize)
	})
	if err != nil {
		return err
	}
	var mu sync.Mutex
	var failed []error
	g.askAll(ctx, users, func() *nodev1.KnowledgeBaseCall {
		return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DropFile{DropFile: &nodev1.DropFile{File: f.ID, Principal: f.By, Expired: f.Expired}}}
	}, func(_ string, r *nodev1.KnowledgeBaseReply, err error) {
		if e := r.GetError(); err == nil && e != nil {
			err = wire.ErrorOf(e)
		}
		mu.Lock()
		defer mu.Unlock()
		failed = append(failed, err)
	})
	if err := errors.Join(failed...); err != nil {
		return err
	}
	if err := g.cfg.Blobs.DeleteBlob(ctx, g.ID().Tenant, f.Blob); err != nil {
		return err
	}
	if err := g.cfg.Store.PurgeDeleted(ctx, g.ID()); err != nil {
		return err
	}
	return g.cfg.Files.EndFileUses(ctx, g.ID().Tenant, f.ID)
}

// finishFileDeletion commits the end of a deletion, or schedules a retry.
func (g *tenantGrain) finishFileDeletion(f tenant.DeletingFile, err error) {
	fs := g.files
	if !g.canDeleteFiles() {
		delete(fs.deleting, f.ID)
		return
	}
	if err != nil {
		g.cfg.counts.erasureFailures.Add(1)
		g.Log().Warn("file deletion failed; will retry", "error", err)
		time.AfterFunc(fileRetry, func() {
			g.Tell(&filesMsg{fs.activation, func() {
				delete(fs.deleting, f.ID)
				g.resumeFileDeletions()
			}})
		})
		return
	}
	e := &tenant.FileDeleted{ID: f.ID}
	receipt, err := g.fileReceipt(f)
	if err != nil {
		g.Log().Error("signing the erasure receipt failed", "error", err)
	} else {
		e.Receipt = kb.ReceiptPrefix + receipt.Name
	}
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, []kb.Event{e})
	if err != nil {
		return
	}
	if e.Receipt != "" {
		w.Receipts = []journal.Receipt{receipt}
	}
	w.SetCounters = append(w.SetCounters, g.addFileUsage(-f.Size))
	w.Done = func(err error) {
		if err != nil {
			return // abortFileWork fails the waiting calls
		}
		delete(fs.deleting, f.ID)
		for _, then := range fs.onDeleted[f.ID] {
			then()
		}
		delete(fs.onDeleted, f.ID)
		g.resumeFileDeletions()
	}
	g.Flush()
}

// fileReceipt returns the erasure receipt of a file. Each knowledge base issues the receipts for its own
// documents.
func (g *tenantGrain) fileReceipt(f tenant.DeletingFile) (journal.Receipt, error) {
	r := kb.Receipt{Target: "files/" + f.ID, Tenant: g.ID().Tenant, RequestedBy: f.By, RequestTime: f.At.UTC(), CompleteTime: g.cfg.Now(),
		Reason: kb.ErasedByRequest, Node: g.cfg.Node, Counts: kb.ErasureCounts{Blobs: 1}}
	if f.Expired {
		r.Reason, r.RequestedBy = kb.ErasedExpired, grain.System.Principal
	}
	id := kb.ReceiptID(g.ID().Tenant, "", r.Target, f.Seq)
	r.Name = kb.ReceiptPrefix + id
	body, err := kb.SealReceipt(g.cfg.ReceiptKey, r)
	return journal.Receipt{Name: id, Time: r.CompleteTime, Body: body}, err
}

// expireFiles deletes expired files. Readers check the expiry time too, so a delay is not visible.
func (g *tenantGrain) expireFiles() {
	due := g.tenant.FilesDue()
	if !g.canDeleteFiles() || due.IsZero() || due.After(g.cfg.Now()) || g.files != nil && g.files.expiring {
		return
	}
	fs := g.ensureFileWork()
	fs.expiring, fs.earliestExpiry = true, time.Time{}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), grain.CommitTimeout)
		defer cancel()
		list, err := g.readFiles(ctx, func(ctx context.Context) ([]journal.File, error) {
			return g.cfg.Files.ExpiringFiles(ctx, g.ID().Tenant, expiryBatch)
		})
		g.Tell(&filesMsg{fs.activation, func() { g.deleteExpiredFiles(list, err) }})
	}()
}

func (g *tenantGrain) deleteExpiredFiles(list []tenant.File, err error) {
	g.files.expiring = false
	if err != nil {
		g.Log().Warn("reading expired files failed; will retry", "error", err)
		return // the next wake-up retries
	}
	if !g.canDeleteFiles() {
		return
	}
	now, next := g.cfg.Now(), g.files.earliestExpiry
	var events []kb.Event
	for _, f := range list {
		switch {
		case !f.Unexpired(now):
			if !g.tenant.IsDeletingFile(f.ID) {
				events = append(events, g.tenant.DeleteFile(f, "", now))
			}
		case next.IsZero() || f.ExpireAt.Before(next):
			next = f.ExpireAt
		}
	}
	if len(events) == expiryBatch {
		next = now // there may be more
	}
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, append(events, &tenant.FilesDue{At: next}))
	if err != nil {
		return
	}
	w.Done = func(err error) {
		if err == nil {
			g.resumeFileDeletions()
			g.expireFiles()
		}
	}
	g.Flush()
}
