package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// lockOwnerRow selects the owner row if the fence is current, and locks it until the transaction ends. A
// statement that waited for the lock checks the fence again.
const lockOwnerRow = `
	SELECT head, erased, erasures FROM owner
	WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND NOT released
	FOR UPDATE`

// fenceArgs are the parameters $1…$5 of every fenced statement.
func fenceArgs(f storeapi.Fence, more ...any) []any {
	return append([]any{f.Identity.Tenant, f.Identity.Kind, f.Identity.ID, f.Epoch, f.Activation}, more...)
}

const saveSnapshot = `WITH fenced AS (` + lockOwnerRow + `), put AS (
	INSERT INTO snapshots AS s (tenant, kind, id, seq, packed, state_sum, state, hash)
	SELECT $1, $11::text, $12::text, $6::bigint, $7::boolean, $8::bigint, $9::bytea, $10::bytea FROM fenced WHERE $6::bigint BETWEEN erased AND head
	ON CONFLICT (tenant, kind, id) DO UPDATE SET
		seq = excluded.seq, packed = excluded.packed, state_sum = excluded.state_sum, state = excluded.state, hash = excluded.hash
	WHERE excluded.seq >= s.seq RETURNING 1), dropped AS (
	DELETE FROM snapshots WHERE tenant = $1 AND kind = $2::text || '/' || $3::text AND id = ANY($13::text[]) AND EXISTS (SELECT FROM put))
	SELECT head FROM fenced`

// SaveSnapshot implements storeapi.Store. A snapshot from before an erasure is ignored like any outdated one. A
// snapshot beyond the head is rejected.
func (s *Store) SaveSnapshot(ctx context.Context, f storeapi.Fence, snap storeapi.Snapshot) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	if snap.Seq < 0 {
		return fmt.Errorf("%w: snapshot at %d", ErrInvalid, snap.Seq)
	}
	state, packed := s.codec.Pack(snap.State)
	sum := int64(s.codec.Sum(snap.State))
	return s.commits.forTenant(f.Identity.Tenant).write(ctx, func(ctx context.Context, q querier) error {
		return saveSnapshotOn(ctx, q, f, snap, packed, sum, blob(state))
	})
}

func saveSnapshotOn(
	ctx context.Context,
	q querier,
	f storeapi.Fence,
	snap storeapi.Snapshot,
	packed bool,
	sum int64,
	state []byte,
) error {
	id, seq := snap.StoredAs(f.Identity), snap.Seq
	var head int64
	err := q.QueryRow(
		ctx,
		saveSnapshot,
		fenceArgs(f, seq, packed, sum, state, blob(snap.Hash), id.Kind, id.ID, snap.Obsolete)...).Scan(
		&head,
	)
	switch {
	case isNoRows(err):
		return fenced(f)
	case err == nil && seq > head:
		return fmt.Errorf("%w: snapshot at %d, head of %s is %d", ErrInvalid, seq, f.Identity, head)
	}
	return err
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
		sum    int64
		stored []byte
	)
	err := s.queryRow(ctx, id.Tenant, `
		SELECT seq, packed, state_sum, state, hash FROM snapshots WHERE tenant = $1 AND kind = $2 AND id = $3`,
		[]any{id.Tenant, id.Kind, id.ID}, &snap.Seq, &packed, &sum, &stored, &snap.Hash)
	if isNoRows(err) {
		return storeapi.Snapshot{}, fmt.Errorf("%w: snapshot of %s", storeapi.ErrNotFound, id)
	}
	if err != nil {
		return storeapi.Snapshot{}, err
	}
	if snap.State, err = s.codec.Unpack(stored, packed, uint32(sum)); err != nil {
		return storeapi.Snapshot{}, fmt.Errorf("state of %s at %d: %w", id, snap.Seq, err)
	}
	return snap, nil
}

// SnapshotParts implements storeapi.Store.
func (s *Store) SnapshotParts(ctx context.Context, id storeapi.Identity) ([]string, error) {
	return collect(
		ctx,
		s.bulk.forTenant(id.Tenant),
		`SELECT id FROM snapshots WHERE tenant = $1 AND kind = $2 ORDER BY id`,
		[]any{id.Tenant, id.Shard("").Kind},
		pgx.RowTo[string],
	)
}
