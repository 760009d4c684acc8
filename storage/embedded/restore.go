package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/backup"
)

const (
	databaseFile = "granary.db"
	// restoreDir is the subdirectory in which a restore builds the store.
	restoreDir = "restoring"
	// restoreCache is the page cache of a restore, in KiB.
	restoreCache = 64 << 10
)

// Exists reports whether dir holds an embedded store.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, databaseFile))
	return err == nil
}

// CheckEmpty returns [backup.ErrNotEmpty] if dir holds anything but key files and the remains of
// an interrupted restore.
func CheckEmpty(dir string) error {
	if Exists(dir) {
		return fmt.Errorf("%w: %s contains %s", backup.ErrNotEmpty, dir, databaseFile)
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err = os.Stat(filepath.Join(dir, restoreDir))
	interrupted := err == nil
	for _, e := range entries {
		switch name := e.Name(); {
		case name == "lost+found", name == "master-key", strings.HasSuffix(name, ".key"):
		case interrupted && (name == restoreDir || name == "blobs"):
		default:
			return fmt.Errorf("%w: %s contains %s", backup.ErrNotEmpty, dir, name)
		}
	}
	return nil
}

// Restore builds a store in an empty directory from a backup. The store appears only when it is
// complete and on disk, and is paused.
func Restore(ctx context.Context, dir string, r *backup.Reader, revival storeapi.Revival) (err error) {
	if err := CheckEmpty(dir); err != nil {
		return err
	}
	staging := filepath.Join(dir, restoreDir)
	if err := privateDir(staging); err != nil {
		return err
	}
	lock, err := lockFolder(staging)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil && !Exists(dir) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "blobs")))
		}
		err = errors.Join(err, os.RemoveAll(staging), unlockFolder(lock), atomicfile.SyncDir(dir))
	}()
	if err := CheckEmpty(dir); err != nil { // another restore may have finished before the lock was taken
		return err
	}
	for _, leftover := range []string{filepath.Join(dir, "blobs"), filepath.Join(staging, "blobs"), filepath.Join(staging, databaseFile)} {
		if err := os.RemoveAll(leftover); err != nil {
			return err
		}
	}
	if err := buildStore(ctx, staging, r, revival); err != nil {
		return err
	}
	for _, name := range []string{"blobs", databaseFile} {
		if err := errors.Join(
			os.Rename(filepath.Join(staging, name), filepath.Join(dir, name)),
			atomicfile.SyncDir(dir),
		); err != nil {
			return err
		}
	}
	return nil
}

// checkNoRestore rejects creating a new store in a folder with an unfinished restore.
func checkNoRestore(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, restoreDir)); err != nil || Exists(dir) {
		return nil
	}
	return fmt.Errorf(
		"embedded: a restore into %s is running or was interrupted; wait for it, or run granary backup restore again",
		dir,
	)
}

// buildStore writes the database without syncing until the end, because a failed restore discards it.
func buildStore(ctx context.Context, dir string, r *backup.Reader, revival storeapi.Revival) (err error) {
	files, err := openBlobFiles(dir)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, databaseFile)
	db, err := openDB(path, true, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := createDB(ctx, db, path); err != nil {
		return err
	}
	_, err = db.ExecContext(
		ctx,
		fmt.Sprintf(`PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA cache_size = -%d`, restoreCache),
	)
	if err != nil {
		return classify(err)
	}
	if err := migrate(ctx, db, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return classify(err)
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	if err := loadTables(ctx, tx, files, r); err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `INSERT INTO cluster_pause (one, reason, since) VALUES (1, ?, ?)`,
		string(storeapi.PausedByRestore), micros(time.Now()))
	if err == nil && revival.IsPending() {
		_, err = tx.ExecContext(ctx, `INSERT INTO restore_revival (one, ledger, written, summary) VALUES (1, ?, ?, ?)`,
			revival.Ledger, revival.Written, revival.Summary)
	}
	if err != nil {
		return classify(err)
	}
	if err := tx.Commit(); err != nil {
		return classify(err)
	}
	return atomicfile.SyncDir(path)
}
