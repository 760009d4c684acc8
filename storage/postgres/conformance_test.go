//go:build unix

package postgres

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/storagetest"
)

// shared is the server of this package's tests.
var shared = pgtest.New(pgtest.Options{Migrate: func(ctx context.Context, url string) error {
	_, err := migrate(ctx, &Config{URL: Secret(url)}, slog.New(slog.DiscardHandler))
	return err
}})

func TestMain(m *testing.M) {
	if childMain() {
		return
	}
	code := m.Run()
	superuserPools.Range(func(_, p any) bool { // left by stores that were not opened with openAt
		p.(*pool).Close()
		return true
	})
	if err := errors.Join(shared.Close(), emptyServer.Close(), goleak.Find()); err != nil {
		slog.Error("after the tests", "err", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

func testLogger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// openAt opens a store on the database and closes it at the end of the test.
func openAt(t testing.TB, url string, edit ...func(*Config)) *Store {
	t.Helper()
	cfg := Config{URL: Secret(url), Logger: testLogger(t)}
	for _, e := range edit {
		e(&cfg)
	}
	s, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, like := range []tenantPools{s.commits, s.bulk} {
			if p, made := superuserPools.LoadAndDelete(like.pool); made {
				p.(*pool).Close()
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// longTimeout is for tests that are not about timing, and must pass on a busy machine.
const longTimeout = 30 * time.Second

// openWithLongTimeouts opens a store whose leases, renewals and view changes survive a stall of several
// seconds. lock is their lock timeout.
func openWithLongTimeouts(t testing.TB, url string, lock time.Duration, edit ...func(*Config)) *Store {
	t.Helper()
	s := openAt(t, url, append([]func(*Config){func(c *Config) { c.LeaseTTL = longTimeout }}, edit...)...)
	cfg := s.leases.Config()
	setTimeouts(cfg, lock, longTimeout)
	pp, err := pgxpool.NewWithConfig(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.leases.Close()
	s.leases.Pool, s.leases.timeout, s.leases.acquireTimeout = pp, longTimeout, longTimeout
	return s
}

// superuserPools caches the results of superuserPool, by the pool that they copy.
var superuserPools sync.Map

// superuserPool returns a copy of a pool whose sessions keep the login's role, which in tests is a superuser.
// Its timeouts are long, so that a test can pause between steps.
func superuserPool(t testing.TB, like tenantPools) *pool {
	t.Helper()
	if p, ok := superuserPools.Load(like.pool); ok {
		return p.(*pool)
	}
	cfg := like.pool.Config()
	setSession(cfg, "role", "none")
	setSession(cfg, "idle_in_transaction_session_timeout", millis(longTimeout))
	setTimeouts(cfg, longTimeout, max(like.pool.timeout, longTimeout))
	pp, err := pgxpool.NewWithConfig(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := newPool(Config{}, cfg.MaxConns, max(like.pool.timeout, longTimeout))
	p.Pool, p.acquireTimeout = pp, longTimeout
	superuserPools.Store(like.pool, p) // openAt closes it
	return p
}

func stores(s *Store, url string) storagetest.Stores {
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
			return stores(openAt(t, url), url)
		},
		CollectAt: func(t *testing.T, now time.Time) { collectAt(t, s, now) },
	}
}

// collectAt runs garbage collection as if the time were now. It retries while another collection holds the
// lock.
func collectAt(t *testing.T, s *Store, now time.Time) {
	t.Helper()
	for {
		done, err := s.collectAhead(t.Context(), time.Until(now))
		if err != nil {
			t.Fatal(err)
		}
		if done {
			return
		}
	}
}

func TestConformance(t *testing.T) {
	url, reset := shared.ReusableDatabase(t)
	s := openAt(t, url)
	storagetest.Run(t, func(sub *testing.T) storagetest.Stores {
		reset(sub)
		select {
		case <-s.collected: // Reopen has closed it
			s = openAt(t, url)
		default:
		}
		return stores(s, url)
	}, storagetest.Options{})
}
