package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
)

// ownerRow holds the fields of a grain's owner row that fenced operations need.
type ownerRow struct {
	head     int64
	erased   int64 // events up to here are erased
	erasures int64
}

// readOwnerRow reads the owner row in a transaction, or returns ErrFenced if f is not current.
func readOwnerRow(t *txn, f storeapi.Fence) (ownerRow, error) {
	var o ownerRow
	found, err := t.row(`
		SELECT head, erased, erasures FROM owner
		WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND epoch = ?4 AND activation = ?5 AND released = 0`,
		fenceArgs(f), &o.head, &o.erased, &o.erasures)
	if err == nil && !found {
		err = fenced(f)
	}
	return o, err
}

// SaveSnapshot implements storeapi.Store. A snapshot from before an erasure is ignored like any outdated one. A
// snapshot beyond the head is rejected.
func (s *Store) SaveSnapshot(ctx context.Context, f storeapi.Fence, snap storeapi.Snapshot) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	state, packed := s.codec.Pack(snap.State)
	sum := int64(s.codec.Sum(snap.State))
	return s.write(ctx, f.Identity.Tenant, 256+len(state), func(t *txn) error {
		o, err := readOwnerRow(t, f)
		switch {
		case err != nil:
			return err
		case snap.Seq > o.head || snap.Seq < 0:
			return fmt.Errorf("embedded: snapshot at %d, head of %s is %d", snap.Seq, f.Identity, o.head)
		case snap.Seq < o.erased:
			return nil
		}
		id := snap.StoredAs(f.Identity)
		stored, err := t.execCount(`
			INSERT INTO snapshots (tenant, kind, id, seq, packed, state_sum, state, hash)
			VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)
			ON CONFLICT (tenant, kind, id) DO UPDATE SET
				seq = excluded.seq, packed = excluded.packed,
				state_sum = excluded.state_sum, state = excluded.state, hash = excluded.hash
			WHERE excluded.seq >= snapshots.seq`,
			id.Tenant, id.Kind, id.ID, snap.Seq, packed, sum, blob(state), blob(snap.Hash))
		for _, name := range snap.Obsolete {
			if err == nil && stored > 0 {
				err = t.exec(`DELETE FROM snapshots WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
					id.Tenant, id.Shard(name).Kind, name)
			}
		}
		return err
	})
}

// LoadSnapshot implements storeapi.Store. It returns ErrCorrupt if the checksum does not match. The owner can
// then still replay all events.
func (s *Store) LoadSnapshot(ctx context.Context, id storeapi.Identity) (storeapi.Snapshot, error) {
	if err := checkIdentity(id); err != nil {
		return storeapi.Snapshot{}, err
	}
	var (
		snap   storeapi.Snapshot
		packed bool
		sum    uint32
		stored []byte
	)
	err := s.read.row(ctx, `
		SELECT seq, packed, state_sum, state, hash FROM snapshots
		WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		[]any{id.Tenant, id.Kind, id.ID}, &snap.Seq, &packed, &sum, &stored, &snap.Hash)
	if errors.Is(err, sql.ErrNoRows) {
		return storeapi.Snapshot{}, fmt.Errorf("%w: snapshot of %s", storeapi.ErrNotFound, id)
	}
	if err != nil {
		return storeapi.Snapshot{}, err
	}
	if snap.State, err = s.codec.Unpack(stored, packed, sum); err != nil {
		return storeapi.Snapshot{}, fmt.Errorf("state of %s at %d: %w", id, snap.Seq, err)
	}
	return snap, nil
}

// SnapshotParts implements storeapi.Store.
func (s *Store) SnapshotParts(ctx context.Context, id storeapi.Identity) ([]string, error) {
	return s.shardNames(ctx, `SELECT id FROM snapshots WHERE tenant = ?1 AND kind = ?2 ORDER BY id`, id)
}
