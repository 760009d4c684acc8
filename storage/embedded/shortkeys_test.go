package embedded

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"granary.dev/granary/internal/domain/storeapi"
)

// A4, INV13: rows from before the migration to short keys are found by their own tenant, and can be deleted.
func TestRowsWithLongKeysAreMigrated(t *testing.T) {
	ctx, dir, files := t.Context(), t.TempDir(), migrationsWith(t, nil)
	maps.DeleteFunc(files, func(name string, _ *fstest.MapFile) bool { return name >= "00014" })
	check(t, migrateWith(t, dir, files))
	hash, tenants := strings.Repeat("0a", 32), []string{"acme", "rival"}
	for i, tenant := range tenants { // generation i+3 was interrupted by a crash
		tamper(t, dir, fmt.Sprintf(`
			INSERT INTO attempts VALUES ('%[1]s', 'u', 'a', 'd', 1, %[2]d, %[2]d + 2);
			INSERT INTO chunks VALUES (NULL, '%[1]s', 'u', 'a', %[2]d, 0, '%[3]s', 'm', 1, 2, 3, 4, 'en', '', CAST(x'f500ff' AS TEXT) || '%[1]s'),
				(NULL, '%[1]s', 'u', 'a', %[2]d + 2, 0, 'other', '', 0, 0, 0, 0, '', '', 'unseen');
			INSERT INTO vectors VALUES (NULL, '%[1]s', 'u', '%[3]s', 'm', %[2]d, x'f501')`, tenant, i+1, hash))
	}
	s := openAt(t, dir, nil)
	for i, tenant := range tenants {
		sc := storeapi.Scope{Tenant: tenant, UID: "u"}
		chunks, err1 := s.Chunks(ctx, sc, "a", -1, 10)
		vectors, err2 := s.VectorsByHash(ctx, sc, "m", []string{hash})
		_, _, err3 := s.DeleteScope(ctx, sc)
		check(t, err1, err2, err3)
		want := []storeapi.Chunk{{
			Text:     "\xf5\x00\xff" + tenant,
			Hash:     hash,
			Model:    "m",
			Start:    1,
			End:      2,
			Page:     3,
			Kind:     4,
			Language: "en",
		}}
		if v := vectors[hash]; !reflect.DeepEqual(chunks, want) || string(v.Sealed) != "\xf5\x01" ||
			int(v.Space) != i+1 {
			t.Errorf("%s: %+v, %+v", tenant, chunks, vectors)
		}
	}
	for _, table := range []string{"scopes", "attempts", "chunks", "vectors"} {
		if n := count(t, s, `SELECT count(*) FROM `+table); n != 0 {
			t.Errorf("%d rows are left in %s", n, table)
		}
	}
}

// INV15: re-encryption must see every row, because a missed row is lost with the old key.
func TestSealedRowsWithShortKeysAreEachListedOnce(t *testing.T) {
	ctx, s := t.Context(), splitHashLevels(openAt(t, t.TempDir(), nil))
	f := acquireFence(t, s)
	for _, uid := range []string{"v", "u"} {
		for _, name := range []string{"b", "a"} {
			a := storeapi.Attempt{Scope: storeapi.Scope{Tenant: "acme", UID: uid}, Document: "d", ID: name}
			check(t, s.PutChunks(ctx, f, a, testChunks(2)), s.PutVectors(ctx, f, a.Scope, name, []storeapi.Vectors{
				{Hash: strings.Repeat("f", 64), Sealed: []byte{0xf5}}, {
					Hash:   strings.Repeat("1", 64),
					Sealed: []byte{0xf5},
				}}))
		}
	}
	for _, kind := range []string{storeapi.SealedChunks, storeapi.SealedVectors} {
		var after []string
		for n := range 9 {
			rows, err := s.SealedRows(ctx, "acme", kind, []byte("other"), after, 1)
			if check(t, err); len(rows) != min(1, 8-n) {
				t.Fatalf("%s: %d rows after %d of 8", kind, len(rows), n)
			}
			for _, row := range rows {
				if done, err := s.PutSealed(
					ctx,
					"acme",
					kind,
					row,
					[]byte("new"),
				); err != nil || !done ||
					string(row.Data) == "new" {
					t.Fatalf("%s %q, which was %q: %v, %v", kind, row.Key, row.Data, done, err)
				}
				after = row.Key
			}
		}
	}
}

func TestIdleStoreReturnsFreeSpace(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	s.collector() // its reads would prevent truncating the WAL
	<-s.collected
	change(t, s, `INSERT INTO shelf VALUES ('acme', 'k', 0, zeroblob(7 << 20))`)
	change(t, s, `DELETE FROM shelf`)
	check(t, s.compact(t.Context()))
	for _, path := range []string{s.writer.path, s.writer.path + "-wal"} {
		info, err := os.Stat(path)
		if check(t, err); info.Size() > 3<<20 {
			t.Errorf("%s has %d bytes", info.Name(), info.Size())
		}
	}
}
