// Package sealedtest decrypts the data of development servers, for tests that read the tables directly.
package sealedtest

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

// tables is a store that implements only what sealed.Open needs to read keys.
type tables struct {
	sealed.Inner
	db *pgxpool.Pool
}

// Keys implements storeapi.KeyStore.
func (s tables) Keys(ctx context.Context, tenant string) (r storeapi.KeyRecord, err error) {
	err = s.db.QueryRow(ctx, `SELECT tenant, version, wrapped, master FROM tenant_keys WHERE tenant = $1`, tenant).
		Scan(&r.Tenant, &r.Version, &r.Wrapped, &r.Master)
	if errors.Is(err, pgx.ErrNoRows) {
		err = storeapi.ErrNotFound
	}
	return r, err
}

// Close does nothing, because the test owns the connection pool.
func (tables) Close() error { return nil }

// Open returns a store that can decrypt the events in a development server's database. The caller must close
// it.
func Open(ctx context.Context, db *pgxpool.Pool) (*sealed.Store, error) {
	var key []byte
	if err := db.QueryRow(ctx,
		`SELECT value FROM cluster_secret WHERE name = 'dev-master-key'`).Scan(&key); err != nil {
		return nil, fmt.Errorf("the development servers' master key: %w", err)
	}
	master, err := sealed.FixedMaster(key)
	if err != nil {
		return nil, err
	}
	return sealed.Open(ctx, tables{db: db}, sealed.Config{Master: master, SingleNode: true})
}

// Querier is a connection pool or a transaction.
type Querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

// ReadJournal decrypts all rows that the database has of a journal. s comes from [Open].
func ReadJournal(ctx context.Context, s *sealed.Store, db Querier, id storeapi.Identity) ([]storeapi.Event, error) {
	result, err := db.Query(ctx, `
		SELECT seq, time, type, data, principal, request_id, remote, hash FROM events
		WHERE tenant = $1 AND kind = $2 AND id = $3 ORDER BY seq`, id.Tenant, id.Kind, id.ID)
	if err != nil {
		return nil, err
	}

	rows, err := pgx.CollectRows(result, pgx.RowToStructByName[storeapi.Event])
	if err != nil {
		return nil, err
	}
	return s.UnsealEvents(ctx, id, rows)
}
