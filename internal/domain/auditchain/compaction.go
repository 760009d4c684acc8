package auditchain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Compact replaces a tenant's access records with blocks, as far as its last checkpoint covers them.
// It waits until a block is full or its records are a day old. It is safe on several nodes at once,
// and can be interrupted at any point.
//
// A stream's compaction stops before a block that would contain a broken link or a gap, and does not
// start if the stream contradicts the checkpoint. Compact then continues with the other streams, and
// returns storeapi.ErrChain.
func (m *Checkpointer) Compact(ctx context.Context, tenant string) error {
	var signed state
	var broken error
	err := eachStream(ctx, m.Store, tenant, func(stored storeapi.StreamHead) error {
		due, err := m.isCompactionDue(ctx, tenant, stored)
		if due && signed.heads == nil {
			if _, signed, err = m.loadState(ctx, tenant); err != nil {
				return err
			}
		}
		if h, covered := signed.heads[streamChain(stored.Stream)]; due && covered {
			err = m.compactStream(ctx, tenant, stored, h)
		}
		switch {
		case errors.Is(err, storeapi.ErrChain):
			broken = err
		case !errors.Is(err, storeapi.ErrCompacted): // otherwise another node was faster
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	return broken
}

// isCompactionDue spares quiet tenants the cost of loading their checkpoints.
func (m *Checkpointer) isCompactionDue(ctx context.Context, tenant string, stored storeapi.StreamHead) (bool, error) {
	if pending := stored.Seq - stored.Compacted; pending <= 0 || pending >= storeapi.AccessBlockRecords {
		return pending > 0, nil
	}
	first, err := m.Store.StreamAccesses(ctx, tenant, stored.Stream, stored.Compacted, 1)
	return len(first) > 0 && m.isOld(first[0].Time), err
}

func (m *Checkpointer) isOld(t time.Time) bool { return m.now().Sub(t) >= storeapi.AccessBlockSpan }

// compactStream compacts the records between the stream's last block, or its retired position, and
// its checkpointed head.
func (m *Checkpointer) compactStream(
	ctx context.Context,
	tenant string,
	stored storeapi.StreamHead,
	signed Head,
) error {
	if stored.Compacted >= signed.Seq {
		return nil
	}
	if err := m.checkContinuity(ctx, tenant, signed, signed); err != nil {
		return err
	}
	chain := storeapi.Chain{Seq: signed.Erased, Hash: signed.Anchor}
	if stored.Compacted > chain.Seq {
		hash, err := m.hashAt(ctx, tenant, Head{Chain: signed.Chain, Seq: stored.Compacted})
		if err != nil {
			return err
		}
		chain = storeapi.Chain{Seq: stored.Compacted, Hash: hash}
	}
	for chain.Seq < signed.Seq {
		page, err := m.Store.StreamAccesses(
			ctx,
			tenant,
			stored.Stream,
			chain.Seq,
			int(min(storeapi.AccessBlockRecords, signed.Seq-chain.Seq)),
		)
		if err != nil || len(page) == 0 {
			return err
		}
		block := withinBlockSpan(page)
		if len(block) == len(page) && len(block) < storeapi.AccessBlockRecords && !m.isOld(block[0].Time) {
			return nil
		}
		if err := m.Store.CompactAccesses(ctx, chain.Hash, block); err != nil {
			return err
		}
		chain = storeapi.Chain{Seq: block[len(block)-1].Seq, Hash: block[len(block)-1].Hash}
	}
	return nil
}

// withinBlockSpan returns the longest prefix whose times fit in one block. Times are not in order:
// a record has the time at which its call began.
func withinBlockSpan(records []storeapi.Access) []storeapi.Access {
	earliest, latest := records[0].Time, records[0].Time
	for i, a := range records {
		switch {
		case a.Time.Before(earliest):
			earliest = a.Time
		case a.Time.After(latest):
			latest = a.Time
		}
		if latest.Sub(earliest) > storeapi.AccessBlockSpan {
			return records[:i]
		}
	}
	return records
}
