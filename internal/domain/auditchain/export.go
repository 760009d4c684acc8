package auditchain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Export passes a tenant's whole audit log to emit, in the order described at Item. With data,
// events include their payload, which may name documents. Otherwise, or if it has a secret, they include
// only its hash, which suffices for verification. Concurrent changes may or may not be included, and never make
// verification fail.
func Export(ctx context.Context, s Store, keys PublicKeys, tenant string, data bool, emit func(Item) error) error {
	x := &exporter{ctx: ctx, store: s, tenant: tenant, data: data, emit: emit}
	public, err := keys.PEM()
	if err != nil {
		return err
	}
	head, err := s.CheckpointHead(ctx, tenant)
	if err != nil {
		return err
	}
	err = x.put(Item{Header: &Header{
		Format:      Format,
		Tenant:      tenant,
		Time:        time.Now().UTC(),
		PublicKeys:  string(public),
		Checkpoints: head.Seq,
		Hash:        head.Hash,
	}})
	if err != nil {
		return err
	}
	if err := x.checkpoints(); err != nil {
		return err
	}
	if err := eachOwner(ctx, s, tenant, x.journal); err != nil {
		return err
	}
	if err := eachStream(ctx, s, tenant, x.stream); err != nil {
		return err
	}
	return x.put(Item{End: &End{Items: x.items}})
}

type exporter struct {
	ctx    context.Context
	store  Store
	tenant string
	data   bool
	emit   func(Item) error
	items  int64
}

func (x *exporter) put(i Item) error {
	if i.End == nil {
		x.items++
	}
	return x.emit(i)
}

// checkpoints exports the checkpoints, starting at the first retained one.
func (x *exporter) checkpoints() error {
	after := int64(0)
	last, ok, err := Last(x.ctx, x.store, x.tenant)
	if err != nil && !errors.Is(err, storeapi.ErrChain) {
		return err
	}
	if b, err := parseBody(last); ok && err == nil {
		after = max(b.Base-1, 0)
	}
	for {
		page, err := x.store.Checkpoints(x.ctx, x.tenant, after, pageSize)
		if err != nil {
			return err
		}
		for _, c := range page {
			if err := x.put(
				Item{Checkpoint: &Checkpoint{Number: c.Number, Body: c.Body, KeyID: c.KeyID, Signature: c.Signature}},
			); err != nil {
				return err
			}
			after = c.Number
		}
		if len(page) < pageSize {
			return nil
		}
	}
}

// journal exports one journal. The owner row is read before and after the events, so that
// concurrent appends and erasures can be distinguished from tampering.
func (x *exporter) journal(listed storeapi.Owner) error {
	begin := exportJournal(listed)
	snap, err := x.store.LoadSnapshot(x.ctx, listed.Identity)
	switch {
	case err == nil:
		begin.Snapshot, begin.SnapshotHash = snap.Seq, snap.Hash
	case errors.Is(err, storeapi.ErrCorrupt):
		if err := x.put(
			Item{Unreadable: &Unreadable{Chain: journalChain(listed.Identity) + " (snapshot)", Seq: listed.Head}},
		); err != nil {
			return err
		}
	case !errors.Is(err, storeapi.ErrNotFound):
		return err
	}
	if err := x.put(Item{Journal: begin}); err != nil {
		return err
	}
	redacted := make(unexplainedRedactions)
	for after := listed.Erased; ; {
		page, err := x.store.Events(x.ctx, listed.Identity, after, pageSize)
		if errors.Is(err, storeapi.ErrCorrupt) {
			page, err = x.skipUnreadable(listed, after)
		}
		if err != nil {
			return err
		}
		for _, e := range page {
			if err := x.put(Item{Event: exportEvent(e, x.data)}); err != nil {
				return err
			}
			redacted.observe(e)
			after = e.Seq
		}
		if len(page) == 0 {
			break
		}
	}
	now, err := x.store.Owner(x.ctx, listed.Identity)
	if errors.Is(err, storeapi.ErrNotFound) {
		now, err = listed, nil // deleted during the export; the next export reports it as missing
	}
	if err != nil {
		return err
	}
	for _, item := range redacted.items(now) {
		if err := x.put(item); err != nil {
			return err
		}
	}
	return x.put(Item{JournalEnd: exportJournal(now)})
}

// skipUnreadable re-reads a page that has undecryptable rows. It reports each of them and returns
// the next readable row.
func (x *exporter) skipUnreadable(o storeapi.Owner, after int64) ([]storeapi.Event, error) {
	for ; after < o.Head; after++ {
		page, err := x.store.Events(x.ctx, o.Identity, after, 1)
		if err == nil {
			return page, nil
		}
		if !errors.Is(err, storeapi.ErrCorrupt) {
			return nil, err
		}
		if err := x.put(Item{Unreadable: &Unreadable{Chain: journalChain(o.Identity), Seq: after + 1}}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (x *exporter) stream(h storeapi.StreamHead) error {
	if err := x.put(Item{Stream: &Stream{Stream: h.Stream, Seq: h.Seq, Hash: h.Hash}}); err != nil {
		return err
	}
	for after := int64(0); ; {
		page, err := x.store.StreamAccesses(x.ctx, x.tenant, h.Stream, after, storeapi.AccessBlockRecords)
		if damaged, ok := errors.AsType[*storeapi.DamagedBlockError](err); ok {
			after = damaged.Last
			err = x.put(Item{Unreadable: &Unreadable{Chain: streamChain(h.Stream), Seq: damaged.Last}})
		} else if len(page) == 0 {
			return err
		}
		if err != nil {
			return err
		}
		for _, a := range page {
			if err := x.put(Item{Access: exportAccess(a)}); err != nil {
				return err
			}
			after = a.Seq
		}
		if len(page) < storeapi.AccessBlockRecords && after >= h.Seq {
			return nil
		}
	}
}
