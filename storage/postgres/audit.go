package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/auditblock"
)

// moveStreams advances and locks the heads of streams, and returns how far each is compacted.
const moveStreams = `INSERT INTO audit_streams AS s (tenant, stream, seq, hash)
	SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[]) ORDER BY 1, 2
	ON CONFLICT (tenant, stream) DO UPDATE
	SET seq = greatest(s.seq, excluded.seq), hash = CASE WHEN excluded.seq > s.seq THEN excluded.hash ELSE s.hash END
	RETURNING tenant, stream, compacted`

// putAccesses adds records, and returns those that are new.
const putAccesses = `INSERT INTO accesses (tenant, stream, seq, time, phase, principal, credential, key_id, method, resource, remote,
		request_id, code, reason, duration, count, hash)
	SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::timestamptz[], $5::text[], $6::text[], $7::text[],
		$8::text[], $9::text[], $10::text[], $11::text[], $12::text[], $13::text[], $14::text[], $15::bigint[],
		$16::bigint[], $17::bytea[])
	ON CONFLICT (tenant, stream, seq) DO NOTHING RETURNING tenant, stream, seq`

type streamKey struct{ tenant, stream string }

// PutAccesses implements storeapi.AuditStore.
func (s *Store) PutAccesses(ctx context.Context, list []storeapi.Access) error {
	if len(list) == 0 {
		return nil
	}
	for i := range list {
		if err := checkAccess(&list[i]); err != nil {
			return err
		}
	}
	return s.crossTenant(forAccesses).transact(ctx, func(ctx context.Context, q querier) error {
		compacted, err := moveHeads(ctx, q, list)
		if err != nil {
			return err
		}
		uncompacted := slices.DeleteFunc(slices.Clone(list), func(a storeapi.Access) bool {
			return a.Seq <= compacted[streamKey{a.Tenant, a.Stream}]
		})
		put, err := insertAccesses(ctx, q, uncompacted)
		if err != nil {
			return err
		}
		return countAccesses(ctx, q, filterInserted(uncompacted, put))
	})
}

// moveHeads advances the records' streams, and returns their compacted positions. The locks on the
// heads keep those positions valid until the transaction ends.
func moveHeads(ctx context.Context, q querier, list []storeapi.Access) (map[streamKey]int64, error) {
	last := make(map[streamKey]storeapi.Access)
	for _, a := range list {
		if key := (streamKey{a.Tenant, a.Stream}); a.Seq > last[key].Seq {
			last[key] = a
		}
	}
	heads := slices.Collect(maps.Values(last))
	rows, err := q.Query(
		ctx,
		moveStreams,
		column(
			heads,
			func(a *storeapi.Access) string { return a.Tenant },
		),
		column(heads, func(a *storeapi.Access) string { return a.Stream }),
		column(heads, func(a *storeapi.Access) int64 { return a.Seq }),
		column(heads, func(a *storeapi.Access) []byte {
			return blob(a.Hash)
		}),
	)
	if err != nil {
		return nil, err
	}
	compacted := make(map[streamKey]int64, len(heads))
	var key streamKey
	var seq int64
	_, err = pgx.ForEachRow(rows, []any{&key.tenant, &key.stream, &seq}, func() error {
		compacted[key] = seq
		return nil
	})
	return compacted, err
}

func insertAccesses(ctx context.Context, q querier, list []storeapi.Access) ([]accessKey, error) {
	text := func(pick func(*storeapi.Access) string) []string { return column(list, pick) }
	number := func(pick func(*storeapi.Access) int64) []int64 { return column(list, pick) }
	rows, err := q.Query(
		ctx,
		putAccesses,
		text(func(a *storeapi.Access) string { return a.Tenant }),
		text(func(a *storeapi.Access) string { return a.Stream }),
		number(func(a *storeapi.Access) int64 { return a.Seq }),
		column(list, func(a *storeapi.Access) time.Time { return a.Time }),
		text(
			func(a *storeapi.Access) string { return a.Phase },
		),
		text(func(a *storeapi.Access) string { return a.Principal }),
		text(
			func(a *storeapi.Access) string { return a.Credential },
		),
		text(func(a *storeapi.Access) string { return a.KeyID }),
		text(
			func(a *storeapi.Access) string { return a.Method },
		),
		text(func(a *storeapi.Access) string { return a.Resource }),
		text(
			func(a *storeapi.Access) string { return a.Remote },
		),
		text(func(a *storeapi.Access) string { return a.RequestID }),
		text(
			func(a *storeapi.Access) string { return a.Code },
		),
		text(func(a *storeapi.Access) string { return a.Reason }),
		number(func(a *storeapi.Access) int64 { return a.Duration.Microseconds() }),
		number(func(a *storeapi.Access) int64 { return a.Count }),
		column(list, func(a *storeapi.Access) []byte { return blob(a.Hash) }),
	)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[accessKey])
}

type accessKey struct {
	Tenant, Stream string
	Seq            int64
}

// filterInserted returns the records of list that were inserted. Usually that is all of them.
func filterInserted(list []storeapi.Access, put []accessKey) []storeapi.Access {
	if len(put) == len(list) {
		return list
	}
	fresh := make(map[accessKey]bool, len(put))
	for _, k := range put {
		fresh[k] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(a storeapi.Access) bool {
		return !fresh[accessKey{a.Tenant, a.Stream, a.Seq}]
	})
}

func checkAccess(a *storeapi.Access) error {
	return checkText(
		"tenant",
		a.Tenant,
		"stream",
		a.Stream,
		"phase",
		a.Phase,
		"principal",
		a.Principal,
		"credential",
		a.Credential,
		"key id",
		a.KeyID,
		"method",
		a.Method,
		"resource",
		a.Resource,
		"remote",
		a.Remote,
		"request id",
		a.RequestID,
		"code",
		a.Code,
		"reason",
		a.Reason,
	)
}

const accessColumns = `SELECT tenant, stream, seq, time, phase, principal, credential, key_id, method, resource, remote,
	request_id, code, reason, duration, count, hash FROM accesses `

func scanAccess(r pgx.CollectableRow) (storeapi.Access, error) {
	var a storeapi.Access
	var took int64
	err := r.Scan(&a.Tenant, &a.Stream, &a.Seq, &a.Time, &a.Phase, &a.Principal, &a.Credential, &a.KeyID, &a.Method,
		&a.Resource, &a.Remote, &a.RequestID, &a.Code, &a.Reason, &took, &a.Count, &a.Hash)
	a.Time, a.Duration = a.Time.UTC(), time.Duration(took)*time.Microsecond
	return a, err
}

// Accesses implements storeapi.AuditStore.
func (s *Store) Accesses(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	if err := checkText(
		"tenant",
		q.Tenant,
		"principal",
		q.Principal,
		"method",
		q.Method,
		"stream",
		q.After.Stream,
	); err != nil {
		return nil, err
	}
	return auditblock.List(ctx, auditTables{s}, q)
}

// StreamAccesses implements storeapi.AuditStore.
func (s *Store) StreamAccesses(
	ctx context.Context,
	tenant, stream string,
	after int64,
	limit int,
) ([]storeapi.Access, error) {
	if err := checkText("tenant", tenant, "stream", stream); err != nil {
		return nil, err
	}
	return auditblock.Stream(ctx, auditTables{s}, tenant, stream, after, limit)
}

// Streams implements storeapi.AuditStore.
func (s *Store) Streams(ctx context.Context, tenant, after string, limit int) ([]storeapi.StreamHead, error) {
	if limit <= 0 {
		return nil, nil
	}
	if err := checkText("tenant", tenant, "stream", after); err != nil {
		return nil, err
	}
	return collect(ctx, s.auditPool(tenant), `
		SELECT stream, seq, hash, compacted FROM audit_streams WHERE tenant = $1 AND stream > $2 ORDER BY stream LIMIT $3`,
		[]any{tenant, after, limit}, pgx.RowToStructByPos[storeapi.StreamHead])
}

// AuditTenants implements storeapi.AuditStore.
func (s *Store) AuditTenants(ctx context.Context, after string, limit int) ([]string, error) {
	if limit <= 0 {
		return nil, nil
	}
	if err := checkText("tenant", after); err != nil {
		return nil, err
	}
	return collect(
		ctx,
		s.crossTenant(forAccesses),
		`SELECT DISTINCT tenant FROM audit_streams WHERE tenant > $1 ORDER BY tenant LIMIT $2`,
		[]any{after, limit},
		pgx.RowTo[string],
	)
}

// PutCheckpoint implements storeapi.AuditStore. It advances the head first, so a concurrent writer waits for
// that row and then finds that the number is taken.
func (s *Store) PutCheckpoint(ctx context.Context, c storeapi.Checkpoint) error {
	if err := checkText("tenant", c.Tenant, "key id", c.KeyID); err != nil {
		return err
	}
	return s.auditPool(c.Tenant).write(ctx, func(ctx context.Context, q querier) error {
		var number int64
		err := q.QueryRow(ctx, `WITH head AS (
			INSERT INTO audit_streams AS s (tenant, stream, seq, hash) SELECT $1, '', $2::bigint, $6::bytea
			WHERE $2::bigint = 1 OR EXISTS (SELECT 1 FROM audit_streams WHERE tenant = $1 AND stream = '')
			ON CONFLICT (tenant, stream) DO UPDATE SET seq = excluded.seq, hash = excluded.hash WHERE excluded.seq = s.seq + 1
			RETURNING seq)
			INSERT INTO audit_checkpoints (tenant, number, body, key_id, signature)
			SELECT $1, seq, $3::bytea, $4::text, $5::bytea FROM head RETURNING number`,
			c.Tenant, c.Number, blob(c.Body), c.KeyID, blob(c.Signature), blob(c.Hash)).Scan(&number)
		if isNoRows(err) {
			return fmt.Errorf("%w: %d of tenant %s", storeapi.ErrCheckpoint, c.Number, c.Tenant)
		}
		return err
	})
}

// CheckpointHead implements storeapi.AuditStore.
func (s *Store) CheckpointHead(ctx context.Context, tenant string) (storeapi.StreamHead, error) {
	var h storeapi.StreamHead
	if err := checkText("tenant", tenant); err != nil {
		return h, err
	}
	err := queryRowOn(ctx, s.auditPool(tenant), `SELECT seq, hash FROM audit_streams WHERE tenant = $1 AND stream = ''`,
		[]any{tenant}, &h.Seq, &h.Hash)
	if isNoRows(err) {
		err = nil
	}
	return h, err
}

// Checkpoints implements storeapi.AuditStore.
func (s *Store) Checkpoints(ctx context.Context, tenant string, after int64, limit int) ([]storeapi.Checkpoint, error) {
	if limit <= 0 {
		return nil, nil
	}
	if err := checkText("tenant", tenant); err != nil {
		return nil, err
	}
	return collect(ctx, s.auditPool(tenant), `
		SELECT number, body, key_id, signature FROM audit_checkpoints
		WHERE tenant = $1 AND number > $2 ORDER BY number LIMIT $3`,
		[]any{tenant, after, limit}, func(r pgx.CollectableRow) (storeapi.Checkpoint, error) {
			c := storeapi.Checkpoint{Tenant: tenant}
			err := r.Scan(&c.Number, &c.Body, &c.KeyID, &c.Signature)
			return c, err
		})
}

// DropStream implements storeapi.AuditStore.
func (s *Store) DropStream(ctx context.Context, tenant, stream string, upTo int64) error {
	if err := checkText("tenant", tenant, "stream", stream); err != nil {
		return err
	}
	return execute(ctx, s.auditPool(tenant),
		`DELETE FROM audit_streams WHERE tenant = $1 AND stream = $2 AND stream <> '' AND seq <= $3`,
		tenant, stream, upTo)
}

// RetireCheckpoints implements storeapi.AuditStore.
func (s *Store) RetireCheckpoints(ctx context.Context, tenant string, below int64, limit int) (left bool, err error) {
	if err := checkText("tenant", tenant); err != nil || limit <= 0 {
		return false, err
	}
	err = s.auditPool(tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		n, err := deleteInOrder(ctx, tx, "audit_checkpoints", `tenant = $1 AND number < $2 ORDER BY number LIMIT $3`,
			tenant, below, limit)
		left = n == limit
		return err
	})
	return left, err
}
