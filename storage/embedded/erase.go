package embedded

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
)

// eraseRows bounds what one step of an erasure removes.
const eraseRows = 256

// Erase implements storeapi.Store. One commit makes everything invisible, and the rows are then deleted in
// batches. A snapshot at the head is retained, because the owner saved it to record the erasure. If Erase fails
// halfway, another call or the next start finishes it. The grain's blobs become unclaimed, so those that were
// not deleted are garbage collected.
func (s *Store) Erase(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	var below int64 // generation of the erasure
	err := s.write(ctx, f.Identity.Tenant, stepCost, func(t *txn) error {
		below = s.newGen()
		return markErased(t, f)
	})
	if err != nil {
		return err
	}
	return s.purgeGrain(context.WithoutCancel(ctx), f.Identity, below)
}

// PurgeDeleted implements storeapi.Store. It needs no fence, because nothing that it removes can
// become visible again.
func (s *Store) PurgeDeleted(ctx context.Context, id storeapi.Identity) error {
	if err := checkIdentity(id); err != nil {
		return err
	}
	if s.pins.holdsDeleted(id.Tenant) {
		return storeapi.ErrBackupRunning
	}
	var current int64
	err := s.read.row(ctx, `SELECT coalesce(max(gen), 0) FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		[]any{id.Tenant, id.Kind, id.ID}, &current)
	if err == nil && current > 0 {
		err = s.purgeParts(ctx, id, 0, current)
	}
	if err == nil {
		err = s.files.sweepIfNeeded(func() error { return s.collectFiles(ctx) })
	}
	if err != nil {
		return err
	}
	if s.pins.holdsDeleted(id.Tenant) { // the sweep may have deferred a removal
		return storeapi.ErrBackupRunning
	}
	return s.files.closeDeleted(id)
}

// EndTenant implements storeapi.Store.
func (s *Store) EndTenant(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	return s.write(ctx, f.Identity.Tenant, stepCost, func(t *txn) error {
		n, err := t.execCount(`
			UPDATE owner SET former = head WHERE tenant = ?1 AND EXISTS (SELECT 1 FROM owner o
				WHERE o.tenant = ?1 AND o.kind = ?2 AND o.id = ?3 AND o.epoch = ?4 AND o.activation = ?5 AND o.released = 0)`, fenceArgs(f)...)
		if err == nil && n == 0 {
			err = fenced(f)
		}
		return err
	})
}

func markErased(t *txn, f storeapi.Fence) error {
	id := f.Identity
	n, err := t.execCount(`
		UPDATE owner SET erased = head, anchor = hash, erasures = erasures + 1, purging = 1
		WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND epoch = ?4 AND activation = ?5 AND released = 0`, fenceArgs(f)...)
	if err != nil {
		return err
	}
	if n == 0 {
		return fenced(f)
	}
	for _, query := range []string{
		`DELETE FROM snapshots WHERE tenant = ?1 AND kind = ?2 AND id = ?3
			AND seq <> (SELECT erased FROM owner WHERE tenant = ?1 AND kind = ?2 AND id = ?3)`,
		`DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		`DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 || '/' || ?3`,
		`DELETE FROM snapshots WHERE tenant = ?1 AND kind = ?2 || '/' || ?3`,
		`DELETE FROM wakeups WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND key <> '` + storeapi.WakeErasing + `'`,
		`DELETE FROM dead_letters WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		`DELETE FROM counters WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		`DELETE FROM files WHERE tenant = ?1 AND ?2 = 'tenant' AND ?3 <> ''`,
		`DELETE FROM file_uses WHERE tenant = ?1 AND (?2 = 'tenant' OR ?2 = 'kb' AND kb = ?3)`,
		`UPDATE blobs SET owner_kind = '', owner_id = '' WHERE tenant = ?1 AND owner_kind = ?2 AND owner_id = ?3`,
	} {
		if err := t.exec(query, id.Tenant, id.Kind, id.ID); err != nil {
			return err
		}
	}
	return nil
}

// purgeGrain deletes the rows that an erasure has hidden. It needs no fence, because nobody can see them any
// more.
func (s *Store) purgeGrain(ctx context.Context, id storeapi.Identity, below int64) error {
	if err := s.purgeParts(ctx, id, 0, below); err != nil {
		return err
	}
	return s.inSteps(ctx, id.Tenant, func(t *txn) (bool, error) { return purgeStep(t, id) })
}

func purgeStep(t *txn, id storeapi.Identity) (more bool, err error) {
	events, err := t.execCount(`
		DELETE FROM events WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND seq IN (
			SELECT e.seq FROM events e WHERE e.tenant = ?1 AND e.kind = ?2 AND e.id = ?3
			  AND e.seq <= (SELECT o.erased FROM owner o WHERE o.tenant = ?1 AND o.kind = ?2 AND o.id = ?3)
			ORDER BY e.seq LIMIT ?4)`,
		id.Tenant, id.Kind, id.ID, eraseRows)
	if err != nil {
		return false, err
	}
	keys, err := t.execCount(`
		DELETE FROM idempotency WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND (principal, method, key) IN (
			SELECT i.principal, i.method, i.key FROM idempotency i
			JOIN owner o ON o.tenant = i.tenant AND o.kind = i.kind AND o.id = i.id AND o.erasures <> i.erasures
			WHERE i.tenant = ?1 AND i.kind = ?2 AND i.id = ?3 LIMIT ?4)`,
		id.Tenant, id.Kind, id.ID, eraseRows)
	if err != nil {
		return false, err
	}
	if events == eraseRows || keys == eraseRows {
		return true, nil
	}
	return false, t.exec(`UPDATE owner SET purging = 0 WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		id.Tenant, id.Kind, id.ID)
}
