package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/auditblock"
)

// PutAccesses implements storeapi.AuditStore.
func (s *Store) PutAccesses(ctx context.Context, list []storeapi.Access) error {
	if len(list) == 0 {
		return nil
	}
	if s.writer.reserve.scarce.Load() {
		return storeapi.ErrFull // the remaining space is for deletions; the node buffers the records
	}
	now := s.now()
	return s.write(ctx, "", 256*len(list), func(t *txn) error {
		return putAccesses(t, list, now)
	})
}

// putAccesses inserts the records, and advances each stream's head once per run of consecutive records.
func putAccesses(t *txn, list []storeapi.Access, now time.Time) error {
	var last *storeapi.Access // the latest new record whose stream is not advanced yet
	move := func() error {
		if last == nil {
			return nil
		}
		a := last
		last = nil
		return advanceStream(t, a.Tenant, a.Stream, a.Seq, a.Hash)
	}
	fresh, compacted := make([]storeapi.Access, 0, len(list)), int64(0)
	for i := range list {
		a := &list[i]
		if i == 0 || a.Tenant != list[i-1].Tenant || a.Stream != list[i-1].Stream {
			compacted = math.MinInt64
			if _, err := t.row(`SELECT compacted FROM audit_streams WHERE tenant = ?1 AND stream = ?2`,
				[]any{a.Tenant, a.Stream}, &compacted); err != nil {
				return err
			}
		}
		if a.Seq <= compacted { // already compacted into a block
			continue
		}
		if last != nil && (last.Tenant != a.Tenant || last.Stream != a.Stream || last.Seq > a.Seq) {
			if err := move(); err != nil {
				return err
			}
		}
		n, err := putAccess(t, a)
		if err != nil {
			return err
		}
		if n > 0 {
			last = a
			fresh = append(fresh, *a)
		}
	}
	if err := move(); err != nil {
		return err
	}
	return countAccesses(t, fresh, now)
}

// putAccess returns 1 if the record is new, and 0 if the store has its row.
func putAccess(t *txn, a *storeapi.Access) (int64, error) {
	return t.execCount(
		`
		INSERT INTO accesses (tenant, stream, seq, time, phase, principal, credential, key_id, method, resource, remote,
			request_id, code, reason, duration, count, hash)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT (tenant, stream, seq) DO NOTHING`,
		a.Tenant,
		a.Stream,
		a.Seq,
		micros(a.Time),
		a.Phase,
		a.Principal,
		a.Credential,
		a.KeyID,
		a.Method,
		a.Resource,
		a.Remote,
		a.RequestID,
		a.Code,
		a.Reason,
		a.Duration.Microseconds(),
		a.Count,
		blob(a.Hash),
	)
}

func advanceStream(t *txn, tenant, stream string, seq int64, hash []byte) error {
	return t.exec(`
		INSERT INTO audit_streams (tenant, stream, seq, hash) VALUES (?1, ?2, ?3, ?4)
		ON CONFLICT (tenant, stream) DO UPDATE SET seq = excluded.seq, hash = excluded.hash
		WHERE excluded.seq > audit_streams.seq`, tenant, stream, seq, blob(hash))
}

// Accesses implements storeapi.AuditStore.
func (s *Store) Accesses(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	return auditblock.List(ctx, auditTables{s.read}, q)
}

// StreamAccesses implements storeapi.AuditStore.
func (s *Store) StreamAccesses(
	ctx context.Context,
	tenant, stream string,
	after int64,
	limit int,
) ([]storeapi.Access, error) {
	return auditblock.Stream(ctx, auditTables{s.read}, tenant, stream, after, limit)
}

// Streams implements storeapi.AuditStore.
func (s *Store) Streams(ctx context.Context, tenant, after string, limit int) ([]storeapi.StreamHead, error) {
	if limit <= 0 {
		return nil, nil
	}
	return queryAll(
		ctx,
		s.read,
		`
		SELECT stream, seq, hash, compacted FROM audit_streams WHERE tenant = ?1 AND stream > ?2 ORDER BY stream LIMIT ?3`,
		[]any{
			tenant,
			after,
			limit,
		},
		func(h *storeapi.StreamHead) []any { return []any{&h.Stream, &h.Seq, &h.Hash, &h.Compacted} },
	)
}

// AuditTenants implements storeapi.AuditStore.
func (s *Store) AuditTenants(ctx context.Context, after string, limit int) ([]string, error) {
	if limit <= 0 {
		return nil, nil
	}
	return queryAll(ctx, s.read, `SELECT DISTINCT tenant FROM audit_streams WHERE tenant > ?1 ORDER BY tenant LIMIT ?2`,
		[]any{after, limit}, oneColumn[string])
}

// PutCheckpoint implements storeapi.AuditStore.
func (s *Store) PutCheckpoint(ctx context.Context, c storeapi.Checkpoint) error {
	return s.write(ctx, "", 256+len(c.Body), func(t *txn) error {
		var last int64
		if _, err := t.row(`SELECT seq FROM audit_streams WHERE tenant = ?1 AND stream = ''`,
			[]any{c.Tenant}, &last); err != nil {
			return err
		}
		n, err := t.execCount(`
			INSERT INTO audit_checkpoints (tenant, number, body, key_id, signature) SELECT ?1, ?2, ?3, ?4, ?5 WHERE ?2 = ?6 + 1
			ON CONFLICT (tenant, number) DO NOTHING`, c.Tenant, c.Number, blob(c.Body), c.KeyID, blob(c.Signature), last)
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("%w: %d of tenant %s", storeapi.ErrCheckpoint, c.Number, c.Tenant)
		}
		return advanceStream(t, c.Tenant, "", c.Number, c.Hash)
	})
}

// CheckpointHead implements storeapi.AuditStore.
func (s *Store) CheckpointHead(ctx context.Context, tenant string) (storeapi.StreamHead, error) {
	var h storeapi.StreamHead
	err := s.read.row(ctx, `SELECT seq, hash FROM audit_streams WHERE tenant = ?1 AND stream = ''`,
		[]any{tenant}, &h.Seq, &h.Hash)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return h, err
}

// Checkpoints implements storeapi.AuditStore.
func (s *Store) Checkpoints(ctx context.Context, tenant string, after int64, limit int) ([]storeapi.Checkpoint, error) {
	if limit <= 0 {
		return nil, nil
	}
	return queryAll(ctx, s.read, `
		SELECT number, body, key_id, signature FROM audit_checkpoints
		WHERE tenant = ?1 AND number > ?2 ORDER BY number LIMIT ?3`,
		[]any{tenant, after, limit}, func(c *storeapi.Checkpoint) []any {
			c.Tenant = tenant
			return []any{&c.Number, &c.Body, &c.KeyID, &c.Signature}
		})
}

// DropStream implements storeapi.AuditStore.
func (s *Store) DropStream(ctx context.Context, tenant, stream string, upTo int64) error {
	return s.exec(ctx, "", stepCost,
		`DELETE FROM audit_streams WHERE tenant = ?1 AND stream = ?2 AND stream <> '' AND seq <= ?3`,
		tenant, stream, upTo)
}

// RetireCheckpoints implements storeapi.AuditStore.
func (s *Store) RetireCheckpoints(ctx context.Context, tenant string, below int64, limit int) (left bool, err error) {
	if limit <= 0 {
		return false, nil
	}
	n, err := s.execCount(ctx, "", stepCost, `
			DELETE FROM audit_checkpoints WHERE tenant = ?1 AND number IN (
				SELECT number FROM audit_checkpoints WHERE tenant = ?1 AND number < ?2 ORDER BY number LIMIT ?3)`, tenant, below, limit)
	return n == int64(limit), err
}
