package kbgrain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// epochShift splits the version of a storage statement into the epoch and a sequence number, so that every
// statement of a later activation has a higher version.
const epochShift = 24

// storageGrant is how many bytes the knowledge base may store. The tenant grants bytes in advance, so that adding
// a document needs no round trip, and stores the grant durably; this is only a copy. An activation that does not
// know its grant asks for it before it stores more.
//
//	reserve: a write is decided only if it fits into held
//	commit:  with the event that names the bytes
//	release: when the document's erasure is committed, never earlier
type storageGrant struct {
	held  int64
	seq   int64 // of this activation's statements
	freed int64 // bytes that uncommitted decisions release; they may still be stored
	known bool  // held is valid

	// The tenant reclaims only bytes that it believes to be unused, so it must learn when usage drops.
	overstated bool  // usage is lower than the tenant may believe
	reported   int64 // usage in the last statement
}

// used returns the most that can be stored, whether or not the pending commits succeed.
func (s *storageGrant) used(k *kb.KB) int64 { return k.StoredBytes() + s.freed }

// limit returns the granted bytes, or the used ones while the grant is unknown.
func (s *storageGrant) limit(k *kb.KB) int64 {
	if !s.known {
		return s.used(k)
	}
	return s.held
}

// available returns the total size that decisions may reach.
func (s *storageGrant) available(k *kb.KB) *int64 { return new(s.limit(k) - s.freed) }

func (s *storageGrant) version(b *base) int64 { return b.Fence().Epoch<<epochShift | s.seq }

// newStatement reports the held and used bytes to the tenant. It invalidates replies to all earlier statements.
func (s *storageGrant) newStatement(b *base) *nodev1.LeaseStorage {
	s.seq++
	q := &nodev1.LeaseStorage{Id: b.ID().ID, Uid: b.kb.UID(), Version: s.version(b), Held: -1, Used: s.used(b.kb)}
	if s.known {
		q.Held = s.held
	}
	s.reported, s.overstated = q.GetUsed(), false
	return q
}

// surrender gives up all unused bytes.
func (s *storageGrant) surrender(b *base) *nodev1.StorageHeld {
	s.known, s.held = true, s.used(b.kb)
	q := s.newStatement(b)
	return &nodev1.StorageHeld{Version: q.GetVersion(), Held: q.GetHeld(), Used: q.GetUsed()}
}

// storageQuota negotiates the storageGrant with the tenant.
type storageQuota struct {
	part
	grant    *storageGrant
	settings *tenantSettings

	waiting  []*storageWaiter
	asking   bool // a request to the tenant is in progress
	askedFor int  // how many of the first waiters that request covers
}

type storageWaiter struct {
	bytes int64
	done  func(error)
}

// storageMsg is the tenant's reply to a statement.
type storageMsg struct {
	owner   *storageQuota
	version int64
	grant   *nodev1.StorageGrant
	err     error
}

func (q *storageQuota) idle() bool { return !q.asking && len(q.waiting) == 0 }

// available returns the total size that decisions may reach.
func (q *storageQuota) available() *int64 { return q.grant.available(q.kb) }

// holdFreed keeps the bytes that a write releases reserved until it is committed.
func (q *storageQuota) holdFreed(w *grain.Write) { q.grant.freed += freedBy(w) }

// releaseFreed releases the bytes that committed writes have freed.
func (q *storageQuota) releaseFreed(done []*grain.Write) {
	s, n := q.grant, int64(0)
	for _, w := range done {
		n += freedBy(w)
	}
	s.freed -= n
	if n > 0 {
		s.overstated = s.overstated || !s.known || s.used(q.kb) < s.reported
		q.returnSurplus()
	}
}

// freedBy returns by how many bytes a write shrinks the sources.
func freedBy(w *grain.Write) int64 {
	n := int64(0)
	for _, e := range w.Effects {
		if e.Before != nil {
			n += e.Before.Stored()
		}
		if e.After != nil {
			n -= e.After.Stored()
		}
		if e.Bulk != nil {
			n += e.Bulk.FreedBytes
		}
	}
	return max(0, n)
}

// request asks for more bytes. It calls done when the caller should try again, or with a *apierror.Error: the reason
// is STORAGE_LIMIT if the tenant's quota is exhausted.
func (q *storageQuota) request(bytes int64, done func(error)) {
	if len(q.waiting) >= grain.MaxWaiting {
		done(grain.BusyError())
		return
	}
	q.waiting = append(q.waiting, &storageWaiter{bytes, done})
	q.askForWaiting()
}

// askForWaiting asks for at least what the first waiter needs, and if possible for what all need.
func (q *storageQuota) askForWaiting() {
	if q.asking || len(q.waiting) == 0 {
		return
	}
	wish := q.grant.limit(q.kb)
	need := wish + q.waiting[0].bytes
	for _, w := range q.waiting {
		wish += w.bytes
	}
	q.ask(need, wish, len(q.waiting))
}

// returnSurplus tells the tenant that usage has dropped, and returns unused bytes if they exceed two blocks.
func (q *storageQuota) returnSurplus() {
	if q.asking || q.Draining() || q.kb.Phase() != kb.PhaseActive {
		return
	}
	s := q.grant
	send := s.overstated
	if s.known && q.settings.isLoaded() {
		block := tenant.StorageBlock(q.settings.limits().StorageBytes)
		if keep := s.used(q.kb) + block; s.held > keep+block {
			s.held, send = keep, true
		}
	}
	if send {
		q.ask(0, 0, 0)
	}
}

func (q *storageQuota) ask(need, wish int64, waiters int) {
	q.asking, q.askedFor = true, waiters
	statement := q.grant.newStatement(q.base)
	statement.Need, statement.Wish = need, wish
	go func() {
		grant, err := q.send(statement)
		q.Tell(&storageMsg{owner: q, version: statement.GetVersion(), grant: grant, err: err})
	}()
}

// send delivers a statement to the tenant. It runs off the mailbox.
func (q *storageQuota) send(statement *nodev1.LeaseStorage) (*nodev1.StorageGrant, error) {
	r, err := q.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_LeaseStorage{LeaseStorage: statement}})
	return r.GetStorageGrant(), err
}

// receive takes the tenant's reply and resumes the waiters. It reports false if the request failed or the
// activation was superseded.
func (q *storageQuota) receive(m *storageMsg) bool {
	waiting, askedFor := q.waiting, q.askedFor
	q.waiting = nil
	var refusal *apierror.Error
	switch {
	case m.err != nil:
		q.Log().Warn("failed to request storage from the tenant", "error", m.err)
		err := apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"the tenant's storage quota cannot be checked; try again").After(time.Second)
		q.asking, q.grant.overstated = false, true
		for _, w := range waiting {
			w.done(err)
		}
		return false
	case m.grant.GetVersion()>>epochShift > q.Fence().Epoch:
		q.Tell(&grain.FenceLost{Fence: q.Fence()}) // a later activation has sent a statement
		q.waiting, q.asking = waiting, false
		return false
	case m.version != q.grant.version(q.base) || m.grant.GetVersion() != m.version:
		// The reply is obsolete: a later statement may have given up some of what it grants.
	default:
		q.grant.known, q.grant.held = true, m.grant.GetGranted()
		refusal, _ = errors.AsType[*apierror.Error](wire.ErrorOf(m.grant.GetRefusal()))
	}
	// A refusal does not apply to waiters that arrived after the request, or that need less.
	for i, w := range waiting {
		if refusal != nil && i < askedFor && w.bytes >= waiting[0].bytes {
			w.done(refusal)
			continue
		}
		w.done(nil)
	}
	q.asking = false
	q.askForWaiting()
	if q.grant.overstated {
		q.returnSurplus()
	}
	return true
}

func (q *storageQuota) failAll(err error) {
	waiting := q.waiting
	q.waiting = nil
	for _, w := range waiting {
		w.done(err)
	}
}

// finalStatement returns the statement that gives everything back once the knowledge base is erased.
func (q *storageQuota) finalStatement() *nodev1.LeaseStorage {
	statement := q.grant.newStatement(q.base)
	statement.Held, statement.Used = 0, 0
	return statement
}

// forgetGrant makes the next incarnation ask for a grant of its own.
func (q *storageQuota) forgetGrant() { q.grant.known = false }

// handleStorage serves the tenant's request to give unused bytes back, and a gateway's check before an upload.
func (g *kbGrain) handleStorage(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if m.GetStorage().GetGiveBack() {
		c.Reply(
			&nodev1.KnowledgeBaseReply{
				Revision: g.Committed(),
				Result:   &nodev1.KnowledgeBaseReply_StorageHeld{StorageHeld: g.grant.surrender(&g.base)},
			},
			nil,
		)
		return
	}
	w := g.ensureWork()
	w.settings.whenLoaded(grain.OrReply(c, func() { w.quota.checkUpload(c, m) }))
}

// checkUpload tells whether an upload can fit, before its bytes are transferred.
func (q *storageQuota) checkUpload(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetStorage()
	err := q.kb.Exists()
	if err == nil {
		err = q.kb.CheckRoom(r.GetDocument(), r.GetOrigin(), r.GetCheck(), q.settings.limits(), q.available())
	}
	if short, ok := errors.AsType[*kb.AllotmentShortfall](err); ok {
		q.request(short.More, func(err error) {
			switch {
			case err == nil && !grain.ReplyIfExpired(c):
				q.checkUpload(c, m)
			case err != nil:
				q.refuseUpload(c, m, err)
			}
		})
		return
	}
	if err != nil {
		q.refuseUpload(c, m, err)
		return
	}
	q.reply(c, wire.DoneReply())
}

// refuseUpload refuses an upload, unless its idempotency key is known: then the write has a stored reply.
func (q *storageQuota) refuseUpload(c grain.Call, m *nodev1.KnowledgeBaseCall, err error) {
	if !apierror.Is(err, apierror.ReasonStorageLimit) && !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
		c.Reply(nil, err)
		return
	}
	h := m.GetHeader()
	if h.GetIdempotencyKey() == "" || !q.Owned() {
		q.reply(c, wire.ErrorReply(err))
		return
	}
	fence, refusal, revision := q.Fence(), wire.ErrorReply(err), q.Committed()
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), grain.CommitTimeout)
		defer cancel()
		_, known, err := q.cfg.Store.FindIdempotency(ctx, fence, grain.IdempotencyKey(h))
		switch {
		case err != nil:
			c.Reply(nil, grain.ReadError())
		case known:
			c.Reply(doneAt(revision), nil)
		default:
			refusal.Revision = revision
			c.Reply(refusal, nil)
		}
	}()
}
