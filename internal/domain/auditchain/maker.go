package auditchain

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Store reads a tenant's audit log and stores its checkpoints.
type Store interface {
	storeapi.AuditStore
	storeapi.Directory
	Events(ctx context.Context, id storeapi.Identity, after int64, limit int) ([]storeapi.Event, error)
	LoadSnapshot(ctx context.Context, id storeapi.Identity) (storeapi.Snapshot, error)
	Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error)
}

const pageSize = 500

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Checkpointer creates checkpoints. It is safe for concurrent use on any number of nodes, because the
// store accepts each checkpoint number once.
type Checkpointer struct {
	Store  Store
	Signer *Signer
	Now    func() time.Time // nil is time.Now
}

// Make creates a tenant's next checkpoint if anything changed, and returns the latest one; ok is
// false if there is none. If the audit log contradicts the last checkpoint, Make signs nothing and
// returns storeapi.ErrChain.
func (m *Checkpointer) Make(ctx context.Context, tenant string) (c storeapi.Checkpoint, ok bool, err error) {
	for range 5 {
		var last storeapi.Checkpoint
		last, before, err := m.loadState(ctx, tenant)
		if err != nil {
			return c, false, err
		}
		next, changed, err := m.next(ctx, tenant, last, before, retirement{})
		if err != nil || !changed {
			return last, last.Number > 0, err
		}
		if err = m.Store.PutCheckpoint(ctx, next); err == nil {
			return next, true, nil
		}
		if !errors.Is(err, storeapi.ErrCheckpoint) {
			return c, false, err
		}
	}
	return c, false, fmt.Errorf("%w: tenant %s", storeapi.ErrCheckpoint, tenant)
}

// state is the cumulative content of all checkpoints up to the last.
type state struct {
	heads  heads
	fullAt int64
	time   time.Time
	base   int64
	ended  heads  // fully removed streams that are still tracked
	recent []Head // those that ended since the last full checkpoint
}

// apply folds the next checkpoint into the state.
func (s *state) apply(b body) {
	for _, h := range b.Ended {
		delete(s.heads, h.Chain)
		s.ended[h.Chain] = h
	}
	for _, h := range b.Heads {
		s.heads[h.Chain] = h
		delete(s.ended, h.Chain)
	}
	if s.base = b.Base; b.Number == b.FullAt {
		s.recent = nil
	} else {
		s.recent = append(s.recent, b.Ended...)
	}
}

// loadState reads the last checkpoint and the cumulative state at it.
func (m *Checkpointer) loadState(ctx context.Context, tenant string) (last storeapi.Checkpoint, s state, err error) {
	s.heads, s.ended = heads{}, heads{}
	head, err := m.Store.CheckpointHead(ctx, tenant)
	if err != nil || head.Seq == 0 {
		return last, s, err
	}
	page, err := m.Store.Checkpoints(ctx, tenant, head.Seq-1, 1)
	if err != nil {
		return last, s, err
	}
	if len(page) == 0 || page[0].Number != head.Seq || !bytes.Equal(HashOf(page[0]), head.Hash) {
		return last, s, fmt.Errorf("%w: checkpoint %d of tenant %s does not match its recorded hash",
			storeapi.ErrChain, head.Seq, tenant)
	}
	last = page[0]
	b, err := parseBody(last)
	if err != nil {
		return last, s, err
	}
	s.fullAt, s.time = b.FullAt, b.Time
	for after := b.FullAt - 1; after < last.Number; {
		if page, err = m.Store.Checkpoints(ctx, tenant, after, pageSize); err != nil {
			return last, s, err
		}
		if len(page) == 0 || page[0].Number != after+1 {
			return last, s, fmt.Errorf("%w: checkpoint %d of tenant %s is missing", storeapi.ErrChain, after+1, tenant)
		}
		for _, c := range page {
			if b, err = parseBody(c); err != nil {
				return last, s, err
			}
			s.apply(b)
			if after = c.Number; after == last.Number {
				break
			}
		}
	}
	if !bytes.Equal(s.heads.root(), b.Root) {
		return last, s, fmt.Errorf("%w: the checkpoints of tenant %s are inconsistent", storeapi.ErrChain, tenant)
	}
	return last, s, nil
}

// next makes the checkpoint after last; changed is false when there is nothing new.
func (m *Checkpointer) next(
	ctx context.Context,
	tenant string,
	last storeapi.Checkpoint,
	before state,
	r retirement,
) (c storeapi.Checkpoint, changed bool, err error) {
	now, err := m.currentHeads(ctx, tenant)
	if err != nil {
		return c, false, err
	}
	all := maps.Clone(before.heads) // a missing chain is kept, so that verification detects its absence
	var changedHeads, ended []Head
	for _, chain := range sortedKeys(now) {
		h, was := now[chain], before.heads[chain]
		if over, there := before.ended[chain]; there && h.Seq <= over.Seq {
			continue // about to be deleted
		}
		r.setAnchor(&h, was, before.ended[chain])
		if sameHead(h, was) && !r.ends[chain] {
			continue
		}
		if err := m.checkContinuity(ctx, tenant, was, h); err != nil {
			return c, false, err
		}
		if r.ends[chain] && h.Seq == h.Erased {
			delete(all, chain)
			ended = append(ended, h)
			continue
		}
		all[chain] = h
		changedHeads = append(changedHeads, h)
	}
	if len(changedHeads)+len(ended) == 0 && r.base <= before.base {
		return c, false, nil
	}
	b := body{
		Tenant: tenant,
		Number: last.Number + 1,
		Time:   m.now().Truncate(time.Microsecond),
		FullAt: before.fullAt,
		Heads:  changedHeads,
		Chains: len(all),
		Root:   all.root(),
		Ended:  ended,
		Base:   max(r.base, before.base),
	}
	if last.Number > 0 {
		b.Prev = HashOf(last)
	}
	if b.Time.Before(before.time) {
		b.Time = before.time // tolerate clock skew between nodes
	}
	if last.Number == 0 || b.Number-b.FullAt >= fullEvery {
		b.FullAt, b.Heads, b.Ended = b.Number, nil, append(slices.DeleteFunc(before.recent, func(h Head) bool {
			_, again := all[h.Chain]
			return again
		}), ended...)
		for _, chain := range sortedKeys(all) {
			b.Heads = append(b.Heads, all[chain])
		}
	}
	c = storeapi.Checkpoint{Tenant: tenant, Number: b.Number, KeyID: m.Signer.id()}
	if c.Body, err = json.Marshal(b); err != nil {
		return c, false, err
	}
	c.Signature = m.Signer.sign(c.Body)
	c.Hash = HashOf(c)
	return c, true, nil
}

func (m *Checkpointer) now() time.Time {
	if m.Now == nil {
		return time.Now().UTC()
	}
	return m.Now().UTC()
}

// currentHeads reads the heads of all chains.
func (m *Checkpointer) currentHeads(ctx context.Context, tenant string) (heads, error) {
	out := heads{}
	err := eachOwner(ctx, m.Store, tenant, func(o storeapi.Owner) error {
		if o.Head > 0 {
			out[journalChain(o.Identity)] = Head{
				Chain:  journalChain(o.Identity),
				Seq:    o.Head,
				Hash:   o.Hash,
				Erased: o.Erased,
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = eachStream(ctx, m.Store, tenant, func(s storeapi.StreamHead) error {
		out[streamChain(s.Stream)] = Head{Chain: streamChain(s.Stream), Seq: s.Seq, Hash: s.Hash}
		return nil
	})
	return out, err
}

// checkContinuity verifies that a chain still contains the link recorded in the last checkpoint.
func (m *Checkpointer) checkContinuity(ctx context.Context, tenant string, was, now Head) error {
	if was.Seq == 0 {
		return nil
	}
	broken := fmt.Errorf("%w: %s of tenant %s does not continue from the last checkpoint",
		storeapi.ErrChain, was.Chain, tenant)
	if now.Seq < was.Seq || now.Erased < was.Erased {
		return broken
	}
	if now.Erased >= was.Seq {
		return nil
	}
	hash, err := m.hashAt(ctx, tenant, was)
	if err != nil || bytes.Equal(hash, was.Hash) {
		return err
	}
	if strings.HasPrefix(was.Chain, journalPrefix) { // the journal may have been erased concurrently
		if o, err := m.Store.Owner(ctx, identityOf(tenant, was.Chain)); err != nil || o.Erased >= was.Seq {
			return err
		}
	}
	return broken
}

// identityOf returns the grain that owns a journal chain.
func identityOf(scope, chain string) storeapi.Identity {
	tenant, _ := storeapi.ParseAuditScope(scope)
	kind, id, _ := strings.Cut(strings.TrimPrefix(chain, journalPrefix), "/")
	return storeapi.Identity{Kind: kind, Tenant: tenant, ID: id}
}

func (m *Checkpointer) hashAt(ctx context.Context, tenant string, h Head) ([]byte, error) {
	if stream, ok := strings.CutPrefix(h.Chain, accessesPrefix); ok {
		page, err := m.Store.StreamAccesses(ctx, tenant, stream, h.Seq-1, 1)
		if err != nil || len(page) == 0 || page[0].Seq != h.Seq {
			return nil, err
		}
		return page[0].Hash, nil
	}
	page, err := m.Store.Events(ctx, identityOf(tenant, h.Chain), h.Seq-1, 1)
	if err != nil || len(page) == 0 || page[0].Seq != h.Seq {
		return nil, err
	}
	return page[0].Hash, nil
}

// eachOwner visits the grains of a tenant. The tenant "" has none. The first tenant of a name
// includes the journals of its successors, because they continue the same chains. A later tenant
// includes only journals that extend beyond its predecessors' events.
func eachOwner(ctx context.Context, s storeapi.Directory, scope string, do func(storeapi.Owner) error) error {
	if scope == "" {
		return nil
	}
	tenant, since := storeapi.ParseAuditScope(scope)
	for q := (storeapi.OwnerQuery{Tenant: tenant, Limit: pageSize}); ; {
		page, err := s.Owners(ctx, q)
		if err != nil {
			return err
		}
		for _, o := range page {
			if !since.IsZero() && o.Head <= o.Former {
				continue
			}
			if err := do(o); err != nil {
				return err
			}
		}
		if len(page) < pageSize {
			return nil
		}
		q.After = page[len(page)-1].Identity
	}
}

func eachStream(ctx context.Context, s storeapi.AuditStore, tenant string, do func(storeapi.StreamHead) error) error {
	for after := ""; ; {
		page, err := s.Streams(ctx, tenant, after, pageSize)
		if err != nil {
			return err
		}
		for _, h := range page {
			if err := do(h); err != nil {
				return err
			}
		}
		if len(page) < pageSize {
			return nil
		}
		after = page[len(page)-1].Stream
	}
}

// Last returns the last checkpoint of a tenant; ok is false when there is none.
func Last(ctx context.Context, s storeapi.AuditStore, tenant string) (c storeapi.Checkpoint, ok bool, err error) {
	head, err := s.CheckpointHead(ctx, tenant)
	if err != nil || head.Seq == 0 {
		return c, false, err
	}
	page, err := s.Checkpoints(ctx, tenant, head.Seq-1, 1)
	switch {
	case err != nil:
		return c, false, err
	case len(page) == 0:
		return c, false, fmt.Errorf("%w: checkpoint %d of tenant %s is missing", storeapi.ErrChain, head.Seq, tenant)
	}
	return page[0], true, nil
}
