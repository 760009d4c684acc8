package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/backup"
)

// restoreConstants are the required columns that a backup does not have.
var restoreConstants = map[string]map[string]any{"blobs": {"ready": int64(1)}, "usage_days": {"part": int64(0)}}

var errHasData = fmt.Errorf("%w: a Granary server has already used the database", backup.ErrNotEmpty)

// CheckEmpty returns [backup.ErrNotEmpty] if a server has used the database, or if its schema has
// tables of another application. It does not migrate the database.
func CheckEmpty(ctx context.Context, cfg Config) error {
	ns, err := cfg.locate(ctx)
	if err != nil && !errors.Is(err, ErrNameTaken) { // that table is reported below
		return err
	}
	if !ns.isMissing { // without a schema for Granary, another application's database may be the wrong target
		cfg.schema = ns.name
	}

	pc, err := cfg.parse()
	if err != nil {
		return err
	}
	db := stdlib.OpenDB(*cfg.connConfig(pc))
	defer func() { _ = db.Close() }() // read-only
	var table sql.NullString
	var migrated, hasKeys bool
	err = db.QueryRowContext(
		ctx,
		`SELECT (SELECT min(tablename::text) FROM pg_tables WHERE schemaname = current_schema()),
		to_regclass('schema_floor') IS NOT NULL, to_regclass('tenant_keys') IS NOT NULL`,
	).Scan(
		&table,
		&migrated,
		&hasKeys,
	)
	switch {
	case err != nil:
		return fmt.Errorf("postgres: connect: %w", readError(ctx, err))
	case table.Valid && !migrated:
		return fmt.Errorf("%w: the database has a table named %s; to restore beside it, %s",
			backup.ErrNotEmpty, table.String, ownSchemaHint)
	case !hasKeys:
		return nil
	}
	as, err := ensureRoles(ctx, db)
	if err != nil {
		return err
	}
	setSession(pc, "role", as.system) // the login itself sees no rows
	conn, err := pgx.ConnectConfig(ctx, cfg.connConfig(pc))
	if err != nil {
		return fmt.Errorf("postgres: connect: %w", readError(ctx, err))
	}
	defer func() { _ = conn.Close(ctx) }() // read-only
	return checkNoData(ctx, conn)
}

func checkNoData(ctx context.Context, q querier) error {
	var used bool
	if err := q.QueryRow(ctx,
		`SELECT EXISTS (SELECT FROM tenant_keys) OR EXISTS (SELECT FROM owner)`).Scan(&used); err != nil {
		return readError(ctx, err)
	}
	if used {
		return errHasData
	}
	return nil
}

// Restore creates the schema in an empty database and loads a backup in one transaction. The
// result is a new, paused cluster: a backup has no cluster id, leases or view.
func Restore(ctx context.Context, cfg Config, r *backup.Reader, revival storeapi.Revival) error {
	if err := CheckEmpty(ctx, cfg); err != nil {
		return err
	}
	if _, err := migrate(ctx, &cfg, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	pc, err := cfg.parse()
	if err != nil {
		return err
	}
	setTimeouts(pc, bulkLock, 0)
	setSession(pc, "synchronous_commit", "on")
	conn, err := pgx.ConnectConfig(ctx, cfg.connConfig(pc))
	if err != nil {
		return fmt.Errorf("postgres: connect: %w", readError(ctx, err))
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // the transaction has ended
	if err := liftTimeouts(ctx, conn); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if err := loadTables(ctx, tx, r); err != nil || !revival.IsPending() {
			return err
		}
		_, err := tx.Exec(ctx, `INSERT INTO restore_revival (ledger, written, summary) VALUES ($1, $2, $3)`,
			asText(revival.Ledger), revival.Written, revival.Summary)
		return err
	})
}

func loadTables(ctx context.Context, tx pgx.Tx, r *backup.Reader) error {
	// COPY does not work under row-level security, so the transaction exempts the tables' owner.
	// That also locks the tables against a server or a second restore.
	secured, err := securedTables(ctx, tx)
	if err == nil {
		err = alterTables(ctx, tx, secured, "NO FORCE ROW LEVEL SECURITY")
	}
	if err == nil {
		err = checkNoData(ctx, tx)
	}
	if err != nil {
		return err
	}
	for r.NextTable() {
		if err := copyTable(ctx, tx, r); err != nil && r.Err() == nil {
			return fmt.Errorf("postgres: restore %s: %w", r.Table().Name, err)
		}
	}
	if r.Err() != nil {
		return r.Err()
	}
	if _, err := tx.Exec(ctx, `SELECT nextval('index_gen')`); err != nil { // restored indexes have generation 1
		return err
	}
	_, err = tx.Exec(ctx,
		`INSERT INTO cluster_pause (reason) VALUES ($1) ON CONFLICT (one) DO UPDATE SET reason = excluded.reason`,
		string(storeapi.PausedByRestore))
	if err != nil {
		return err
	}
	return alterTables(ctx, tx, secured, "FORCE ROW LEVEL SECURITY")
}

// securedTables lists the backed-up tables that are under row-level security.
func securedTables(ctx context.Context, tx pgx.Tx) ([]string, error) {
	rows, err := tx.Query(
		ctx,
		`SELECT name FROM unnest($1::text[]) AS name JOIN pg_class c ON c.oid = name::regclass WHERE c.relforcerowsecurity`,
		backup.Tables(),
	)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

func alterTables(ctx context.Context, tx pgx.Tx, tables []string, action string) error {
	var batch pgx.Batch
	for _, table := range tables {
		batch.Queue(`ALTER TABLE ` + table + ` ` + action)
	}
	return tx.SendBatch(ctx, &batch).Close()
}

// copyTable loads the reader's current table.
func copyTable(ctx context.Context, tx pgx.Tx, r *backup.Reader) error {
	t := r.Table()
	columns, constants := slices.Clone(t.Columns), []any(nil)
	for column, value := range restoreConstants[t.Name] {
		columns, constants = append(columns, column), append(constants, value)
	}
	types := make([]uint32, len(columns))
	for i, column := range columns {
		err := tx.QueryRow(ctx,
			`SELECT atttypid FROM pg_attribute WHERE attrelid = $1::text::regclass AND attname = $2`,
			t.Name, column).Scan(&types[i])
		if isNoRows(err) {
			return fmt.Errorf("%w (unknown column %q)", backup.ErrNewer, column)
		}
		if err != nil {
			return err
		}
	}
	var row []any
	_, err := tx.CopyFrom(ctx, pgx.Identifier{t.Name}, columns, pgx.CopyFromFunc(func() ([]any, error) {
		if !r.Next() {
			return nil, r.Err()
		}
		row = append(append(row[:0], r.Values()...), constants...)
		for i, value := range row {
			switch n, isInt := value.(int64); {
			case isInt && types[i] == pgtype.BoolOID:
				row[i] = n != 0
			case isInt && types[i] == pgtype.TimestamptzOID:
				row[i] = time.UnixMicro(n)
			}
		}
		return row, nil
	}))
	return err
}
