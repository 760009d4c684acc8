package tenantgrain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A Shredder destroys a tenant's encryption keys (crypto-shredding).
type Shredder interface {
	// Destroy permanently removes the tenant's keys on every node. It does nothing if there are none.
	Destroy(ctx context.Context, tenant string) error
}

// A deleted tenant is purged when its undelete window has passed:
//
//  1. tenant.purge_started is committed. The deletion is now irreversible.
//  2. Every knowledge base with an owner row is deleted and erased, then all remaining uploads.
//  3. The tenant's keys are destroyed and its entries in the TTL store are removed.
//  4. The tenant's journal is erased, which frees the name.
//
// Every step is idempotent. A wake-up row exists until the last one, so the next activation resumes the
// purge.

const (
	purgeRetry   = 2 * time.Second
	purgeTimeout = 10 * time.Minute // per attempt; the next one continues
	purgePage    = 200
)

// purgeMsg checks whether a purge is due. purgedMsg is the result of an attempt.
type (
	purgeMsg  struct{}
	purgedMsg struct {
		fence    storeapi.Fence
		finished bool // the tenant is erased, not only its knowledge bases
		err      error
	}
)

// purgeHost is what the purger needs of the grain.
type purgeHost interface {
	publishSettings(then func())
	dropParts()
}

// purger erases a deleted tenant. It holds the progress of the purge in this activation.
type purger struct {
	*base
	host purgeHost

	running   bool
	finishing bool // the tenant itself is being erased; no decision is made
	erasedAt  time.Time
	timer     *time.Timer // sends the next purgeMsg
	cancel    func()      // cancels the running step
}

// abort stops the timer and the running step.
func (p *purger) abort() {
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.cancel != nil {
		p.cancel()
	}
}

// startWhenDue starts or resumes a purge that is due, or schedules a check for later.
func (p *purger) startWhenDue() {
	if !p.CanDecide() || p.running {
		return
	}
	at := p.tenant.PurgeAt()
	switch {
	case at.IsZero():
		return
	case p.tenant.State() == tenant.StatePurging:
		p.start()
		return
	case p.cfg.Now().Before(at):
		p.schedule(at.Sub(p.cfg.Now()))
		return
	}
	p.running = true
	w, err := p.Enqueue(tenantState{p.tenant}, grain.System, p.tenant.Purge(p.cfg.Now()))
	if err != nil {
		return
	}
	w.Done = func(err error) {
		p.running = false
		if err == nil {
			p.host.publishSettings(func() { p.Tell(&purgeMsg{}) })
		}
	}
	p.Flush()
}

// schedule checks again after a delay, or after a day at the latest.
func (p *purger) schedule(after time.Duration) {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer = time.AfterFunc(min(max(after, time.Millisecond), 24*time.Hour), func() { p.Tell(&purgeMsg{}) })
}

// start erases the knowledge bases in the background. They unregister as they go, so the tenant's
// journal stays writable until they are done.
func (p *purger) start() {
	p.running = true
	fence := p.Fence()
	p.runStep(func(ctx context.Context) { p.Tell(&purgedMsg{fence: fence, err: p.purgeKnowledgeBases(ctx)}) })
}

func (p *purger) runStep(work func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), purgeTimeout)
	p.cancel = cancel
	go func() {
		defer cancel()
		work(ctx)
	}()
}

// finish erases the tenant itself. The grain makes no more decisions meanwhile.
func (p *purger) finish() {
	p.finishing = true
	if !p.AllCommitted() {
		p.AfterCommitted(func(err error) {
			if err == nil {
				p.finish()
			}
		})
		return
	}
	fence, last := p.Fence(), p.SnapshotPosition()
	blank := p.tenant.PurgeTombstone()
	purgingState := blank.Freeze()
	p.erasedAt = p.cfg.Now()
	blank.ResetTo(last.Seq, p.erasedAt)
	freedState := blank.Freeze()
	p.runStep(func(ctx context.Context) {
		p.Tell(&purgedMsg{fence: fence, finished: true, err: p.eraseSelf(ctx, fence, last, purgingState, freedState)})
	})
}

// eraseSelf destroys the keys and erases the journal, between two snapshots at its head. The first
// snapshot holds only the purging state. A successor that takes over midway therefore continues the purge,
// and never shows leftovers to a new tenant of the same name.
func (p *purger) eraseSelf(
	ctx context.Context,
	fence storeapi.Fence,
	last storeapi.Snapshot,
	purgingState, freedState func() ([]byte, error),
) error {
	save := func(encode func() ([]byte, error)) error {
		state, err := encode()
		if err != nil {
			return err
		}
		return p.cfg.Store.SaveSnapshot(ctx, fence, storeapi.Snapshot{
			Seq:   last.Seq,
			State: state,
			Hash:  last.Hash,
			Blank: true,
		})
	}
	if err := save(purgingState); err != nil {
		return err
	}
	if p.cfg.Vectors != nil { // late writes of knowledge bases that are already erased
		if err := p.cfg.Vectors.EraseTenantPoints(ctx, p.ID().Tenant); err != nil {
			return err
		}
	}
	request := p.findDeleteRequest(ctx, last.Seq)
	if p.cfg.Shredder != nil {
		if err := p.cfg.Shredder.Destroy(ctx, p.ID().Tenant); err != nil {
			return err
		}
	}
	// This follows the keys, so nothing that a new tenant of this name could read can be added afterwards.
	if err := p.cfg.TTLStore.ClearEntries(ctx, p.ID().Tenant); err != nil {
		return err
	}
	receipt, err := p.signReceipt(ctx, request, last)
	if err != nil {
		return err
	}
	err = p.cfg.Store.Append(ctx, fence, storeapi.Batch{
		Head:         last.Seq,
		DropReceipts: true,
		AddReceipts:  []storeapi.Receipt{receipt},
	})
	if err != nil {
		return err
	}
	if p.cfg.Usage != nil {
		if err := p.cfg.Usage.EndUsage(ctx, fence, p.erasedAt); err != nil {
			return err
		}
	}
	if err := p.cfg.Store.EndTenant(ctx, fence); err != nil {
		return err
	}
	// Erasing the journal also removes the wake-up row, so it must follow all other steps.
	if err := p.cfg.Store.Erase(ctx, fence); err != nil {
		return err
	}
	return save(freedState)
}

// purgeKnowledgeBases deletes every knowledge base and waits for its erasure. It lists owner rows, which
// also cover knowledge bases that never registered, and repeats until a pass finds none left.
func (p *purger) purgeKnowledgeBases(ctx context.Context) error {
	for {
		left, err := p.purgePass(ctx)
		if err != nil {
			return err
		}
		if left == 0 {
			return p.purgeUploads(ctx)
		}
		if err := grain.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// purgeUploads deletes the blobs of files, and uploads that no document claimed. An upload still in
// progress becomes unreadable when the keys are destroyed next.
func (p *purger) purgeUploads(ctx context.Context) error {
	for _, owner := range []storeapi.Identity{p.ID(), {Tenant: p.ID().Tenant}} {
		blobs, err := storeio.ListAll(func(after string) ([]string, error) {
			return p.cfg.Blobs.ClaimedBlobs(ctx, owner, after, storeio.PageSize)
		})
		if err == nil {
			err = p.cfg.Blobs.DeleteBlobs(ctx, p.ID().Tenant, blobs)
		}
		if err != nil {
			return err
		}
	}
	return p.cfg.Store.PurgeDeleted(ctx, p.ID())
}

// purgePass visits each knowledge base once and counts those that are not erased yet.
func (p *purger) purgePass(ctx context.Context) (left int, err error) {
	q := storeapi.OwnerQuery{Kind: grain.KindKB, Tenant: p.ID().Tenant, Limit: purgePage}
	for {
		page, err := p.cfg.Directory.Owners(ctx, q)
		if err != nil {
			return left, err
		}
		for _, o := range page {
			gone, err := p.purgeKnowledgeBase(ctx, o.Identity.ID)
			if err != nil {
				return left, err
			}
			if !gone {
				left++
			}
			q.After = o.Identity
		}
		if len(page) < purgePage {
			return left, nil
		}
	}
}

// purgeKnowledgeBase deletes a knowledge base and reports whether it is erased.
func (p *purger) purgeKnowledgeBase(ctx context.Context, id string) (gone bool, err error) {
	_, err = grain.AskKB(
		ctx,
		p.cfg.Asker,
		p.ID().Tenant,
		id,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
		},
	)
	if err != nil && !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
		return false, err
	}
	_, err = grain.AskKB(
		ctx,
		p.cfg.Asker,
		p.ID().Tenant,
		id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Erased{Erased: &nodev1.CheckErased{}}},
	)
	if apierror.Is(err, apierror.ReasonUnavailable) {
		return false, nil
	}
	return err == nil, err
}

// receive continues, retries or completes the purge.
func (p *purger) receive(m *purgedMsg) {
	if m.fence != p.Fence() || !p.Active() || p.Err() != nil {
		return
	}
	if m.err == nil && !m.finished {
		p.finish()
		return
	}
	p.running, p.finishing = false, false
	switch {
	case errors.Is(m.err, storeapi.ErrFenced):
		p.Tell(&grain.FenceLost{Fence: m.fence})
	case m.err != nil:
		p.cfg.counts.purgeFailures.Add(1)
		p.Log().Warn("tenant erasure failed; will retry", "error", m.err)
		p.schedule(purgeRetry)
	default:
		p.cfg.counts.erasedTenants.Add(1)
		p.Log().Info("tenant erased")
		p.tenant.ResetTo(p.tenant.Revision(), p.erasedAt)
		p.MarkJournalErased(p.Committed())
		p.host.dropParts()
	}
}
