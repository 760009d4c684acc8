//go:build unix

package embedded

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/storage/storagetest"
)

func TestMain(m *testing.M) {
	if childMain() {
		return
	}
	goleak.VerifyTestMain(m)
}

// testClock is a clock that a test can set forward.
type testClock struct{ ahead atomic.Int64 }

func (c *testClock) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

// openAt opens the folder and closes it at the end of the test.
func openAt(t testing.TB, dir string, clock *testClock) *Store {
	t.Helper()
	cfg := Config{Dir: dir, Logger: testLogger(t)}
	if clock != nil {
		cfg.Clock = clock.now
	}
	s, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func testLogger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func stores(s *Store, clock *testClock) storagetest.Stores {
	return storagetest.Stores{
		Journal:   s,
		Blobs:     s,
		Chunks:    s,
		Counters:  s,
		Receipts:  s,
		Keys:      s,
		Sealed:    s,
		Audit:     s,
		Usage:     s,
		Directory: s,
		TTLStore:  s,
		Files:     s,
		Reopen: func(t *testing.T) storagetest.Stores {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			return stores(openAt(t, s.dir, clock), clock)
		},
		Crash: func(t *testing.T) storagetest.Stores {
			return stores(openAt(t, copyFolder(t, s.dir), clock), clock)
		},
		CollectAt: func(t *testing.T, now time.Time) {
			clock.ahead.Store(int64(time.Until(now)))
			defer clock.ahead.Store(0)
			if err := s.Collect(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
	}
}

func TestConformance(t *testing.T) {
	migrated := sync.OnceValue(func() []byte { // migrate once; schema_test.go tests the migrations
		dir := t.TempDir()
		s, err := Open(t.Context(), Config{Dir: dir})
		if err == nil {
			err = s.Close()
		}
		database, readErr := os.ReadFile(filepath.Join(dir, "granary.db"))
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		return database
	})
	storagetest.Run(t, func(t *testing.T) storagetest.Stores {
		clock, dir := &testClock{}, t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "granary.db"), migrated(), 0o600); err != nil {
			t.Fatal(err)
		}
		fakeReserve(t, dir)
		return stores(splitHashLevels(openAt(t, dir, clock)), clock)
	}, storagetest.Options{})
}

// fakeReserve creates the reserve as a sparse file. Allocating and freeing the real one costs 40 ms of CPU.
func fakeReserve(t testing.TB, dir string) {
	t.Helper()
	path, size := Reserve(dir)
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
		t.Fatal(err)
	}
}

// copyFolder copies the files that survive a crash of the machine: database, WAL and blobs, but not SQLite's
// shared-memory file.
func copyFolder(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(from, path)
		if err != nil || rel == "granary.db-shm" || rel == "reserve" {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, rel), data, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	fakeReserve(t, to)
	return to
}
