// Package schema tracks a store's migrations by name and checksum. A database records which ones it has
// applied, in any order, so that a migration that was modified afterwards is detected.
package schema

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/pressly/goose/v3"
)

// ErrChanged means that a database applied a migration that differs from this binary's migration of the same
// number.
var ErrChanged = errors.New("schema: a migration was modified after it was applied")

// Migration is one file.
type Migration struct {
	Version int64
	Name    string // of the file
	Sum     string // SHA-256 of the file, in hex
}

// Migrations lists the migrations that a binary knows, ordered by version.
type Migrations []Migration

// Table is where goose records the migrations that have run.
const Table = "schema_version"

// Open prepares the migrations in files for a database. They may run in any order.
func Open(dialect goose.Dialect, db *sql.DB, files fs.FS) (*goose.Provider, Migrations, error) {
	p, err := goose.NewProvider(dialect, db, files, goose.WithTableName(Table), goose.WithAllowOutofOrder(true),
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return nil, nil, err
	}
	var out Migrations
	for _, s := range p.ListSources() {
		data, err := fs.ReadFile(files, s.Path)
		if err != nil {
			return nil, nil, fmt.Errorf("schema: %w", err)
		}
		sum := sha256.Sum256(data)
		out = append(out, Migration{Version: s.Version, Name: s.Path, Sum: hex.EncodeToString(sum[:])})
	}
	return p, out, nil
}

// Target returns the highest version.
func (m Migrations) Target() int64 {
	if len(m) == 0 {
		return 0
	}
	return m[len(m)-1].Version
}

// Check compares the migrations with the checksums that a database has recorded, and returns ErrChanged on a
// mismatch. A migration without a recorded checksum is accepted.
func (m Migrations) Check(noted map[int64]Migration) error {
	for _, x := range m {
		if n, ok := noted[x.Version]; ok && n.Sum != x.Sum {
			return fmt.Errorf("%w: number %d was %s (SHA-256 %.12s…), this binary has %s (%.12s…)",
				ErrChanged, x.Version, n.Name, n.Sum, x.Name, x.Sum)
		}
	}
	return nil
}

// LogApplied writes one line for a run of migrations, unless it was empty.
func LogApplied(log *slog.Logger, applied []*goose.MigrationResult) {
	var took time.Duration
	for _, m := range applied {
		took += m.Duration
	}
	if n := len(applied); n > 0 {
		log.Info("schema migrated", "version", applied[n-1].Source.Version, "migrations", n, "took", took)
	}
}

// Ran reads the versions that a database has run. [Table] must exist.
func Ran(ctx context.Context, db *sql.DB) (map[int64]Migration, error) {
	return read(ctx, db, `SELECT version_id, '', '' FROM `+Table+` WHERE is_applied AND version_id > 0`)
}

// Noted reads the checksums that a database has recorded. The table schema_sums must exist.
func Noted(ctx context.Context, db *sql.DB) (map[int64]Migration, error) {
	return read(ctx, db, `SELECT version, name, sum FROM schema_sums`)
}

func read(ctx context.Context, db *sql.DB, query string) (map[int64]Migration, error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	byVersion := make(map[int64]Migration)
	for rows.Next() {
		var x Migration
		if err := rows.Scan(&x.Version, &x.Name, &x.Sum); err != nil {
			return nil, err
		}
		byVersion[x.Version] = x
	}
	return byVersion, rows.Err()
}
