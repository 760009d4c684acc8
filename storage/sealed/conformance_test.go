//go:build unix

package sealed_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/storagetest"
)

var shared = pgtest.New(pgtest.Options{Migrate: func(ctx context.Context, url string) error {
	s, err := postgres.Open(ctx, postgres.Config{URL: postgres.Secret(url)})
	if err != nil {
		return err
	}
	return s.Close()
}})

func TestMain(m *testing.M) {
	code := m.Run()
	if err := errors.Join(shared.Close(), goleak.Find()); err != nil {
		slog.Error("after the tests", "err", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

func errorLogger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
}

// testEnv is a data folder or database with its master key. A test can open it any number of times.
type testEnv struct {
	master *sealed.Master
	dir    string // the embedded store's data folder
	url    string // the PostgreSQL database
	clock  atomic.Int64
}

func newMaster(t testing.TB) *sealed.Master {
	t.Helper()
	text, err := sealed.NewMasterKey()
	check(t, err)
	m, err := sealed.FixedMaster(text)
	check(t, err)
	return m
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func newEmbeddedEnv(t testing.TB) *testEnv {
	return &testEnv{master: newMaster(t), dir: embeddedtest.Folder(t)}
}

func newPostgresEnv(t testing.TB) *testEnv {
	return &testEnv{master: newMaster(t), url: shared.Database(t)}
}

// backends are the stores that forEachBackend runs a test on.
var backends = map[string]func(testing.TB) *testEnv{"embedded": newEmbeddedEnv, "postgres": newPostgresEnv}

func forEachBackend(t *testing.T, test func(t *testing.T, w *testEnv)) {
	for name, open := range backends {
		t.Run(name, func(t *testing.T) {
			if name == "postgres" {
				testsize.Long(t)
			}
			test(t, open(t))
		})
	}
}

// inner opens the underlying store, without encryption.
func (w *testEnv) inner(t testing.TB) sealed.Inner {
	t.Helper()
	if w.url != "" {
		s, err := postgres.Open(t.Context(), postgres.Config{URL: postgres.Secret(w.url), Logger: errorLogger(t)})
		check(t, err)
		return s
	}
	s, err := embedded.Open(t.Context(), embedded.Config{Dir: w.dir, Logger: errorLogger(t),
		Clock: func() time.Time { return time.Now().Add(time.Duration(w.clock.Load())) }})
	check(t, err)
	return s
}

// open opens the store as a node does.
func (w *testEnv) open(t testing.TB) *sealed.Store {
	t.Helper()
	return w.openOver(t, w.inner(t), sealed.Config{SingleNode: w.url == ""})
}

func (w *testEnv) openOver(t testing.TB, inner sealed.Inner, cfg sealed.Config) *sealed.Store {
	t.Helper()
	if cfg.Master == nil {
		cfg.Master = w.master
	}
	if cfg.Logger == nil {
		cfg.Logger = errorLogger(t)
	}
	s, err := sealed.Open(t.Context(), inner, cfg)
	if err != nil {
		check(t, errors.Join(err, inner.Close()))
	}
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func (w *testEnv) stores(s *sealed.Store) storagetest.Stores {
	out := storagetest.Stores{
		Journal:   s,
		Blobs:     s,
		Chunks:    s,
		Counters:  s,
		Receipts:  s,
		Audit:     s,
		Usage:     s,
		Directory: s,
		TTLStore:  s,
		Files:     s,
		Reopen: func(t *testing.T) storagetest.Stores {
			check(t, s.Close())
			return w.stores(w.open(t))
		},
	}
	if w.dir != "" {
		out.Crash = func(t *testing.T) storagetest.Stores {
			after := &testEnv{master: w.master, dir: copyFolder(t, w.dir)}
			return after.stores(after.open(t))
		}
		out.CollectAt = func(t *testing.T, now time.Time) {
			w.clock.Store(int64(time.Until(now)))
			defer w.clock.Store(0)
			check(t, s.Inner.(*embedded.Store).Collect(t.Context()))
		}
	}
	return out
}

// I2: the encrypting store passes the same conformance suite as the stores that it wraps.
func TestConformance(t *testing.T) {
	options := storagetest.Options{Writers: 16}
	t.Run("embedded", func(t *testing.T) {
		storagetest.Run(t, func(t *testing.T) storagetest.Stores {
			w := newEmbeddedEnv(t)
			return w.stores(w.open(t))
		}, options)
	})
	t.Run("postgres", func(t *testing.T) {
		testsize.Long(t)
		url, reset := shared.ReusableDatabase(t)
		w := &testEnv{master: newMaster(t), url: url}
		inner := w.inner(t).(*postgres.Store)
		defer func() { check(t, inner.Close()) }()
		storagetest.Run(t, func(t *testing.T) storagetest.Stores {
			reset(t)
			return w.stores(w.openOver(t, noCloseStore{inner}, sealed.Config{}))
		}, options)
	})
}

// noCloseStore lets several tests share the connections of one store.
type noCloseStore struct{ *postgres.Store }

func (noCloseStore) Close() error { return nil }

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
	check(t, err, embeddedtest.CreateSparseReserve(to))
	return to
}
