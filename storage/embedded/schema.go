package embedded

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/pressly/goose/v3"

	"granary.dev/granary/storage/internal/schema"
)

//go:embed migrations/*.sql
var migrations embed.FS

// ErrNewerSchema means that a newer version of Granary has migrated the folder. Downgrades are rejected,
// because old statements would misread new tables.
var ErrNewerSchema = errors.New("embedded: the data directory was written by a newer version of granary")

// migrate applies the migrations that the database lacks, even if it has higher-numbered ones. The folder's
// lock ensures that no other process migrates.
func migrate(ctx context.Context, db *sql.DB, log *slog.Logger) error {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return fmt.Errorf("embedded: read migrations: %w", err)
	}
	return migrateTo(ctx, db, files, log)
}

func migrateTo(ctx context.Context, db *sql.DB, files fs.FS, log *slog.Logger) error {
	p, known, err := schema.Open(goose.DialectSQLite3, db, files)
	if err != nil {
		return fmt.Errorf("embedded: prepare migrations: %w", err)
	}
	if err := checkMigrations(ctx, db, known); err != nil {
		return err
	}
	applied, err := p.Up(ctx)
	if err != nil {
		return fmt.Errorf("embedded: migrate schema to version %d: %w", known.Target(), err)
	}
	schema.LogApplied(log, applied)
	for _, x := range known {
		_, err := db.ExecContext(
			ctx,
			`INSERT INTO schema_sums (version, name, sum) VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING`,
			x.Version,
			x.Name,
			x.Sum,
		)
		if err != nil {
			return fmt.Errorf("embedded: record migration %d: %w", x.Version, classify(err))
		}
	}
	return nil
}

// checkMigrations rejects a database that has applied an unknown or modified migration.
func checkMigrations(ctx context.Context, db *sql.DB, known schema.Migrations) error {
	var ran, noted map[int64]schema.Migration
	var versions, sums bool
	err := db.QueryRowContext(ctx, `
		WITH tables AS (SELECT name FROM sqlite_master WHERE type = 'table')
		SELECT ?1 IN tables, 'schema_sums' IN tables`, schema.Table).Scan(&versions, &sums)
	if err == nil && versions {
		ran, err = schema.Ran(ctx, db)
	}
	if err == nil && sums {
		noted, err = schema.Noted(ctx, db)
	}
	if err != nil {
		return fmt.Errorf("embedded: read schema version: %w", classify(err))
	}
	for _, x := range known {
		delete(ran, x.Version)
	}
	for version := range ran {
		return fmt.Errorf("%w: its schema version is %d, and this binary supports up to %d",
			ErrNewerSchema, version, known.Target())
	}
	if err := known.Check(noted); err != nil {
		return fmt.Errorf("embedded: %w", err)
	}
	return nil
}
