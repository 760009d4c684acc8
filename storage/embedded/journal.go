package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

// Acquire implements storeapi.Store.
func (s *Store) Acquire(ctx context.Context, id storeapi.Identity, c storeapi.Claim) (storeapi.Fence, int64, error) {
	if err := checkIdentity(id); err != nil {
		return storeapi.Fence{}, 0, err
	}
	activation, err := uuid.NewRandom()
	if err != nil {
		return storeapi.Fence{}, 0, fmt.Errorf("embedded: new activation: %w", err)
	}
	f := storeapi.Fence{Identity: id, Activation: activation.String(), Node: c.Node}
	var head int64
	err = s.write(ctx, id.Tenant, 256, func(t *txn) error {
		_, err := t.row(`
			INSERT INTO owner (tenant, kind, id, epoch, activation, node, head, since)
			VALUES (?1, ?2, ?3, 1, ?4, ?5, 0, ?6)
			ON CONFLICT (tenant, kind, id) DO UPDATE SET
				epoch = owner.epoch + 1, activation = excluded.activation, node = excluded.node,
				since = excluded.since, released = 0
			RETURNING epoch, head`,
			[]any{id.Tenant, id.Kind, id.ID, f.Activation, c.Node, micros(s.now())}, &f.Epoch, &head)
		return err
	})
	if err != nil {
		return storeapi.Fence{}, 0, err
	}
	return f, head, nil
}

// Release implements storeapi.Store.
func (s *Store) Release(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	return s.exec(ctx, f.Identity.Tenant, 128, `
			UPDATE owner SET released = 1
			WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND epoch = ?4 AND activation = ?5`, fenceArgs(f)...)
}

// Owner implements storeapi.Store.
func (s *Store) Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error) {
	if err := checkIdentity(id); err != nil {
		return storeapi.Owner{}, err
	}
	o := storeapi.Owner{Fence: storeapi.Fence{Identity: id}}
	err := s.read.row(
		ctx,
		`
		SELECT epoch, activation, node, head, released, since, hash, erased, anchor, former FROM owner
		WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		[]any{
			id.Tenant,
			id.Kind,
			id.ID,
		},
		&o.Epoch,
		&o.Activation,
		&o.Node,
		&o.Head,
		&o.Released,
		(*microTime)(&o.Since),
		&o.Hash,
		&o.Erased,
		&o.Anchor,
		&o.Former,
	)
	if errors.Is(err, sql.ErrNoRows) {
		return storeapi.Owner{}, fmt.Errorf("%w: %s was never activated", storeapi.ErrNotFound, id)
	}
	if err != nil {
		return storeapi.Owner{}, err
	}
	return o, nil
}

// Events implements storeapi.Store.
func (s *Store) Events(ctx context.Context, id storeapi.Identity, after int64, limit int) ([]storeapi.Event, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	if limit <= 0 {
		return nil, nil
	}

	// The range ends with the row that has the last wanted event, which may be a block that extends beyond it.
	after, limit = eventblock.ClampRange(after, limit)
	return queryAll(ctx, s.read, `
		SELECT e.seq, e.time, e.type, e.principal, e.request_id, e.data, e.remote, e.hash
		FROM owner o CROSS JOIN events e USING (tenant, kind, id)
		WHERE o.tenant = ?1 AND o.kind = ?2 AND o.id = ?3 AND e.seq > max(?4, o.erased) AND e.seq <= coalesce(
			(SELECT min(seq) FROM events WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND seq >= max(?4, o.erased) + ?5),
			max(?4, o.erased) + ?5)
		ORDER BY e.seq`,
		[]any{id.Tenant, id.Kind, id.ID, after, limit}, func(e *storeapi.Event) []any {
			return []any{
				&e.Seq,
				(*microTime)(&e.Time),
				&e.Type,
				&e.Principal,
				&e.RequestID,
				&e.Data,
				&e.Remote,
				&e.Hash,
			}
		})
}

// Verify implements storeapi.Store.
func (s *Store) Verify(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	var one int
	err := s.read.row(ctx, isCurrent, fenceArgs(f), &one)
	if errors.Is(err, sql.ErrNoRows) {
		return fenced(f)
	}
	return err
}

// FindIdempotency implements storeapi.Store. It reads the fence and the key in one statement, so that a fenced
// owner never sees a record of its successor.
func (s *Store) FindIdempotency(ctx context.Context, f storeapi.Fence, key storeapi.IdempotencyKey,
) (storeapi.Idempotency, bool, error) {
	if err := checkIdentity(f.Identity); err != nil {
		return storeapi.Idempotency{}, false, err
	}
	rec := storeapi.Idempotency{IdempotencyKey: key}
	var hash sql.NullString
	err := s.read.row(
		ctx,
		`
		SELECT i.request_hash, i.response, i.expires FROM owner o
		LEFT JOIN idempotency i ON i.tenant = o.tenant AND i.kind = o.kind AND i.id = o.id AND i.erasures = o.erasures
			AND i.principal = ?6 AND i.method = ?7 AND i.key = ?8 AND i.expires > ?9
		WHERE o.tenant = ?1 AND o.kind = ?2 AND o.id = ?3 AND o.epoch = ?4 AND o.activation = ?5 AND o.released = 0`,
		fenceArgs(
			f,
			key.Principal,
			key.Method,
			key.Key,
			micros(s.now()),
		),
		&hash,
		&rec.Response,
		(*microTime)(&rec.Expires),
	)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return storeapi.Idempotency{}, false, fenced(f)
	case err != nil, !hash.Valid:
		return storeapi.Idempotency{}, false, err
	}
	rec.RequestHash = hash.String
	return rec, true, nil
}

// DueWakeups implements storeapi.Store.
func (s *Store) DueWakeups(ctx context.Context, now time.Time, limit int) ([]storeapi.DueWakeup, error) {
	if limit <= 0 {
		return nil, nil
	}
	return queryAll(ctx, s.read, `
		SELECT tenant, kind, id, key, due FROM wakeups
		WHERE due <= ?1 ORDER BY due, tenant, kind, id, key LIMIT ?2`,
		[]any{micros(now), limit}, func(d *storeapi.DueWakeup) []any {
			return []any{&d.Identity.Tenant, &d.Identity.Kind, &d.Identity.ID, &d.Key, (*microTime)(&d.Due)}
		})
}

// DeadLetters implements storeapi.Store.
func (s *Store) DeadLetters(
	ctx context.Context,
	after storeapi.DeadLetterRow,
	limit int,
) ([]storeapi.DeadLetterRow, error) {
	if limit <= 0 {
		return nil, nil
	}
	id := after.Identity
	return queryAll(ctx, s.read, `
		SELECT tenant, kind, id, key, name, reason, since FROM dead_letters
		WHERE (tenant, kind, id, key) > (?1, ?2, ?3, ?4) ORDER BY tenant, kind, id, key LIMIT ?5`,
		[]any{id.Tenant, id.Kind, id.ID, after.Key, limit}, func(d *storeapi.DeadLetterRow) []any {
			return []any{
				&d.Identity.Tenant,
				&d.Identity.Kind,
				&d.Identity.ID,
				&d.Key,
				&d.Name,
				&d.Reason,
				(*microTime)(&d.Since),
			}
		})
}
