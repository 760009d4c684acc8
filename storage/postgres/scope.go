package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/crashpoint"
)

// Whose statement it is, is said twice: in its WHERE, and by the setting that
// row-level security compares with (migration 10). One that forgets the first
// finds nothing foreign because of the second; one that says neither finds nothing.

// reader runs queries.
type reader interface {
	read(ctx context.Context, run func(context.Context, querier) error) error
}

// runner runs queries and statements that commit by themselves.
type runner interface {
	reader
	write(ctx context.Context, run func(context.Context, querier) error) error
}

// tenantPools are the connections that statements of tenants go over. Their role
// sees no row before a tenant is named: there is no way to a connection but of and fencing.
type tenantPools struct {
	pool            *pool
	breaker, always *breaker.Breaker // the same one; always makes every call
}

// of gives the pool as one tenant sees it. While the server does not answer, it refuses at once.
func (p tenantPools) forTenant(tenant string) tenantPool {
	return tenantPool{pool: p.pool, tenant: tenant, breaker: p.breaker}
}

// fencing is of for what decides who owns a grain: that asks the server in any case, since a
// grain that is not released, for a refusal of ours, is nobody's for the length of a lease.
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
	return t.guarded(ctx, func(ctx context.Context) error { return t.pool.readOn(ctx, t.as(run)) })
}

func (t tenantPool) write(ctx context.Context, run func(context.Context, querier) error) error {
	crashpoint.Here("statement")
	return t.guarded(ctx, func(ctx context.Context) error { return t.pool.writeOn(ctx, t.as(run)) })
}

func (t tenantPool) transact(ctx context.Context, run func(context.Context, querier) error) error {
	return t.guarded(ctx, func(ctx context.Context) error { return t.pool.transactOn(ctx, t.as(run)) })
}

func (t tenantPool) guarded(ctx context.Context, do func(context.Context) error) error {
	err := t.breaker.Run(ctx, do)
	if breaker.IsRejected(err) {
		return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	return err
}

func (t tenantPool) as(run func(context.Context, querier) error) func(context.Context, batchQuerier) error {
	return func(ctx context.Context, w batchQuerier) error { return run(ctx, scoped{wire: w, tenant: t.tenant}) }
}

// scoped sends each statement behind one that names its tenant. Both go in one
// message and, outside of a transaction, are one: the setting ends with its commit,
// so that no connection comes back to the pool with a tenant, and no answer has to
// be waited for twice.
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
	_, _ = results.Exec() // an error stays with the results: the statement's has it too
	return results
}

// Exec implements querier.
func (s scoped) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	results := s.send(ctx, sql, args)
	tag, err := results.Exec()
	if closeErr := results.Close(); err == nil {
		err = closeErr // of the commit
	}
	return tag, err
}

// QueryRow implements querier. The row has to be scanned.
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
		_ = results.Close() // says the same
		return nil, err
	}
	return &scopedRows{Rows: rows, results: results}, nil
}

// scopedRows end with the batch they are of.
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
