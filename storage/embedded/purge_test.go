//go:build unix

package embedded

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestI3_PurgeRemovesWhatACrashLeft(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	id := acquireFence(t, s).Identity
	change(t, s, `INSERT INTO indexes (tenant, kind, id, gen, parts, sum, data) VALUES (?1, ?2, ?3, ?4, 0, 0, x'')`,
		id.Tenant, id.Kind, id.ID, s.bootGen+2)
	change(t, s, `INSERT INTO index_parts VALUES (?1, ?2, ?3, ?4, 0, x'00')`, id.Tenant, id.Kind, id.ID, s.bootGen+1)
	blob := putBlob(t, s, 100_000).ID
	change(t, s, `DELETE FROM blobs WHERE id = ?1`, blob)

	check(t, s.PurgeDeleted(t.Context(), id))
	if _, err := os.Stat(s.files.path(blob)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file of a deleted blob remains: %v", err)
	}
	if n := count(t, s, `SELECT count(*) FROM index_parts`); n != 0 {
		t.Errorf("%d parts of a replaced index remain", n)
	}
}

func TestI3_PurgeRetriesAFailedRemoval(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	id := acquireFence(t, s).Identity
	check(t, s.PurgeDeleted(t.Context(), id))
	blob := putBlob(t, s, 100_000).ID
	// Not even root can unlink a directory with an entry.
	path := s.files.path(blob)
	check(t, os.Remove(path), os.MkdirAll(filepath.Join(path, "entry"), 0o700))
	check(t, s.DeleteBlob(t.Context(), "acme", blob))
	check(t, os.RemoveAll(path), os.WriteFile(path, []byte("source"), 0o600))

	check(t, s.PurgeDeleted(t.Context(), id))
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file of a deleted blob remains: %v", err)
	}
}
