package backup_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/postgres"
)

// blobStore is a store of blobs with an incremental schedule. It writes them in random order: those with an even
// size in two parts, and the others as pointers to objects.
type blobStore struct {
	*testing.T
	*backup.Schedule
	blobs     map[string]string
	history   map[string]map[string]string // by the name of a backup
	downloads int
	lost      bool         // all objects in the bucket are lost
	beforeEnd func() error // may be nil
}

func newBlobStore(t *testing.T, to backup.Destination) *blobStore {
	s := &blobStore{T: t, blobs: make(map[string]string), history: make(map[string]map[string]string)}
	s.Schedule = &backup.Schedule{Directory: to, Keep: 3, Incremental: true, Write: s.write,
		Keyring: func() backup.Keyring { return nil }, Logger: slog.New(slog.DiscardHandler)}
	for i := range 40 {
		s.blobs[fmt.Sprint("first", i)] = strings.Repeat("x", 500+i)
	}
	return s
}

func (s *blobStore) write(_ context.Context, start backup.StartFunc) error {
	w, err := start(backup.Header{})
	check(s, err)
	w.OpenPointer = func(part []byte) (io.ReadCloser, error) {
		data, isPointer := bytes.CutPrefix(part, []byte("->"))
		if !isPointer {
			return nil, nil
		}
		if s.downloads++; s.lost {
			data = []byte{0}
		}
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	check(s, w.StartTable(backup.Table{Name: "blob_parts", Columns: []string{"tenant", "id", "part", "data"}}))
	for id, data := range s.blobs {
		parts := []string{"->" + data}
		if len(data)%2 == 0 {
			parts = []string{data[:100], data[100:]}
		}
		for i, part := range parts {
			check(s, w.WriteRow([]any{"acme", id, int64(i), []byte(part)}))
		}
	}
	if err = w.Close(nil); err == nil && s.beforeEnd != nil {
		err = s.beforeEnd()
	}
	return err
}

func (s *blobStore) backUp() (name string) {
	s.Helper()
	result, err := s.RunNow(s.Context(), false)
	check(s, err)
	s.history[path.Base(result.Path)] = maps.Clone(s.blobs)
	return path.Base(result.Path)
}

func (s *blobStore) read(name string) (map[string]string, error) {
	body, err := s.Directory.Open(s.Context(), name)
	check(s, err)
	defer body.Close()
	r, err := backup.NewReader(body)
	check(s, err)
	defer r.Close()
	blobs := make(map[string]string)
	for r.UseFolder(s.Context(), s.Directory); r.NextTable(); {
		for r.Next() {
			blobs[r.Text("id")] += r.Text("data")
		}
	}
	return blobs, r.Err()
}

func (s *blobStore) expectWhole(name string) {
	s.Helper()
	if got, err := s.read(name); err != nil || !maps.Equal(got, s.history[name]) {
		s.Fatalf("%s has %d blobs instead of %d, or other ones: %v", name, len(got), len(s.history[name]), err)
	}
}

// countKeys returns how many different records can still be decrypted.
func (s *blobStore) countKeys(files []string) int {
	keys := map[[16]byte]bool{{}: true}
	for _, name := range files {
		if path.Ext(name) != ".keys" {
			continue
		}
		body, err := s.Directory.Open(s.Context(), "granary-s.data/"+path.Base(name))
		check(s, err)
		data, err := io.ReadAll(body)
		for check(s, err, body.Close()); len(data) > 0; {
			_, n := binary.Uvarint(data[16:])
			keys[[16]byte(data)], data = true, data[16+n:]
		}
	}
	return len(keys) - 1
}

func dataFiles(dir backup.Directory, suffix string) []string {
	names, _ := filepath.Glob(filepath.Join(dir.Path, "granary-s.data", "*"+suffix))
	return names
}

func TestO4_KeptBackupsStayWholeAndNothingElseCanBeDecrypted(t *testing.T) {
	for seed := range testsize.Of(40, 2) {
		dir := backup.Directory{Path: t.TempDir(), StoreID: "s"}
		s, list := newBlobStore(t, dir), func() []string { return dataFiles(dir, "") }
		if seed%2 == 1 {
			client := s3test.Client(t, s3test.Start(t).URL, "backups")
			s.Directory, list = backup.Bucket{
				Client:  client,
				StoreID: "s",
			}, func() []string { return s3test.Keys(t, client, "granary-s.data/") }
		}
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		for step := range testsize.Of(25, 12) {
			for range random.IntN(12) {
				s.blobs[fmt.Sprint(random.IntN(30))] = fmt.Sprint(
					random.Uint64(),
					strings.Repeat("y", 100+random.IntN(900)),
				)
				delete(s.blobs, fmt.Sprint([]string{"first", ""}[random.IntN(2)], random.IntN(40)))
			}
			if s.Keep = 1 + random.IntN(4); random.IntN(5) > 0 {
				s.backUp()
			} else {
				s.beforeEnd = func() error { return io.ErrClosedPipe }
				if _, err := s.RunNow(t.Context(), false); !errors.Is(err, io.ErrClosedPipe) {
					t.Fatalf("a failed backup: %v", err)
				}
				s.beforeEnd, s.Keep = nil, 4
			}
			files, _, err := s.Directory.List(t.Context(), time.Now())
			needed := make(map[string]bool)
			for _, f := range files {
				s.expectWhole(f.Name)
				for id, data := range s.history[f.Name] {
					needed[id+" "+data] = true
				}
			}
			if got := s.countKeys(list()); err != nil || got != len(needed) || len(files) > s.Keep {
				t.Fatalf("seed %d, step %d: %d backups need %d records, and %d have keys: %v",
					seed, step, len(files), len(needed), got, err)
			}
		}
	}
}

func TestO4_DamageIsDetectedAndTheNextBackupDoesNotInheritIt(t *testing.T) {
	flip := func(name string) error {
		data, err := os.ReadFile(name)
		data[len(data)/2] ^= 1
		return errors.Join(err, os.WriteFile(name, data, 0o600))
	}
	for _, suffix := range []string{".pack", ".keys"} {
		for i, damage := range []func(string) error{flip, os.Remove, func(name string) error { return os.Truncate(name, 99) }} {
			synctest.Test(t, func(t *testing.T) {
				dir := backup.Directory{Path: t.TempDir(), StoreID: "s"}
				s := newBlobStore(t, dir)
				first := s.backUp()
				check(t, damage(dataFiles(dir, suffix)[0]))
				if _, err := s.read(first); !errors.Is(err, backup.ErrInvalid) {
					t.Errorf("damage %d to %s: %v", i, suffix, err)
				}
				if i == 0 && suffix == ".pack" { // only the weekly check finds a flipped bit
					time.Sleep(8 * 24 * time.Hour)
				}
				s.expectWhole(s.backUp())
			})
		}
	}
}

func TestO4_AnObjectIsDownloadedOnceUnlessItWasLost(t *testing.T) {
	s := newBlobStore(t, backup.Directory{Path: t.TempDir(), StoreID: "s"})
	s.lost = true
	s.backUp()
	s.lost, s.downloads = false, 0
	s.expectWhole(s.backUp())
	if s.expectWhole(s.backUp()); s.downloads != len(s.blobs)/2 {
		t.Errorf("%d downloads of %d objects", s.downloads, len(s.blobs)/2)
	}
}

func TestO4_MostlyUnusedPacksAreReplaced(t *testing.T) {
	dir := backup.Directory{Path: t.TempDir(), StoreID: "s"}
	s := newBlobStore(t, dir)
	s.Keep = 1
	s.backUp()
	first := dataFiles(dir, ".pack")[0]
	maps.DeleteFunc(s.blobs, func(_, data string) bool { return len(data) > 505 })
	s.backUp()
	if s.expectWhole(s.backUp()); len(dataFiles(dir, "")) != 2 || dataFiles(dir, ".pack")[0] == first {
		t.Errorf("the directory has %v", dataFiles(dir, ""))
	}
}

func TestO4_OnlyTheHolderOfTheLockWritesABackup(t *testing.T) {
	ctx, url := t.Context(), pg.EmptyDatabase(t)
	var nodes [2]*blobStore
	for i := range nodes {
		store, err := postgres.Open(ctx, postgres.Config{URL: postgres.Secret(url)})
		check(t, err)
		defer store.Close()
		nodes[i] = newBlobStore(
			t,
			backup.Directory{Path: t.TempDir(), StoreID: "s"},
		) // separate directories, so only the lock excludes
		nodes[i].Lock = store.LockBackups
	}
	admin, err := pgx.Connect(ctx, url)
	check(t, err)
	defer admin.Close(ctx)
	nodes[0].beforeEnd = func() error {
		if _, err := nodes[1].RunNow(ctx, false); !errors.Is(err, backup.ErrBusy) {
			t.Errorf("a second writer: %v", err)
		}
		_, err := admin.Exec(ctx, `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
			WHERE datname = current_database() AND query = 'SELECT pg_try_advisory_lock($1)'`)
		check(t, err)
		nodes[1].backUp()
		return nil
	}
	_, err = nodes[0].RunNow(ctx, false)
	if files, _, _ := nodes[0].Directory.List(ctx, time.Now()); err == nil || len(files) > 0 ||
		len(nodes[1].history) != 1 {
		t.Errorf("after it lost the lock, the first writer published %v: %v", files, err)
	}
}

func TestO4_APackEndsBetweenTwoBlobs(t *testing.T) {
	dir := backup.Directory{Path: t.TempDir(), StoreID: "s"}
	s, large := newBlobStore(t, dir), strings.Repeat("z", 4<<20+1)
	for i := range 17 {
		s.blobs[fmt.Sprint(i)] = large
	}
	if s.expectWhole(s.backUp()); len(dataFiles(dir, ".pack")) != 2 {
		t.Errorf("the packs are %v", dataFiles(dir, ".pack"))
	}
}
