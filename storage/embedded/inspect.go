package embedded

import (
	"context"
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pressly/goose/v3"
	"modernc.org/sqlite"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/inspect"
	"granary.dev/granary/storage/internal/schema"
)

// Inspect returns the error that [Open] would find in a data directory's database, or else the stored state.
// It changes no data, and works while a server uses the directory.
func Inspect(ctx context.Context, dir string) (state storeapi.StoredState, err error) {
	if err := checkNoRestore(dir); err != nil || !Exists(dir) {
		return state, err
	}

	db, err := openReadOnly(filepath.Join(dir, databaseFile))
	if err != nil {
		return state, err
	}
	defer func() { _ = db.Close() }() // read-only

	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return state, fmt.Errorf("embedded: read migrations: %w", err)
	}
	_, known, err := schema.Open(goose.DialectSQLite3, db, files)
	if err != nil {
		return state, fmt.Errorf("embedded: prepare migrations: %w", err)
	}
	if err := checkMigrations(ctx, db, known); err != nil {
		return state, err
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return state, classify(err)
	}
	defer func() { _ = tx.Rollback() }() // read-only
	state, err = inspect.ReadState(ctx, tx, func(name string) (exists bool, err error) {
		err = tx.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM sqlite_master WHERE name = ?1)`, name).Scan(&exists)
		return exists, err
	})
	return state, classify(err)
}

func openReadOnly(path string) (*sql.DB, error) {
	source := dataSource(path, false) + "&mode=ro"
	// Without a write-ahead log, no server runs and the file is complete. SQLite would create an empty log
	// unless it is told so.
	if _, err := os.Stat(path + "-wal"); err != nil {
		source += "&immutable=1"
	}

	connector, err := sqlite.NewConnector(source)
	if err != nil {
		return nil, fmt.Errorf("embedded: %w", err)
	}
	return sql.OpenDB(connector), nil
}

// IsTruncated reports whether dir has a database file of 0 bytes, which SQLite opens as a new database.
func IsTruncated(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, databaseFile))
	return err == nil && info.Size() == 0
}

// IsFull reports whether a server in dir would reject writes for lack of disk space, see [Store.Full].
func IsFull(dir string) bool {
	path, size := Reserve(dir)
	free, _ := DiskSpace(dir)
	if info, err := os.Stat(path); err == nil {
		free += info.Size()
	}
	return free < 2*size
}
