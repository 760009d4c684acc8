package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/storagetest"
)

// largeChunks returns chunks of a few kilobytes each.
func largeChunks(n int) []storeapi.Chunk {
	chunks := testChunks(n)
	for i := range chunks {
		chunks[i].Text = strings.Repeat(fmt.Sprint("word", i, " "), 400)
	}
	return chunks
}

// fullDiskStore is a store whose disk was filled by another program.
type fullDiskStore struct {
	*testing.T
	*Store
	dir   string
	fence storeapi.Fence
	head  int64
	scope storeapi.Scope
}

func (f *fullDiskStore) attempt(id string) storeapi.Attempt {
	return storeapi.Attempt{Scope: f.scope, Document: "d-" + id, Version: 1, ID: id}
}

// change commits one small event, as every decision of a grain does.
func (f *fullDiskStore) change() error {
	f.head++
	return f.Append(f.Context(), f.fence, storeapi.Batch{Head: f.head - 1, Events: []storeapi.Event{
		{Seq: f.head, Time: time.Now(), Type: "test", Data: []byte(strings.Repeat("x", 300))}}})
}

// waitFor polls until a condition is true.
func (f *fullDiskStore) waitFor(limit time.Duration, what string, is func() bool) {
	f.Helper()
	for late := time.Now().Add(limit); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(late) {
			f.Fatalf("after %v still not: %s", limit, what)
		}
	}
}

func newFullDiskStore(t *testing.T, dir string, attempts int) *fullDiskStore {
	f := &fullDiskStore{
		T:     t,
		dir:   dir,
		Store: openAt(t, filepath.Join(dir, "data"), nil),
		scope: storeapi.Scope{Tenant: "acme", UID: "u"},
	}
	f.fence = acquireFence(t, f.Store)
	for i := range attempts {
		check(t, f.PutChunks(t.Context(), f.fence, f.attempt(fmt.Sprint(i)), largeChunks(300)))
	}
	if f.Full() {
		t.Fatal("full before anybody filled it")
	}
	storagetest.Fill(t, dir, "filler")
	return f
}

func TestFullDiskAllowsReadsAndDeletionsAndRecovers(t *testing.T) {
	storagetest.OnSmallDisk(t, 48<<20, func(dir string) {
		f := newFullDiskStore(t, dir, 4)
		for name, err := range map[string]error{
			"chunks": f.PutChunks(t.Context(), f.fence, f.attempt("more"), largeChunks(1)),
			"vectors": f.PutVectors(t.Context(), f.fence, f.scope, "m", []storeapi.Vectors{{
				Hash: "h",
				Data: [][]float32{{1}},
			}}),
			"a blob": func() error { _, err := f.CreateBlob(t.Context(), "acme"); return err }(),
		} {
			if !errors.Is(err, storeapi.ErrFull) || !errors.Is(err, storeapi.ErrUnavailable) {
				t.Errorf("%s: %v", name, err)
			}
		}
		for range 500 { // commits keep working, even if another program takes all free space
			check(t, f.change())
			storagetest.Fill(t, dir, "filler")
		}
		if rows, err := f.Chunks(t.Context(), f.scope, "1", -1, 1000); err != nil || len(rows) != 300 {
			t.Fatalf("%d chunks, %v", len(rows), err)
		}
		if n, err := f.DeleteAttempts(t.Context(), f.scope, []string{"0", "1", "2", "3"}); err != nil || n != 1200 {
			t.Fatalf("%d deleted, %v", n, err)
		}
		check(t, os.Remove(filepath.Join(dir, "filler")))
		f.waitFor(20*time.Second, "room", func() bool { return !f.Full() })
		check(t, f.PutChunks(t.Context(), f.fence, f.attempt("more"), largeChunks(300)))
	})
}

// The filler stays, so only deletions free space.
func TestDeletingMakesRoomOnAFullDisk(t *testing.T) {
	testsize.Large(t)
	storagetest.OnSmallDisk(t, 64<<20, func(dir string) {
		f := newFullDiskStore(t, dir, 16) // some 17 MB
		check(t, f.change())
		if !f.Full() {
			t.Fatal("not full")
		}
		for i := range 16 {
			if _, err := f.DeleteAttempts(t.Context(), f.scope, []string{fmt.Sprint(i)}); err != nil {
				t.Fatal(err)
			}
		}
		f.waitFor(20*time.Second, "room", func() bool { return !f.Full() })
		check(t, f.PutChunks(t.Context(), f.fence, f.attempt("more"), largeChunks(300)))
	})
}

func TestAStoreOpensOnAFullDisk(t *testing.T) {
	testsize.Large(t)
	storagetest.OnSmallDisk(t, 48<<20, func(dir string) {
		f := newFullDiskStore(t, dir, 4)
		for _, crash := range []bool{false, true, false} {
			check(t, f.change())
			if crash { // restart while the reserve is still held
				check(t, os.RemoveAll(filepath.Join(dir, "filler")))
				f.waitFor(20*time.Second, "room", func() bool { return !f.Full() })
				storagetest.Fill(t, dir, "filler")
			}
			check(t, f.Close())
			f.Store = openAt(t, filepath.Join(dir, "data"), nil)
			var err error
			f.fence, f.head, err = f.Acquire(t.Context(), f.fence.Identity, storeapi.Claim{Node: "n"})
			check(t, err)
			if rows, err := f.Chunks(t.Context(), f.scope, "1", -1, 1000); err != nil || len(rows) != 300 {
				t.Fatalf("%d chunks, %v", len(rows), err)
			}
		}
		if _, err := f.DeleteAttempts(t.Context(), f.scope, []string{"1"}); err != nil {
			t.Fatal(err)
		}
	})
}

// Audit records may use the reserve, but not its last part.
func TestEndOfTheReserveIsOnlyForDeletions(t *testing.T) {
	testsize.Large(t)
	storagetest.OnSmallDisk(t, 48<<20, func(dir string) {
		f := newFullDiskStore(t, dir, 4)
		var err error
		n := 0
		for ; err == nil; n += 100 {
			list := make([]storeapi.Access, 100)
			for i := range list {
				list[i] = storeapi.Access{
					Tenant: "acme",
					Stream: "s",
					Seq:    int64(n + i + 1),
					Time:   time.Now(),
					Method: strings.Repeat("m", 60),
					Count:  1,
				}
			}
			err = f.PutAccesses(t.Context(), list)
			storagetest.Fill(t, dir, "filler")
		}
		if !errors.Is(err, storeapi.ErrFull) || n < 3000 {
			t.Fatalf("after %d accesses: %v", n, err)
		}
		t.Logf("%d accesses", n)
		for i := range 4 {
			check(t, f.change())
			if _, err := f.DeleteAttempts(t.Context(), f.scope, []string{fmt.Sprint(i)}); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestFullDiskAllowsDeletingIndexBlocks(t *testing.T) {
	storagetest.OnSmallDisk(t, 64<<20, func(dir string) {
		s := openAt(t, filepath.Join(dir, "data"), nil)
		f := acquireFence(t, s)
		put := storeapi.ShardChange{PutBlocks: storagetest.Blocks("1.", 700, 8<<10)}
		check(t, s.ChangeIndexShards(t.Context(), f, put))
		storagetest.Fill(t, dir, "filler")

		if err := s.ChangeIndexShards(t.Context(), f, put); !errors.Is(err, storeapi.ErrFull) {
			t.Errorf("more blocks: %v", err)
		}
		check(t, s.DeleteIndexBlocks(t.Context(), f, "1."))
		if rows, err := s.SealedIndexes(t.Context(), f.Identity.Tenant, nil, 1); err != nil || len(rows) != 0 {
			t.Errorf("blocks are left: %v", err)
		}
	})
}
