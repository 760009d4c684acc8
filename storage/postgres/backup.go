package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/pressly/goose/v3"

	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/internal/schema"
	"granary.dev/granary/storage/internal/tally"
)

// backupQueries select the tables whose stored form differs from the backup's. All other tables are
// copied as they are. Indexes get generation 1, which precedes every generation of a running store.
var backupQueries = map[string]string{
	"tenant_keys": `SELECT * FROM tenant_keys ORDER BY tenant`,
	"owner": `SELECT tenant, kind, id, epoch, activation, node, head, true AS released, since, erased, erasures, purging, hash, anchor, former
		FROM owner ORDER BY tenant, kind, id`,
	"usage_days": `SELECT tenant, day, ` + tally.Columns(
		"sum(%[1]s)::bigint AS %[1]s",
	) + ` FROM usage_days GROUP BY tenant, day`,
	"attempts": `SELECT * FROM attempts ORDER BY tenant, uid, attempt`,
	"blobs": `SELECT tenant, id, size, sha256, created, owner_kind, owner_id, note,
		coalesce((SELECT ` + backup.PartsOfSize + ` FROM objects o WHERE o.tenant = b.tenant AND o.blob = b.id AND state = 1), parts) AS parts
		FROM blobs b WHERE ready AND NOT deleted`,
	"blob_parts": `SELECT p.* FROM blob_parts p JOIN blobs b USING (tenant, id) WHERE b.ready AND NOT b.deleted ORDER BY tenant, id, part`,
	"indexes":    `SELECT tenant, kind, id, 1 AS gen, parts, sum, data FROM indexes WHERE kind NOT LIKE '%/%'`,
	"index_parts": `SELECT tenant, kind, id, 1 AS gen, p.part, p.data
		FROM index_parts p JOIN indexes i USING (tenant, kind, id, gen)`,
}

// backupLock is the advisory lock that backups share. While it is held, no object leaves the bucket.
const backupLock = 0x67726e2d6261636b // "grn-back"

// ErrBackupNewerSchema means that a newer release has migrated the database, so this node would omit data.
var ErrBackupNewerSchema = errors.New(
	"postgres: a newer version of granary has migrated the database; take the backup through an upgraded node",
)

// BackupSize estimates the size of a backup in bytes.
func (s *Store) BackupSize(ctx context.Context) (size int64, err error) {
	err = queryRowOn(
		ctx,
		s.crossTenant(forBackup),
		`SELECT sum(pg_table_size(name::regclass))::bigint FROM unnest($1::text[]) AS name`,
		[]any{backup.Tables()},
		&size,
	)
	return size, err
}

// Backup writes all tables from one snapshot. It uses a connection of its own without time limits.
// It blocks no writes, but vacuum cannot remove rows that are deleted while it runs.
func (s *Store) Backup(ctx context.Context, w *backup.Writer) error {
	conn, err := s.crossTenant(forBackup).connectApart(ctx)
	if err != nil {
		return readError(ctx, err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // ends the read-only transaction
	if err := errors.Join(liftTimeouts(ctx, conn), allowAllPlans(ctx, conn)); err != nil {
		return readError(ctx, err)
	}
	if _, err := conn.Exec(ctx, `SELECT pg_advisory_lock_shared($1)`, int64(backupLock)); err != nil {
		return readError(ctx, err)
	}
	if _, err := conn.Exec(ctx, `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY`); err != nil {
		return readError(ctx, err)
	}
	if err := checkKnownSchema(ctx, conn); err != nil {
		return err
	}
	for _, table := range w.Tables() {
		if err := backupTable(ctx, conn.PgConn(), w, table); err != nil {
			return fmt.Errorf("postgres: back up %s: %w", table, err)
		}
	}
	_, _ = conn.Exec(ctx, `SELECT pg_advisory_unlock_all()`) // closing the connection unlocks too, but later
	return nil
}

func liftTimeouts(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, `SELECT set_config(name, '0', false) FROM pg_settings
		WHERE name IN ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')`)
	return err
}

func checkKnownSchema(ctx context.Context, conn *pgx.Conn) error {
	files, err := fs.Glob(migrations, "migrations/*.sql")
	if err != nil {
		return err
	}
	known, err := goose.NumericComponent(files[len(files)-1])
	if err != nil {
		return err
	}
	var applied int64
	if err := conn.QueryRow(ctx, `SELECT max(version_id) FROM `+schema.Table).Scan(&applied); err != nil {
		return readError(ctx, err)
	}
	if applied > known {
		return ErrBackupNewerSchema
	}
	return nil
}

func backupTable(ctx context.Context, conn *pgconn.PgConn, w *backup.Writer, table string) error {
	query, ok := backupQueries[table]
	if !ok {
		query = `SELECT * FROM ` + table
	}
	// Closing the result early would read all remaining rows. Errors end the connection instead.
	result := conn.ExecParams(ctx, query, nil, nil, nil, []int16{pgtype.BinaryFormatCode})
	fields := result.FieldDescriptions()
	t, row := backup.Table{Name: table}, make([]any, len(fields))
	for _, f := range fields {
		t.Columns = append(t.Columns, f.Name)
	}
	err := w.StartTable(t)
	for err == nil && result.NextRow() {
		for i, raw := range result.Values() {
			if row[i], err = decodeValue(fields[i].DataTypeOID, raw); err != nil {
				return err
			}
		}
		err = w.WriteRow(row)
	}
	if err != nil {
		return err
	}
	_, err = result.Close()
	return readError(ctx, err)
}

// postgresEpoch is 2000-01-01 in microseconds since 1970.
const postgresEpoch = 946_684_800_000_000

// decodeValue converts a value from PostgreSQL's binary format to a backup's.
func decodeValue(oid uint32, raw []byte) (any, error) {
	if raw == nil {
		return nil, nil
	}
	switch oid {
	case pgtype.TextOID, pgtype.ByteaOID:
		return raw, nil
	case pgtype.BoolOID:
		return int64(raw[0]), nil
	case pgtype.Int2OID:
		return int64(int16(binary.BigEndian.Uint16(raw))), nil
	case pgtype.Int4OID:
		return int64(int32(binary.BigEndian.Uint32(raw))), nil
	case pgtype.Int8OID:
		return int64(binary.BigEndian.Uint64(raw)), nil
	case pgtype.TimestamptzOID:
		return int64(binary.BigEndian.Uint64(raw)) + postgresEpoch, nil
	}
	return nil, fmt.Errorf("unsupported column type %d", oid)
}
