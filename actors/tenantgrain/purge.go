package tenantgrain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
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
		fence    journal.Fence
		finished bool // the tenant is erased, not only its knowledge bases
		err      error
	}
)

// purgeState is the progress of a purge in this activation.
type purgeState struct {
	running   bool
	finishing bool // the tenant itself is being erased; no decision is made
	erasedAt  time.Time
	timer     *time.Timer // sends the next purgeMsg
	cancel    func()      // cancels the running step
}

// abort stops the timer and the running step.
func (p *purgeState) abort() {
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.cancel != nil {
		p.cancel()
	}
}

// purgeWhenDue starts or resumes a purge that is due, or schedules a check for later.
func (g *tenantGrain) purgeWhenDue() {
	if !g.CanDecide() || g.purge.running {
		return
	}
	at := g.tenant.PurgeAt()
	switch {
	case at.IsZero():
		return
	case g.tenant.State() == tenant.StatePurging:
		g.startPurge()
		return
	case g.cfg.Now().Before(at):
		g.schedulePurge(at.Sub(g.cfg.Now()))
		return
	}
	g.purge.running = true
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, g.tenant.Purge(g.cfg.Now()))
	if err != nil {
		return
	}
	w.Done = func(err error) {
		g.purge.running = false
		if err == nil {
			g.publishSettings(func() { g.Tell(&purgeMsg{}) })
		}
	}
	g.Flush()
}

// schedulePurge checks again after a delay, or after a day at the latest.
func (g *tenantGrain) schedulePurge(after time.Duration) {
	if g.purge.timer != nil {
		g.purge.timer.Stop()
	}
	g.purge.timer = time.AfterFunc(min(max(after, time.Millisecond), 24*time.Hour), func() { g.Tell(&purgeMsg{}) })
}

// startPurge erases the knowledge bases in the background. They unregister as they go, so the tenant's
// journal stays writable until they are done.
func (g *tenantGrain) startPurge() {
	g.purge.running = true
	fence := g.Fence()
	g.runPurgeStep(func(ctx context.Context) { g.Tell(&purgedMsg{fence: fence, err: g.purgeKnowledgeBases(ctx)}) })
}

func (g *tenantGrain) runPurgeStep(work func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), purgeTimeout)
	g.purge.cancel = cancel
	go func() {
		defer cancel()
		work(ctx)
	}()
}

// finishPurge erases the tenant itself. The grain makes no more decisions meanwhile.
func (g *tenantGrain) finishPurge() {
	g.purge.finishing = true
	if !g.AllCommitted() {
		g.AfterCommitted(func(err error) {
			if err == nil {
				g.finishPurge()
			}
		})
		return
	}
	fence, last := g.Fence(), g.SnapshotPosition()
	blank := g.tenant.PurgeTombstone()
	purgingState := blank.Freeze()
	g.purge.erasedAt = g.cfg.Now()
	blank.ResetTo(last.Seq, g.purge.erasedAt)
	freedState := blank.Freeze()
	g.runPurgeStep(func(ctx context.Context) {
		g.Tell(&purgedMsg{fence: fence, finished: true, err: g.eraseSelf(ctx, fence, last, purgingState, freedState)})
	})
}

// eraseSelf destroys the keys and erases the journal, between two snapshots at its head. The first
// snapshot holds only the purging state. A successor that takes over midway therefore continues the purge,
// and never shows leftovers to a new tenant of the same name.
func (g *tenantGrain) eraseSelf(ctx context.Context, fence journal.Fence, last journal.Snapshot, purgingState, freedState func() ([]byte, error)) error {
	save := func(encode func() ([]byte, error)) error {
		state, err := encode()
		if err != nil {
			return err
		}
		return g.cfg.Store.SaveSnapshot(ctx, fence, journal.Snapshot{Seq: last.Seq, State: state, Hash: last.Hash, Blank: true})
	}
	if err := save(purgingState); err != nil {
		return err
	}
	if g.cfg.Vectors != nil { // late writes of knowledge bases that are already erased
		if err := g.cfg.Vectors.DeleteTenantPoints(ctx, g.ID().Tenant); err != nil {
			return err
		}
	}
	request := g.findDeleteRequest(ctx, last.Seq)
	if g.cfg.Shredder != nil {
		if err := g.cfg.Shredder.Destroy(ctx, g.ID().Tenant); err != nil {
			return err
		}
	}
	// This follows the keys, so nothing that a new tenant of this name could read can be added afterwards.
	if err := g.cfg.TTLStore.ClearEntries(ctx, g.ID().Tenant); err != nil {
		return err
	}
	receipt, err := g.purgeReceipt(ctx, request, last)
	if err != nil {
		return err
	}
	err = g.cfg.Store.Append(ctx, fence, journal.Batch{Head: last.Seq, DropReceipts: true, AddReceipts: []journal.Receipt{receipt}})
	if err != nil {
		return err
	}
	if g.cfg.Usage != nil {
		if err := g.cfg.Usage.EndUsage(ctx, fence, g.purge.erasedAt); err != nil {
			return err
		}
	}
	if err := g.cfg.Store.EndTenant(ctx, fence); err != nil {
		return err
	}
	// Erasing the journal also removes the wake-up row, so it must follow all other steps.
	if err := g.cfg.Store.Erase(ctx, fence); err != nil {
		return err
	}
	return save(freedState)
}

// purgeKnowledgeBases deletes every knowledge base and waits for its erasure. It lists owner rows, which
// also cover knowledge bases that never registered, and repeats until a pass finds none left.
func (g *tenantGrain) purgeKnowledgeBases(ctx context.Context) error {
	for {
		left, err := g.purgePass(ctx)
		if err != nil {
			return err
		}
		if left == 0 {
			return g.purgeUploads(ctx)
		}
		if err := grain.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// purgeUploads deletes the blobs of files, and uploads that no document claimed. An upload still in
// progress becomes unreadable when the keys are destroyed next.
func (g *tenantGrain) purgeUploads(ctx context.Context) error {
	for _, owner := range []journal.Identity{g.ID(), {Tenant: g.ID().Tenant}} {
		blobs, err := storeio.ListAll(func(after string) ([]string, error) {
			return g.cfg.Blobs.ClaimedBlobs(ctx, owner, after, storeio.PageSize)
		})
		for _, b := range blobs {
			if err == nil {
				err = g.cfg.Blobs.DeleteBlob(ctx, g.ID().Tenant, b)
			}
		}
		if err != nil {
			return err
		}
	}
	return g.cfg.Store.PurgeDeleted(ctx, g.ID())
}

// purgePass visits each knowledge base once and counts those that are not erased yet.
func (g *tenantGrain) purgePass(ctx context.Context) (left int, err error) {
	q := journal.OwnerQuery{Kind: grain.KindKB, Tenant: g.ID().Tenant, Limit: purgePage}
	for {
		page, err := g.cfg.Directory.Owners(ctx, q)
		if err != nil {
			return left, err
		}
		for _, o := range page {
			gone, err := g.purgeKnowledgeBase(ctx, o.Identity.ID)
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
func (g *tenantGrain) purgeKnowledgeBase(ctx context.Context, id string) (gone bool, err error) {
	ask := func(m *nodev1.KnowledgeBaseCall) error {
		ctx, cancel := context.WithTimeout(ctx, grain.AskTimeout)
		defer cancel()
		m.Header = grain.InternalHeader(g.ID().Tenant)
		r, err := g.cfg.Asker.Ask(ctx, grain.KindKB, g.ID().Tenant, id, m)
		if err != nil {
			return err
		}
		if e := r.(*nodev1.KnowledgeBaseReply).GetError(); e != nil {
			return wire.ErrorOf(e)
		}
		return nil
	}
	err = ask(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}}})
	if err != nil && !kb.Is(err, kb.ReasonKnowledgeBaseNotFound) {
		return false, err
	}
	err = ask(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Erased{Erased: &nodev1.CheckErased{}}})
	if kb.Is(err, kb.ReasonUnavailable) {
		return false, nil
	}
	return err == nil, err
}

// onPurgeResult continues, retries or completes the purge.
func (g *tenantGrain) onPurgeResult(m *purgedMsg) {
	if m.fence != g.Fence() || !g.Active() || g.Err() != nil {
		return
	}
	if m.err == nil && !m.finished {
		g.finishPurge()
		return
	}
	g.purge.running, g.purge.finishing = false, false
	switch {
	case errors.Is(m.err, journal.ErrFenced):
		g.Tell(&grain.FenceLost{Fence: m.fence})
	case m.err != nil:
		g.cfg.counts.purgeFailures.Add(1)
		g.Log().Warn("tenant erasure failed; will retry", "error", m.err)
		g.schedulePurge(purgeRetry)
	default:
		g.cfg.counts.erasedTenants.Add(1)
		g.Log().Info("tenant erased")
		g.tenant.ResetTo(g.tenant.Revision(), g.purge.erasedAt)
		g.MarkJournalErased(g.Committed())
		g.counters, g.rates, g.keyUses, g.drafts, g.subscribers, g.storage, g.files = nil, nil, nil, nil, nil, nil, nil
		g.deliveries.Reset()
	}
}
