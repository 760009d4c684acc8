package tenantgrain

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Files are rows that are committed with the tenant's events, so the grain's memory does not grow with
// their number. Readers query the store directly; the grain only adds and deletes files.
//
// A deletion has three idempotent steps:
//
//  1. tenant.file_delete_requested is committed and removes the row, so no knowledge base
//     can start to use the file.
//  2. Each knowledge base that used the file deletes its document. Then the blob is deleted.
//  3. tenant.file_deleted is committed with the erasure receipt, which frees the quota.
//
// A wake-up row exists until the last step, so the next activation resumes the deletion.

// fileWork is the file operations in progress.
type fileWork struct {
	*base
	storage func() *storageLedger

	waiting        map[grain.Call]struct{} // calls that wait for the store or for knowledge bases
	onDeleted      map[string][]func()     // replies to delete requests, by file ID
	deleting       map[string]bool         // files whose documents are being deleted
	expiring       bool                    // a query for expired files is in flight
	earliestExpiry time.Time               // of the files added during that query
}

// filesMsg continues background file work on the mailbox.
type filesMsg struct {
	owner *fileWork
	done  func()
}

const (
	fileHolder           = "#files" // holder of the files' storage; not a valid knowledge base ID
	fileRetry            = 2 * time.Second
	fileTimeout          = time.Minute // per attempt to delete the documents of a file
	maxConcurrentDeletes = 8
	expiryBatch          = grain.MaxBatchEvents - 1
)

func (g *tenantGrain) ensureFileWork() *fileWork {
	if g.files == nil {
		g.files = &fileWork{
			base:      &g.base,
			storage:   g.ensureStorage,
			waiting:   make(map[grain.Call]struct{}),
			onDeleted: make(map[string][]func()),
			deleting:  make(map[string]bool),
		}
	}
	return g.files
}

func (g *tenantGrain) addFile(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_AddFile) {
	g.admitFile(c, h, op.AddFile, nil)
}

// admitFile adds a file if the storage quota allows it. If necessary it first recalls unused grants from
// the knowledge bases; recalled is the result of that recall, or nil.
func (g *tenantGrain) admitFile(c grain.Call, h *nodev1.Header, r *nodev1.AddFile, recalled *recalledMsg) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	s, limit, size := g.ensureStorage(), g.tenant.Limits().StorageBytes, r.GetSource().GetSizeBytes()
	_, slack := s.grants.Slack(fileHolder)
	missing := size - (limit - s.grants.Sum())
	switch {
	case missing <= 0:
	case recalled == nil && missing <= slack:
		s.recall(&storageRequest{call: c, then: func(m *recalledMsg) { g.admitFile(c, h, r, m) }})
		return
	case recalled != nil && missing <= recalled.maxUnrecalled():
		c.Reply(nil, recallFailedError())
		return
	default:
		err := kb.StorageLimitError(limit, s.grants.Sum()-slack, size)
		g.WithReadLease(grain.OrReply(c, func() { g.answer(c, errorReply(err)) }))
		return
	}
	f := g.fileOf(h, r)
	events, err := g.tenant.AddFile(f)
	if err != nil {
		g.answer(c, errorReply(err))
		return
	}
	_, stored, err := event.Encode(events[0])
	if err != nil {
		c.Reply(nil, grain.InternalError())
		return
	}
	w := g.prepare(
		c,
		h,
		events,
		func() *nodev1.TenantReply { return &nodev1.TenantReply{Result: &nodev1.TenantReply_File{File: stored}} },
		nil,
	)
	if w == nil {
		return
	}
	s.addFileUsage(w, size)
	fs := g.ensureFileWork()
	fs.earliestExpiry = kb.Earliest(fs.earliestExpiry, f.ExpireAt)
	g.Flush()
}

func recallFailedError() *apierror.Error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"unused storage quota could not be reclaimed from other knowledge bases; try again").After(time.Second)
}

// addFileUsage adjusts the bytes that files use, and has w commit them. Files have no unused
// grant, so they are never part of a recall.
func (s *storageLedger) addFileUsage(w *grain.Write, more int64) {
	grants := s.grants
	had, _ := grants.Of(fileHolder)
	used := max(0, had.Value+more)
	grants.ApplyReport(tenant.AllotmentRequest{Holder: fileHolder, Version: had.Version + 1, Held: 0, Used: used})

	counter := storeapi.Counter{Name: storagePrefix + fileHolder, Epoch: had.Version + 1, Value: used}
	w.SetCounters = append(w.SetCounters, counter)
	s.SetStoredBytes(w, used)
}

// recordFiles commits the bytes of files for usage reports, without waiting for a write that changes them.
func (s *storageLedger) recordFiles(c grain.Call, _ *nodev1.Header, _ *nodev1.TenantCall_RecordStorage) {
	if s.tenant.State() == tenant.StatePurging { // its usage may have ended already
		s.answer(c, doneReply())
		return
	}

	files, _ := s.grants.Of(fileHolder)
	s.CommitStoredBytes(files.Value, grain.OrReply(c, func() { c.Reply(doneReply(), nil) }))
}

// fileOf builds the file of a request. IDs increase with time, because lists are ordered by ID.
func (b *base) fileOf(h *nodev1.Header, r *nodev1.AddFile) tenant.File {
	spec, src, now := r.GetSpec(), r.GetSource(), b.cfg.Now()
	f := tenant.File{
		ID:        "file-" + strings.ReplaceAll(uuid.Must(uuid.NewV7()).String(), "-", ""),
		Name:      spec.GetDisplayName(),
		Purpose:   spec.GetPurpose(),
		MediaType: spec.GetMediaType(),
		Size:      src.GetSizeBytes(),
		SHA256:    src.GetSha256(),
		Blob:      src.GetBlob(),
		Created:   now,
		By:        h.GetPrincipal(),
		ExpireAt:  wire.TimeOf(spec.GetExpireTime()),
	}
	if ttl := spec.GetTtl(); ttl != nil {
		f.ExpireAt = now.Add(ttl.AsDuration())
	}
	if was := r.GetArchived(); was != nil {
		f.ID, f.Created, f.By = wire.ResourceID(was.GetName()), was.GetCreateTime().AsTime(), was.GetCreator()
	}
	return f
}

// decodeFiles decodes the result of a query for files.
func decodeFiles(rows []storeapi.File, err error) ([]tenant.File, error) {
	out := make([]tenant.File, len(rows))
	for i := 0; err == nil && i < len(rows); i++ {
		out[i], err = tenant.ReadFile(rows[i].Data)
	}
	return out, err
}

// query runs query in the background on behalf of c, and calls then on the mailbox if it succeeds.
func (fs *fileWork) query(c grain.Call, ask func(context.Context) error, then func()) {
	fs.waiting[c] = struct{}{}
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), grain.CommitTimeout)
		defer cancel()
		err := ask(ctx)
		fs.Tell(&filesMsg{fs, func() {
			delete(fs.waiting, c)
			switch {
			case err != nil:
				fs.Log().Warn("reading files failed", "error", err)
				c.Reply(nil, grain.ReadError())
			case !fs.CanDecide():
				c.Reply(nil, grain.MovedError())
			default:
				then()
			}
		}})
	}()
}

// hasFileWork reports whether a file operation is in progress.
func (g *tenantGrain) hasFileWork() bool {
	return g.files != nil && (len(g.files.waiting)+len(g.files.deleting) > 0 || g.files.expiring)
}

// abortFileWork fails the waiting calls when the activation ends.
func (g *tenantGrain) abortFileWork(why error) {
	if g.files == nil {
		return
	}
	for c := range g.files.waiting {
		c.Reply(nil, why)
	}
	g.files = nil
}

func (g *tenantGrain) onFilesMsg(m *filesMsg) {
	if m.owner == g.files {
		m.done()
		g.leaveWhenDrained()
	}
}
