package embedded

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"granary.dev/granary/storage/internal/schema"
)

// migrateWith migrates a folder with the given migration files.
func migrateWith(t *testing.T, dir string, files fs.FS) error {
	t.Helper()
	db, err := openDB(filepath.Join(dir, "granary.db"), true, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	return migrateTo(t.Context(), db, files, slog.New(slog.DiscardHandler))
}

// migrationsWith returns the real migrations, with more added or replaced.
func migrationsWith(t *testing.T, more map[string]string) fstest.MapFS {
	t.Helper()
	out := fstest.MapFS{}
	names, err := fs.Glob(migrations, "migrations/*.sql")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		data, err := fs.ReadFile(migrations, name)
		if err != nil {
			t.Fatal(err)
		}
		out[filepath.Base(name)] = &fstest.MapFile{Data: data}
	}
	for name, sql := range more {
		out[name] = &fstest.MapFile{Data: []byte("-- +goose Up\n" + sql)}
	}
	return out
}

// A4: a missing migration is applied even if higher numbers are present. A migration that changed after it was
// applied is rejected. A folder without recorded checksums is accepted.
func TestMigrationsApplyOutOfOrderAndAreChecksummed(t *testing.T) {
	dir := t.TempDir()
	if err := openAt(t, dir, nil).Close(); err != nil {
		t.Fatal(err)
	}
	late := map[string]string{"09000_late.sql": "CREATE TABLE late (x INTEGER);"}
	if err := migrateWith(t, dir, migrationsWith(t, late)); err != nil {
		t.Fatal(err)
	}
	both := maps.Clone(late)
	both["08000_between.sql"] = "CREATE TABLE between_ (x INTEGER);"
	if err := migrateWith(t, dir, migrationsWith(t, both)); err != nil {
		t.Fatal(err)
	}
	tamper(t, dir, `INSERT INTO between_ VALUES (1)`) // the table exists
	if err := migrateWith(
		t,
		dir,
		migrationsWith(t, late),
	); !errors.Is(err, ErrNewerSchema) ||
		!strings.Contains(err.Error(), "8000") {
		t.Errorf("a folder with a migration in between that is not known: %v", err)
	}
	changed := maps.Clone(both)
	changed["08000_between.sql"] = "CREATE TABLE between_ (x INTEGER, y INTEGER);"
	err := migrateWith(t, dir, migrationsWith(t, changed))
	if !errors.Is(err, schema.ErrChanged) || !strings.Contains(err.Error(), "08000_between.sql") {
		t.Errorf("a migration that was changed: %v", err)
	}
	tamper(t, dir, `DELETE FROM schema_sums WHERE version = 8000`) // as if it was applied before checksums existed
	if err := migrateWith(t, dir, migrationsWith(t, changed)); err != nil {
		t.Errorf("without a sum: %v", err)
	}
	if err := migrateWith(t, dir, migrationsWith(t, both)); !errors.Is(err, schema.ErrChanged) {
		t.Errorf("after it was noted: %v", err)
	}
}
