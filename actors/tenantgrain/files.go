package tenantgrain

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The files of a tenant are rows beside its events, so that the tenant is as light with tens
// of thousands as with none. Whoever reads them asks the store; here they come and go.
//
// A file is deleted in three steps, each of which may be done twice:
//
//  1. tenant.file_delete_requested is committed, and with it the row goes: no knowledge
//     base can use the file any more
//  2. every knowledge base that used it deletes the document that is made of it, and then
//     the bytes go
//  3. tenant.file_deleted is committed with the receipt, and the storage is free
//
// Until then a wake-up row stands, so that the next activation goes on.

// tenantFiles is the work with files that is under way.
type tenantFiles struct {
	life     *struct{}               // of the activation: what an earlier one began is not its own
	waiting  map[grain.Call]struct{} // calls that wait for the store or for knowledge bases
	leaving  map[string][]func()     // answers to those who deleted a file, by its id
	dropping map[string]bool         // files whose documents are being deleted
	expiring bool                    // the store is asked which files' time is over
	added    time.Time               // the earliest end of a file that came meanwhile
}

// filesMsg brings work with files back to the mailbox.
type filesMsg struct {
	life *struct{}
	done func()
}

const (
	fileHolder   = "#files" // what files use of the storage, beside what knowledge bases do: no name of one
	fileRetry    = 2 * time.Second
	fileTimeout  = time.Minute // of one try to delete the documents of a file
	filesAtOnce  = 8
	expiredFiles = grain.MaxBatchEvents - 1
)

// serveFiles carries out what concerns files; false when the operation is not of these.
func (g *tenantGrain) serveFiles(c grain.Call, m *nodev1.TenantCall) bool {
	switch op := m.GetOperation().(type) {
	case *nodev1.TenantCall_AddFile:
		g.addFile(c, m.GetHeader(), op.AddFile, nil)
	case *nodev1.TenantCall_DeleteFile:
		g.deleteFile(c, m.GetHeader(), wire.ResourceID(op.DeleteFile.GetName()))
	default:
		return false
	}
	return true
}

func (g *tenantGrain) withFiles() *tenantFiles {
	if g.files == nil {
		g.files = &tenantFiles{life: new(struct{}), waiting: make(map[grain.Call]struct{}), leaving: make(map[string][]func()), dropping: make(map[string]bool)}
	}
	return g.files
}

// addFile keeps a file if there is room for it, which is recalled from knowledge bases that
// do not need what they hold; recalled is what became of that.
func (g *tenantGrain) addFile(c grain.Call, h *nodev1.Header, r *nodev1.AddFile, recalled *recalledMsg) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	s, limit, size := g.stored(), g.tenant.Limits().StorageBytes, r.GetSource().GetSizeBytes()
	_, slack := s.grants.Slack(fileHolder)
	missing := size - (limit - s.grants.Sum())
	switch {
	case missing <= 0:
	case recalled == nil && missing <= slack:
		g.recall(&storageAsk{call: c, then: func(m *recalledMsg) { g.addFile(c, h, r, m) }})
		return
	case recalled != nil && missing <= recalled.most():
		c.Reply(nil, notGivenBack())
		return
	default:
		err := kb.StorageLimitError(limit, s.grants.Sum()-slack, size)
		g.WithReadLease(grain.OrReply(c, func() { g.answer(c, tenantError(err)) }))
		return
	}
	f := g.fileOf(h, r)
	events, err := g.tenant.AddFile(f)
	if err != nil {
		g.answer(c, tenantError(err))
		return
	}
	_, stored, err := kb.EncodeEvent(events[0])
	if err != nil {
		c.Reply(nil, grain.InternalError())
		return
	}
	w := g.prepare(c, h, events, func() *nodev1.TenantReply { return &nodev1.TenantReply{Result: &nodev1.TenantReply_File{File: stored}} }, nil)
	if w == nil {
		return
	}
	w.SetCounters = append(w.SetCounters, g.filesUse(size))
	if fs := g.withFiles(); !f.ExpireAt.IsZero() && (fs.added.IsZero() || f.ExpireAt.Before(fs.added)) {
		fs.added = f.ExpireAt
	}
	g.Flush()
}

func notGivenBack() *kb.Error {
	return kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "storage that other knowledge bases do not use cannot be had back now; try again").After(time.Second)
}

// filesUse counts bytes of files, which are always used: nobody is asked to give any back.
func (g *tenantGrain) filesUse(more int64) journal.Counter {
	grants := g.stored().grants
	had, _ := grants.Of(fileHolder)
	used := max(0, had.Value+more)
	grants.Take(kb.AllotmentRequest{Holder: fileHolder, Version: had.Version + 1, Held: 0, Used: used})
	return journal.Counter{Name: storagePrefix + fileHolder, Epoch: had.Version + 1, Value: used}
}

// fileOf is the file that a call brings. Ids rise with time, as lists are in their order.
func (g *tenantGrain) fileOf(h *nodev1.Header, r *nodev1.AddFile) kb.File {
	spec, src, now := r.GetSpec(), r.GetSource(), g.cfg.Now()
	f := kb.File{ID: "file-" + strings.ReplaceAll(uuid.Must(uuid.NewV7()).String(), "-", ""), Name: spec.GetDisplayName(), Purpose: spec.GetPurpose(),
		MediaType: spec.GetMediaType(), Size: src.GetSizeBytes(), SHA256: src.GetSha256(), Blob: src.GetBlob(), Created: now, By: h.GetPrincipal(), ExpireAt: wire.TimeOf(spec.GetExpireTime())}
	if ttl := spec.GetTtl(); ttl != nil {
		f.ExpireAt = now.Add(ttl.AsDuration())
	}
	if was := r.GetArchived(); was != nil {
		f.ID, f.Created, f.By = wire.ResourceID(was.GetName()), was.GetCreateTime().AsTime(), was.GetCreator()
	}
	return f
}

// deleteFile ends a file, and answers when its documents are found nowhere any more.
func (g *tenantGrain) deleteFile(c grain.Call, h *nodev1.Header, id string) {
	if g.tenant.Leaving(id) { // somebody asked before, and may have given up
		g.whenLeft(c, id, func() { c.Reply(tenantDone(), nil) })
		return
	}
	var found []kb.File
	g.askFiles(c, func(ctx context.Context) (err error) {
		found, err = g.filesBy(ctx, func(ctx context.Context) ([]journal.File, error) {
			return g.cfg.Files.Files(ctx, g.ID().Tenant, []string{id})
		})
		return err
	}, func() {
		switch {
		case g.tenant.Leaving(id):
			g.whenLeft(c, id, func() { c.Reply(tenantDone(), nil) })
		case len(found) == 0 || !found[0].There(g.cfg.Now()) || !h.GetInternal() && !found[0].Allows(h.GetPrincipal(), wire.GrantsOf(h), kb.RoleEditor):
			g.answer(c, tenantError(kb.NoFile(id)))
		default:
			g.record(c, h, []kb.Event{g.tenant.DeleteFile(found[0], h.GetPrincipal(), g.cfg.Now())}, tenantDone,
				func(then func()) { g.whenLeft(c, id, then) })
		}
	})
}

func (g *tenantGrain) filesBy(ctx context.Context, read func(context.Context) ([]journal.File, error)) ([]kb.File, error) {
	rows, err := read(ctx)
	out := make([]kb.File, len(rows))
	for i := 0; err == nil && i < len(rows); i++ {
		out[i], err = kb.ReadFile(rows[i].Data)
	}
	return out, err
}

// askFiles asks the store for a call beside the mailbox, and then goes on.
func (g *tenantGrain) askFiles(c grain.Call, ask func(context.Context) error, then func()) {
	fs := g.withFiles()
	fs.waiting[c] = struct{}{}
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), grain.CommitTimeout)
		defer cancel()
		err := ask(ctx)
		g.Tell(&filesMsg{fs.life, func() {
			delete(fs.waiting, c)
			switch {
			case err != nil:
				g.Log().Warn("files not read", "error", err)
				c.Reply(nil, grain.ReadError())
			case !g.CanDecide():
				c.Reply(nil, grain.MovedError())
			default:
				then()
			}
		}})
	}()
}

// whenLeft has then called when a file is gone, with all that was made of it.
func (g *tenantGrain) whenLeft(c grain.Call, id string, then func()) {
	if !g.CanDecide() {
		c.Reply(nil, grain.MovedError())
		return
	}
	fs := g.withFiles()
	fs.waiting[c] = struct{}{}
	fs.leaving[id] = append(fs.leaving[id], func() {
		delete(fs.waiting, c)
		then()
	})
	g.dropFiles()
}

// filesUnderWay reports whether something with files is not done.
func (g *tenantGrain) filesUnderWay() bool {
	return g.files != nil && (len(g.files.waiting)+len(g.files.dropping) > 0 || g.files.expiring)
}

// endFiles answers who waits when the activation ends.
func (g *tenantGrain) endFiles(why error) {
	if g.files == nil {
		return
	}
	for c := range g.files.waiting {
		c.Reply(nil, why)
	}
	g.files = nil
}

func (g *tenantGrain) filesBack(m *filesMsg) {
	if g.files != nil && g.files.life == m.life {
		m.done()
		g.leaveWhenDrained()
	}
}

// mayDrop reports whether files are deleted: not in a purge, which removes all there is.
func (g *tenantGrain) mayDrop() bool { return g.CanDecide() && g.tenant.State() != kb.TenantPurging }

// dropFiles goes on with the files that are being deleted.
func (g *tenantGrain) dropFiles() {
	if !g.mayDrop() || len(g.tenant.LeavingFiles()) == 0 {
		return
	}
	fs := g.withFiles()
	for _, f := range g.tenant.LeavingFiles() {
		if f.Seq > g.Committed() || fs.dropping[f.ID] || len(fs.dropping) >= filesAtOnce {
			continue
		}
		fs.dropping[f.ID] = true
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), fileTimeout)
			defer cancel()
			err := g.dropFile(ctx, f)
			g.Tell(&filesMsg{fs.life, func() { g.dropped(f, err) }})
		}()
	}
}

// dropFile runs beside the mailbox. Nobody can use the file since its row is gone, so that
// the list of its users is whole.
func (g *tenantGrain) dropFile(ctx context.Context, f kb.LeavingFile) error {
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
	return g.cfg.Files.EndFileUses(ctx, g.ID().Tenant, f.ID)
}

// dropped ends a deletion, or has it tried again.
func (g *tenantGrain) dropped(f kb.LeavingFile, err error) {
	fs := g.files
	if !g.mayDrop() {
		delete(fs.dropping, f.ID)
		return
	}
	if err != nil {
		g.cfg.counts.erasureFailures.Add(1)
		g.Log().Warn("file not deleted yet", "error", err)
		time.AfterFunc(fileRetry, func() {
			g.Tell(&filesMsg{fs.life, func() {
				delete(fs.dropping, f.ID)
				g.dropFiles()
			}})
		})
		return
	}
	e := &kb.FileDeleted{ID: f.ID}
	proof, err := g.fileProof(f)
	if err != nil {
		g.Log().Error("receipt not signed", "error", err)
	} else {
		e.Receipt = kb.ReceiptPrefix + proof.Name
	}
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, []kb.Event{e})
	if err != nil {
		return
	}
	if e.Receipt != "" {
		w.Receipts = []journal.Receipt{proof}
	}
	w.SetCounters = append(w.SetCounters, g.filesUse(-f.Size))
	w.Done = func(err error) {
		if err != nil {
			return // who waits is told when the activation ends
		}
		delete(fs.dropping, f.ID)
		for _, then := range fs.leaving[f.ID] {
			then()
		}
		delete(fs.leaving, f.ID)
		g.dropFiles()
	}
	g.Flush()
}

// fileProof is the receipt of a file. Those of its documents are their knowledge bases'.
func (g *tenantGrain) fileProof(f kb.LeavingFile) (journal.Receipt, error) {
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

// expireFiles deletes the files whose time is over. Whoever reads them looks at the clock, too.
func (g *tenantGrain) expireFiles() {
	due := g.tenant.FilesDue()
	if !g.mayDrop() || due.IsZero() || due.After(g.cfg.Now()) || g.files != nil && g.files.expiring {
		return
	}
	fs := g.withFiles()
	fs.expiring, fs.added = true, time.Time{}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), grain.CommitTimeout)
		defer cancel()
		list, err := g.filesBy(ctx, func(ctx context.Context) ([]journal.File, error) {
			return g.cfg.Files.ExpiringFiles(ctx, g.ID().Tenant, expiredFiles)
		})
		g.Tell(&filesMsg{fs.life, func() { g.expired(list, err) }})
	}()
}

func (g *tenantGrain) expired(list []kb.File, err error) {
	g.files.expiring = false
	if err != nil {
		g.Log().Warn("files whose time is over not read", "error", err)
		return // the wake-up comes again
	}
	if !g.mayDrop() {
		return
	}
	now, next := g.cfg.Now(), g.files.added
	var events []kb.Event
	for _, f := range list {
		switch {
		case !f.There(now):
			if !g.tenant.Leaving(f.ID) {
				events = append(events, g.tenant.DeleteFile(f, "", now))
			}
		case next.IsZero() || f.ExpireAt.Before(next):
			next = f.ExpireAt
		}
	}
	if len(events) == expiredFiles {
		next = now // there may be more
	}
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, append(events, &kb.FilesDue{At: next}))
	if err != nil {
		return
	}
	w.Done = func(err error) {
		if err == nil {
			g.dropFiles()
			g.expireFiles()
		}
	}
	g.Flush()
}
