package backup_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/backup"
)

func catalog(t *testing.T, in backup.Destination) []backup.Entry {
	t.Helper()
	entries, err := backup.Catalog(t.Context(), in)
	check(t, err)
	return entries
}

// After the loss of a database, an empty cluster may run with the same settings for days.
func TestNewInstallationPrunesOnlyItsOwnBackups_O4_H5(t *testing.T) {
	dir, client := t.TempDir(), s3test.Client(t, s3test.Start(t).URL, "backups")

	for name, folderOf := range map[string]func(store string) backup.Destination{
		"directory": func(store string) backup.Destination { return backup.Directory{Path: dir, StoreID: store} },
		"bucket":    func(store string) backup.Destination { return backup.Bucket{Client: client, StoreID: store} },
	} {
		t.Run(name, func(t *testing.T) {
			lost := newBlobStore(t, folderOf("0a"))
			last := lost.backUp()
			if !newEmptyStore(folderOf("0a"), "lost").WriteNow(t.Context()) {
				t.Fatal("the ledger failed")
			}

			empty := newEmptyStore(folderOf("0b"), "new")
			empty.StoreID = "0b"
			for range 4 {
				_, err := empty.Schedule.RunNow(t.Context(), false)
				check(t, err)
				empty.WriteNow(t.Context())
			}

			lost.expectWhole(last)
			counts := make(map[string]int)
			for _, e := range catalog(t, folderOf("")) {
				counts[e.Installation+" "+string(e.Kind)]++
				if e.Name == last && e.Bytes < 40*500 {
					t.Errorf("the size of %d bytes omits the packs", e.Bytes)
				}
			}
			want := map[string]int{"0a incremental": 1, "0a ledger": 1, "0b full": 2, "0b ledger": 1}
			if !maps.Equal(counts, want) {
				t.Errorf("the folder has %v, want %v", counts, want)
			}
		})
	}
}

func TestCatalogMarksWhatCannotBeRestored_O4(t *testing.T) {
	const scheduled = "granary-0a-20270104T060000Z.backup"
	dir, whole := t.TempDir(), encode(t, backup.Header{}, "owner")

	for name, content := range map[string][]byte{
		"by-hand.backup":                   whole,
		"damaged.backup":                   []byte("not a backup"),
		"notes.txt":                        nil,
		scheduled + ".12.owner-ab.partial": whole,

		// As in a bucket, or in a copy of one.
		scheduled:              whole,
		scheduled + ".partial": nil,
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}

	got := make(map[string]backup.Kind)
	for _, e := range catalog(t, backup.Directory{Path: dir}) {
		got[e.Name] = e.Kind
	}
	want := map[string]backup.Kind{
		"by-hand.backup":                   backup.KindFull,
		"damaged.backup":                   backup.KindUnreadable,
		scheduled + ".12.owner-ab.partial": backup.KindPartial,
		scheduled + ".partial":             backup.KindPartial,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
