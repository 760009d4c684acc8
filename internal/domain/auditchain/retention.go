package auditchain

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Retention works in two steps. First, a signed checkpoint records up to where each stream is
// retired, the hash from which it continues, and the first retained checkpoint. An hour later,
// when exports that predate it have finished, the rows are deleted in bounded batches. Every step
// is idempotent and safe on several nodes, because only rows covered by a signed checkpoint are
// deleted.
//
// Records are retired only if their chain verifies from the previously retired position up to the
// last checkpoint, so a tampered audit log is left untouched.

const (
	retireGrace = time.Hour
	retireRows  = 2000                            // per delete statement
	verifyRows  = 5 * storeapi.AccessBlockRecords // per page of records
	retirePages = 40                              // pages of one stream's records, or of checkpoints, scanned per checkpoint
)

// retirement is the retention progress that the next checkpoint records.
type retirement struct {
	to   heads // per stream, the last retired position and its hash
	ends map[string]bool
	base int64
}

// setAnchor sets the position from which a stream's chain continues.
func (r retirement) setAnchor(h *Head, was, over Head) {
	if !strings.HasPrefix(h.Chain, accessesPrefix) {
		return
	}
	h.Erased, h.Anchor = was.Erased, was.Anchor
	if over.Seq > h.Erased { // the stream had ended and has new records
		h.Erased, h.Anchor = over.Seq, over.Hash
	}
	if to, there := r.to[h.Chain]; there && to.Seq > h.Erased {
		h.Erased, h.Anchor = to.Seq, to.Hash
	}
}

// Retire retires records older than before. more reports whether it should be called again
// immediately. Records that fail verification are kept, and storeapi.ErrChain is returned.
func (m *Checkpointer) Retire(ctx context.Context, tenant string, before time.Time) (more bool, err error) {
	last, s, err := m.loadState(ctx, tenant)
	if err != nil || last.Number == 0 {
		return false, err
	}
	settled, err := m.settledState(ctx, tenant, s.fullAt, last.Number)
	if err != nil {
		return false, err
	}
	if err := m.deleteRetired(ctx, tenant, settled); err != nil {
		return false, err
	}
	r, more, err := m.findExpired(ctx, tenant, s, before)
	if err != nil || len(r.to)+len(r.ends) == 0 && r.base <= s.base {
		return false, err
	}
	c, changed, err := m.next(ctx, tenant, last, s, r)
	if err != nil || !changed {
		return false, err
	}
	err = m.Store.PutCheckpoint(ctx, c)
	if errors.Is(err, storeapi.ErrCheckpoint) { // another node won; the next run continues
		return false, nil
	}
	return more, err
}

// settledState returns the state of the checkpoints that are old enough for every running export
// to know them.
func (m *Checkpointer) settledState(ctx context.Context, tenant string, from, to int64) (state, error) {
	s, until := state{heads: heads{}, ended: heads{}}, m.now().Add(-retireGrace)
	for after := from - 1; after < to; {
		page, err := m.Store.Checkpoints(ctx, tenant, after, pageSize)
		if err != nil || len(page) == 0 {
			return s, err
		}
		for _, c := range page {
			b, err := parseBody(c)
			if err != nil || b.Time.After(until) {
				return s, err
			}
			s.apply(b)
			after = c.Number
		}
	}
	return s, nil
}

// deleteRetired deletes the rows that s marks as retired.
func (m *Checkpointer) deleteRetired(ctx context.Context, tenant string, s state) error {
	for _, chain := range sortedKeys(s.heads) {
		if h := s.heads[chain]; h.Erased > 0 && strings.HasPrefix(chain, accessesPrefix) {
			if err := m.removeRecords(ctx, tenant, strings.TrimPrefix(chain, accessesPrefix), h.Erased); err != nil {
				return err
			}
		}
	}
	for _, chain := range sortedKeys(s.ended) {
		stream, h := strings.TrimPrefix(chain, accessesPrefix), s.ended[chain]
		if err := m.removeRecords(ctx, tenant, stream, h.Seq); err != nil {
			return err
		}
		if err := m.Store.DropStream(ctx, tenant, stream, h.Seq); err != nil {
			return err
		}
	}
	if s.base == 0 {
		return nil
	}
	return repeat(ctx, func() (bool, error) { return m.Store.RetireCheckpoints(ctx, tenant, s.base, retireRows) })
}

func (m *Checkpointer) removeRecords(ctx context.Context, tenant, stream string, upTo int64) error {
	first, err := m.Store.StreamAccesses(ctx, tenant, stream, 0, 1)
	if err != nil || len(first) == 0 || first[0].Seq > upTo {
		return err
	}
	return repeat(ctx, func() (bool, error) { return m.Store.RetireAccesses(ctx, tenant, stream, upTo, retireRows) })
}

func repeat(ctx context.Context, step func() (left bool, err error)) error {
	for {
		left, err := step()
		if err != nil || !left {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// findExpired finds the records older than before. more reports that the scan stopped early.
func (m *Checkpointer) findExpired(
	ctx context.Context,
	tenant string,
	s state,
	before time.Time,
) (r retirement, more bool, err error) {
	r = retirement{to: heads{}, ends: map[string]bool{}, base: s.base}
	err = eachStream(ctx, m.Store, tenant, func(stored storeapi.StreamHead) error {
		h, there := s.heads[streamChain(stored.Stream)]
		if !there {
			return nil
		}
		to, left, err := m.findExpiredRecords(ctx, tenant, stored.Stream, h, before)
		if err != nil {
			return err
		}
		more = more || left
		if to.Seq > h.Erased {
			r.to[h.Chain] = to
		}
		if to.Seq == h.Seq && stored.Seq == h.Seq {
			r.ends[h.Chain] = true
		}
		return nil
	})
	if err != nil {
		return r, false, err
	}
	base, left, err := m.findExpiredCheckpoints(ctx, tenant, s.base, before)
	r.base = max(base, r.base)
	return r, more || left, err
}

// findExpiredRecords verifies a stream from its retired position to the first unexpired record,
// but not beyond the checkpointed head h.
func (m *Checkpointer) findExpiredRecords(
	ctx context.Context,
	tenant, stream string,
	h Head,
	before time.Time,
) (to Head, left bool, err error) {
	chain := storeapi.Chain{Seq: h.Erased, Hash: h.Anchor}
	end := func() Head { return Head{Chain: h.Chain, Seq: chain.Seq, Hash: chain.Hash} }
	for range retirePages {
		page, err := m.Store.StreamAccesses(ctx, tenant, stream, chain.Seq, verifyRows)
		if err != nil {
			return to, false, err
		}
		for _, a := range page {
			if !a.Time.Before(before) || a.Seq > h.Seq {
				return end(), false, nil
			}
			if err := chain.FollowAccess(a); err != nil {
				return to, false, err
			}
			if a.Seq == h.Seq && !bytes.Equal(a.Hash, h.Hash) {
				return to, false, fmt.Errorf("%w: %s of tenant %s does not match the last checkpoint",
					storeapi.ErrChain, h.Chain, tenant)
			}
		}
		if len(page) == 0 { // a short page may precede a damaged block
			return end(), false, nil
		}
	}
	return end(), true, nil
}

// findExpiredCheckpoints returns the last expired full checkpoint, provided that none before it is missing.
func (m *Checkpointer) findExpiredCheckpoints(
	ctx context.Context,
	tenant string,
	base int64,
	before time.Time,
) (full int64, left bool, err error) {
	after, prev := max(base-1, 0), []byte(nil)
	for range retirePages {
		page, err := m.Store.Checkpoints(ctx, tenant, after, pageSize)
		if err != nil {
			return 0, false, err
		}
		for _, c := range page {
			b, err := parseBody(c)
			switch {
			case err != nil:
				return 0, false, err
			case c.Number != after+1, prev != nil && !bytes.Equal(b.Prev, prev):
				return 0, false, fmt.Errorf("%w: checkpoint %d of tenant %s is missing or was replaced",
					storeapi.ErrChain, after+1, tenant)
			case !b.Time.Before(before):
				return full, false, nil
			}
			full, after, prev = b.FullAt, c.Number, HashOf(c)
		}
		if len(page) < pageSize {
			return full, false, nil
		}
	}
	return full, true, nil
}
