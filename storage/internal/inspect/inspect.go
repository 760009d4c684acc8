// Package inspect reads the [storeapi.StoredState] of SQLite and PostgreSQL, with SQL that both understand.
package inspect

import (
	"context"
	"database/sql"
	"errors"

	"granary.dev/granary/internal/domain/storeapi"
)

// SelectRevival reads the [storeapi.Revival], if there is one.
const SelectRevival = `SELECT ledger, written, summary FROM restore_revival`

// ReadState reads a store that any release has migrated. hasTable tests for tables that later releases added.
func ReadState(
	ctx context.Context,
	tx *sql.Tx,
	hasTable func(name string) (bool, error),
) (state storeapi.StoredState, err error) {
	if exists, err := hasTable("tenant_keys"); err != nil || !exists {
		return state, err
	}

	err = tx.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM owner) OR EXISTS (SELECT 1 FROM blobs)`).
		Scan(&state.HasContent)
	if err != nil {
		return state, err
	}

	state.Keys, err = QueryAll(ctx, tx,
		func(r *storeapi.KeyRecord) []any { return []any{&r.Tenant, &r.Version, &r.Wrapped, &r.Master} },
		`SELECT tenant, version, wrapped, master FROM tenant_keys WHERE tenant IN ($1, $2)`,
		storeapi.StoreKeys, storeapi.MasterKeys)
	if err != nil {
		return state, err
	}

	state.MasterKeyIDs, err = QueryAll(ctx, tx, ScanString,
		`SELECT DISTINCT master FROM tenant_keys WHERE tenant <> $1 AND length(wrapped) > 0`, storeapi.MasterKeys)
	if err != nil {
		return state, err
	}

	if exists, err := hasTable("object_namespaces"); err != nil || !exists {
		return state, err
	}
	state.BucketNamespaces, err = QueryAll(ctx, tx, ScanString,
		`SELECT id FROM object_namespaces n WHERE EXISTS (SELECT 1 FROM objects WHERE namespace = n.id)`)
	if err != nil {
		return state, err
	}

	if exists, err := hasTable("restore_revival"); err != nil || !exists {
		return state, err
	}
	r := &state.Revival
	err = tx.QueryRowContext(ctx, SelectRevival).Scan(&r.Ledger, &r.Written, &r.Summary)
	if errors.Is(err, sql.ErrNoRows) {
		return state, nil
	}
	return state, err
}

// ScanString is the fields argument of [QueryAll] for one column of text.
func ScanString(s *string) []any { return []any{s} }

// QueryAll returns the rows of a query. fields returns where the columns of a row go.
func QueryAll[T any](ctx context.Context, tx *sql.Tx, fields func(*T) []any, query string, args ...any) ([]T, error) {
	rows, err := tx.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // rows.Err has any error

	var all []T
	for rows.Next() {
		var row T
		if err := rows.Scan(fields(&row)...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}
