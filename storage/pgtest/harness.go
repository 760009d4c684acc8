//go:build unix

package pgtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// EnvRequire names the environment variable that makes tests fail, instead of skip, without a server.
const EnvRequire = "GRANARY_TEST_REQUIRE_POSTGRES"

const template = "granary_template"

// Options configures a test server.
type Options struct {
	// Migrate prepares the template database that each test's database is cloned from. It must leave no
	// connection open. If it is nil, the databases are empty.
	Migrate func(ctx context.Context, url string) error
	// Fsync makes commits survive a crash of the machine, at the cost of disk latency. Without it they survive
	// only a crash of the server.
	Fsync bool
	// TCP makes the server listen on a free loopback port instead of a Unix socket, for tests that put a proxy
	// in front of it.
	TCP bool
	// Settings are further server settings, "name=value".
	Settings []string
	// Dir is the parent of the server's folder; "" means the system's temporary folder.
	Dir string
	// Home, if set, is a persistent folder for the server. The first Start creates it and Stop keeps it, so the
	// next Start finds the data. Only one server may use it at a time.
	Home string
}

// Harness is one server that the tests of a package share. It starts when the first database is requested. It
// is safe for concurrent use.
type Harness struct {
	opts Options
	last atomic.Int64 // number of the last database

	mu     sync.Mutex
	begun  bool
	server *Server
	err    error // why there is no server
}

// New returns a harness without starting a server. Close it after the tests.
func New(opts Options) *Harness { return &Harness{opts: opts} }

// Close stops the server if one was started. Idempotent.
func (h *Harness) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server == nil {
		return nil
	}
	err := h.server.Stop()
	h.server, h.err = nil, errors.New("pgtest: the harness is closed")
	return err
}

// Server returns the shared server. Without PostgreSQL the test is skipped, or fails if EnvRequire is set.
func (h *Harness) Server(t testing.TB) *Server {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.begun {
		h.begun = true
		h.server, h.err = h.start(context.WithoutCancel(t.Context()))
	}
	SkipWithout(t, h.err)
	return h.server
}

// Require ends a test as [SkipWithout] does, unless PostgreSQL is installed.
func Require(t testing.TB) {
	t.Helper()
	_, err := findBinaries(debianFolders)
	SkipWithout(t, err)
}

// SkipWithout ends a test whose server failed to start with err. It skips the test, with a message on standard
// error, if PostgreSQL is neither installed nor required. Any other error fails the test.
func SkipWithout(t testing.TB, err error) {
	t.Helper()
	switch {
	case err == nil:
	case errors.Is(err, ErrNoServer) && os.Getenv(EnvRequire) == "":
		fmt.Fprintf(os.Stderr, "pgtest: SKIPPED %s: %v\n", t.Name(), err)
		t.Skipf("PostgreSQL is not installed: %v (set %s to make this a failure)", err, EnvRequire)
	default:
		t.Fatal(err)
	}
}

func (h *Harness) start(ctx context.Context) (*Server, error) {
	s, err := Start(ctx, h.opts)
	if err != nil {
		return nil, err
	}
	err = s.Do(ctx, "postgres", "CREATE DATABASE "+template)
	if err == nil && h.opts.Migrate != nil {
		err = h.opts.Migrate(ctx, s.URL(template))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("pgtest: make the template: %w", err), s.Stop())
	}
	return s, nil
}

// Database clones the template for this test and returns its URL. The database is dropped when the test ends,
// even if connections are still open.
func (h *Harness) Database(t testing.TB) string {
	t.Helper()
	return h.clone(t, template)
}

// EmptyDatabase is like Database, but without the migrations.
func (h *Harness) EmptyDatabase(t testing.TB) string {
	t.Helper()
	return h.clone(t, "template0")
}

func (h *Harness) clone(t testing.TB, from string) string {
	t.Helper()
	s := h.Server(t)
	name := fmt.Sprintf("test_%d", h.last.Add(1))
	if err := s.Do(
		t.Context(),
		"postgres",
		"CREATE DATABASE "+name+" TEMPLATE "+from+" STRATEGY FILE_COPY",
	); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := s.Do(ctx, "postgres", "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)"); err != nil {
			t.Error(err)
		}
	})
	return s.URL(name)
}

// Do runs one statement in a database of the server, as its superuser.
func (s *Server) Do(ctx context.Context, database, statement string) error {
	conn, err := pgx.Connect(ctx, s.URL(database))
	if err != nil {
		return fmt.Errorf("pgtest: connect: %w", err)
	}
	_, err = conn.Exec(ctx, statement)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return fmt.Errorf("pgtest: %s: %w", statement, err)
	}
	return nil
}
