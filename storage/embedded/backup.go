package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/backup"
)

// backupQueries select the tables whose stored form differs from the backup's. All other tables are
// copied as they are. Indexes get generation 1, which precedes every generation of a running store.
var backupQueries = map[string]string{
	"tenant_keys": `SELECT * FROM tenant_keys ORDER BY tenant`,
	"owner": `SELECT tenant, kind, id, epoch, activation, node, head, 1 AS released, since, erased, erasures, purging, hash, anchor, former
		FROM owner ORDER BY tenant, kind, id`,
	"attempts": `SELECT tenant, uid, attempt, document, version FROM attempts WHERE gen > 0 ORDER BY tenant, uid, attempt`,
	"chunks": `SELECT a.tenant, a.uid, a.attempt, c.ordinal, iif(typeof(c.hash) = 'blob', lower(hex(c.hash)), c.hash) AS hash, m.name AS model,
			c.start_at, c.end_at, c.page, c.kind, c.language, c.headings, c.text, c.layout
		FROM attempts a CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen CROSS JOIN models m ON m.number = c.model`,
	// Attempts that are being deleted are left out, so their vectors must be too: nothing else would delete them.
	"vectors": `SELECT s.tenant, s.uid, iif(typeof(v.hash) = 'blob', lower(hex(v.hash)), v.hash) AS hash, m.name AS model, v.space, v.data
		FROM vectors v CROSS JOIN scopes s ON s.number = v.scope CROSS JOIN models m ON m.number = v.model
		WHERE v.scope NOT IN (SELECT d.number FROM attempts a JOIN scopes d USING (tenant, uid) WHERE a.pending <> 0 AND a.pending < 0)
			OR EXISTS (` + chunksOfVector + ` AND c.attempt NOT IN (SELECT number FROM attempts WHERE pending <> 0 AND pending < 0))`,
	"blobs": `SELECT tenant, id, size, sha256, created, owner_kind, owner_id, note, iif(data IS NULL, NULL,
		coalesce((SELECT ` + backup.PartsOfSize + ` FROM objects o WHERE o.tenant = b.tenant AND o.blob = b.id AND state = 1), 1)) AS parts FROM blobs b`,
	"blob_parts": `SELECT tenant, id, 0 AS part, data FROM blobs`,
	"indexes":    `SELECT tenant, kind, id, 1 AS gen, parts, sum, data FROM indexes WHERE kind NOT LIKE '%/%'`,
	"index_parts": `SELECT p.tenant, p.kind, p.id, 1 AS gen, p.part, p.data
		FROM indexes i CROSS JOIN index_parts p USING (tenant, kind, id, gen)`,
}

// BackupSize estimates the size of a backup in bytes.
func (s *Store) BackupSize(ctx context.Context) (size int64, err error) {
	err = s.read.row(
		ctx,
		`SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size`,
		nil,
		&size,
	)
	if err != nil {
		return 0, err
	}
	err = s.files.each(func(_, path string, published bool) error {
		if info, err := os.Stat(path); err == nil && published {
			size += info.Size()
		}
		return ctx.Err()
	})
	return size, err
}

// Backup writes all tables from one snapshot. It does not block writes, but the write-ahead log grows
// and deleted blob files stay until it returns.
func (s *Store) Backup(ctx context.Context, w *backup.Writer) (err error) {
	s.pins.pin()
	defer s.unpinFiles()
	db, err := openDB(s.writer.path, false, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	tx, err := db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return classify(err)
	}
	defer func() { _ = tx.Rollback() }() // read-only
	for _, table := range w.Tables() {
		if err := s.backupTable(ctx, tx, w, table); err != nil {
			return fmt.Errorf("embedded: back up %s: %w", table, err)
		}
	}
	return nil
}

func (s *Store) backupTable(ctx context.Context, tx *sql.Tx, w *backup.Writer, table string) error {
	query, ok := backupQueries[table]
	if !ok {
		query = `SELECT * FROM ` + table
	}
	rows, err := tx.QueryContext(ctx, query)
	if err != nil {
		return classify(err)
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	columns, err := rows.Columns()
	if err != nil {
		return classify(err)
	}
	if err := w.StartTable(backup.Table{Name: table, Columns: columns}); err != nil {
		return err
	}
	row, targets := make([]any, len(columns)), make([]any, len(columns))
	for i := range row {
		targets[i] = &rawValue{&row[i]}
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return classify(err)
		}
		switch inFile := row[len(row)-1] == nil; {
		case table == "blobs" && inFile:
			err = s.backupFileRow(w, row)
		case table == "blob_parts" && inFile:
			err = s.backupFileParts(w, row)
		default:
			err = w.WriteRow(row)
		}
		if err != nil {
			return err
		}
	}
	return classify(rows.Err())
}

// rawValue takes a column's value without copying it.
type rawValue struct{ to *any }

// Scan implements sql.Scanner.
func (v *rawValue) Scan(src any) error {
	*v.to = src
	return nil
}

// backupFileRow writes the row of a blob that is in a file, with the number of its parts.
func (s *Store) backupFileRow(w *backup.Writer, row []any) error {
	id, _ := row[1].(string)
	info, err := os.Stat(s.files.path(id))
	if err != nil {
		return fmt.Errorf("%w: blob %s: %w", storeapi.ErrCorrupt, id, err)
	}
	row[len(row)-1] = (info.Size() + backup.BlobPartSize - 1) / backup.BlobPartSize
	return w.WriteRow(row)
}

func (s *Store) backupFileParts(w *backup.Writer, row []any) error {
	id, _ := row[1].(string)
	f, err := s.files.open(id)
	if err != nil {
		return fmt.Errorf("%w: blob %s: %w", storeapi.ErrCorrupt, id, err)
	}
	defer func() { _ = f.Close() }() // read-only
	info, err := f.Stat()
	if err != nil {
		return fileError(err)
	}
	buffer := make([]byte, min(info.Size(), backup.BlobPartSize))
	for part, left := int64(0), info.Size(); left > 0; part, left = part+1, left-backup.BlobPartSize {
		data := buffer[:min(left, backup.BlobPartSize)]
		if _, err := io.ReadFull(f, data); err != nil {
			return fileError(err)
		}
		if err := w.WriteRow([]any{row[0], id, part, data}); err != nil || w.HasBlob() {
			return err
		}
	}
	return nil
}
