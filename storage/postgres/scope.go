package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/storage/crashpoint"
)

// Each tenant statement names its tenant twice: in its WHERE clause, and in the setting that row-level security
// compares with (migration 10). A statement that omits the first still sees no other tenant's rows, and one
// that omits both sees nothing.

// reader runs queries.
type reader interface {
	read(ctx context.Context, run func(context.Context, querier) error) error
}

// runner runs queries and autocommit statements.
type runner interface {
	reader
	write(ctx context.Context, run func(context.Context, querier) error) error
}

// tenantPools is a pool for tenants' statements. Its role sees no rows until a tenant is set, so it is used
// only through forTenant and forFencing.
type tenantPools struct {
	pool            *pool
	breaker, always *breaker.Breaker // they share state, but always never rejects a call
}

// forTenant returns the pool scoped to one tenant. Its calls fail fast while the server is unreachable.
func (p tenantPools) forTenant(tenant string) tenantPool {
	return tenantPool{pool: p.pool, tenant: tenant, breaker: p.breaker}
}

// forFencing is forTenant for acquiring and releasing grains, and always tries the server. If the breaker
// rejected a release, the grain would be unavailable for the length of a lease.
func (p tenantPools) forFencing(tenant string) tenantPool {
	return tenantPool{pool: p.pool, tenant: tenant, breaker: p.always}
}

// tenantPool runs everything as one tenant.
type tenantPool struct {
	pool    *pool
	tenant  string
	breaker *breaker.Breaker
}

func (t tenantPool) read(ctx context.Context, run func(context.Context, querier) error) error {
	return t.guarded(ctx, (*pool).readOn, run)
}

func (t tenantPool) write(ctx context.Context, run func(context.Context, querier) error) error {
	crashpoint.Here("statement")
	return t.guarded(ctx, (*pool).writeOn, run)
}

func (t tenantPool) transact(ctx context.Context, run func(context.Context, querier) error) error {
	return t.guarded(ctx, (*pool).transactOn, run)
}

// guarded runs an operation behind the tenant's queue and the circuit breaker. One that a request makes itself, such as
// storing an upload, is held through a short outage if it has sent no statement yet.
func (t tenantPool) guarded(
	ctx context.Context,
	on func(*pool, context.Context, func(context.Context, batchQuerier) error) error,
	run func(context.Context, querier) error,
) (err error) {
	hasBegun := false
	asTenant := func(ctx context.Context, w batchQuerier) error {
		hasBegun = true
		return run(ctx, scoped{wire: w, tenant: t.tenant})
	}

	outage.Hold(ctx, t.tenant, func() bool {
		err = t.runQueued(ctx, func(ctx context.Context) error { return on(t.pool, ctx, asTenant) })
		return !hasBegun && (breaker.IsRejected(err) || isServerDown(err))
	})

	if breaker.IsRejected(err) {
		return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	return err
}

// scoped precedes each statement with one that sets the tenant. Both are sent in one round trip and, outside a
// transaction, share an implicit one. The setting ends with the commit, so no connection returns to the pool
// with a tenant set.
type scoped struct {
	wire   batchQuerier
	tenant string
}

const setTenant = `SELECT set_config('granary.tenant', $1, true)`

func (s scoped) send(ctx context.Context, sql string, args []any) pgx.BatchResults {
	b := &pgx.Batch{}
	b.Queue(setTenant, s.tenant)
	b.Queue(sql, args...)
	results := s.wire.SendBatch(ctx, b)
	_, _ = results.Exec() // an error is sticky, and is returned by the next result too
	return results
}

// Exec implements querier.
func (s scoped) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	results := s.send(ctx, sql, args)
	tag, err := results.Exec()
	if closeErr := results.Close(); err == nil {
		err = closeErr // the commit's error
	}
	return tag, err
}

// QueryRow implements querier. The caller must scan the row.
func (s scoped) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return scopedRow{s.send(ctx, sql, args)}
}

type scopedRow struct{ results pgx.BatchResults }

// Scan implements pgx.Row.
func (r scopedRow) Scan(dest ...any) error {
	err := r.results.QueryRow().Scan(dest...)
	if closeErr := r.results.Close(); closeErr != nil && (err == nil || errors.Is(err, pgx.ErrNoRows)) {
		return closeErr
	}
	return err
}

// Query implements querier.
func (s scoped) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	results := s.send(ctx, sql, args)
	rows, err := results.Query()
	if err != nil {
		_ = results.Close() // returns the same error
		return nil, err
	}
	return &scopedRows{Rows: rows, results: results}, nil
}

// scopedRows closes its batch when the rows are closed.
type scopedRows struct {
	pgx.Rows
	results  pgx.BatchResults
	closeErr error
}

// Next implements pgx.Rows.
func (r *scopedRows) Next() bool {
	if r.Rows.Next() {
		return true
	}
	r.Close()
	return false
}

// Close implements pgx.Rows. Idempotent.
func (r *scopedRows) Close() {
	r.Rows.Close()
	r.closeErr = r.results.Close()
}

// Err implements pgx.Rows.
func (r *scopedRows) Err() error {
	if err := r.Rows.Err(); err != nil {
		return err
	}
	return r.closeErr
}
