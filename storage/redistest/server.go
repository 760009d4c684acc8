//go:build unix

package redistest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// startTimeout bounds each start, and each wait for servers to form a cluster or replica set.
const startTimeout = time.Minute

// Server is one process of Redis. Its methods are not for concurrent use.
type Server struct {
	Password string

	dir      string
	reserved *porttest.Reservation // keeps the ports during a restart
	port     int
	tls      int // the TLS port; 0 if none
	args     []string
	process  *childproc.Process
}

// Options configures a test server. All fields are optional.
type Options struct {
	Password string   // default: a random one
	Settings []string // "--name", "value"
	// Sentinel makes it a Sentinel, with these lines of configuration.
	Sentinel string
	// Cert, Key and CA are file names. If they are set, the server also listens with TLS on a second port, and
	// requires client certificates from CA.
	Cert, Key, CA string
}

// Begin starts an empty server outside a test. The caller must stop it.
func Begin(ctx context.Context, o Options) (*Server, error) {
	path, err := program()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "granary-redis-")
	if err != nil {
		return nil, fmt.Errorf("redistest: %w", err)
	}
	s := &Server{Password: cmp.Or(o.Password, rand.Text()), dir: dir}
	if s.reserved, err = porttest.Reserve(ctx, 2); err == nil {
		s.port = s.reserved.Port
		if o.Cert != "" {
			s.tls = s.port + 1
		}
		s.args, err = s.arguments(path, o)
	}
	if err == nil {
		err = s.run(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (s *Server) arguments(path string, o Options) ([]string, error) {
	port := strconv.Itoa(s.port)
	if o.Sentinel == "" {
		args := []string{
			path,
			"--port",
			port,
			"--bind",
			"127.0.0.1",
			"--dir",
			s.dir,
			"--save",
			"",
			"--appendonly",
			"no",
			"--requirepass",
			s.Password,
			"--masterauth",
			s.Password,
		}
		if s.tls != 0 {
			args = append(
				args,
				"--tls-port",
				strconv.Itoa(s.tls),
				"--tls-cert-file",
				o.Cert,
				"--tls-key-file",
				o.Key,
				"--tls-ca-cert-file",
				o.CA,
			)
		}
		return append(args, o.Settings...), nil
	}
	file := filepath.Join(s.dir, "sentinel.conf") // Sentinel also writes to this file
	text := fmt.Sprintf("port %s\nbind 127.0.0.1\ndir %s\nrequirepass %s\n%s", port, s.dir, s.Password, o.Sentinel)
	return []string{path, file, "--sentinel"}, os.WriteFile(file, []byte(text), 0o600)
}

// Start starts a server for a test. Without Redis the test is skipped, or fails when
// EnvRequire is set.
func Start(t testing.TB, o Options) *Server {
	t.Helper()
	s, err := Begin(t.Context(), o)
	skipWithout(t, err)
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func skipWithout(t testing.TB, err error) {
	t.Helper()
	switch {
	case err == nil:
	case errors.Is(err, ErrNoServer) && os.Getenv(EnvRequire) == "":
		fmt.Fprintf(os.Stderr, "redistest: SKIPPED %s: %v\n", t.Name(), err)
		t.Skipf("Redis is not installed: %v (set %s to make this a failure)", err, EnvRequire)
	default:
		t.Fatal(err)
	}
}

// run starts the process and waits until it responds.
func (s *Server) run(ctx context.Context) (err error) {
	cmd := &exec.Cmd{
		Path: s.args[0],
		Args: append([]string{"redis-server"}, s.args[1:]...),
		Dir:  s.dir,
		Env:  []string{"LC_ALL=C", "TZ=UTC"},
	}
	if s.process, err = childproc.Start(cmd, filepath.Join(s.dir, "log")); err != nil {
		return fmt.Errorf("redistest: %w", err)
	}
	db := s.Client()
	defer func() { _ = db.Close() }()
	return s.process.Await(ctx, startTimeout, func(ctx context.Context) bool { return db.Ping(ctx).Err() == nil })
}

// Addr returns the server's plaintext address.
func (s *Server) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)) }

// TLSAddr returns the server's TLS address.
func (s *Server) TLSAddr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.tls)) }

// Client returns a driver client, for tests that inspect or modify the data. The caller must close it.
func (s *Server) Client() *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr:            s.Addr(),
		Password:        s.Password,
		DisableIdentity: true,
		PoolSize:        2,
		MaxRetries:      -1,
	})
}

// Kill simulates a crash of the server, which loses its data.
func (s *Server) Kill() { s.process.Kill() }

// Restart starts a killed server at the same address.
func (s *Server) Restart(ctx context.Context) error { return s.run(ctx) }

// Stop ends the server and removes its folder. Idempotent.
func (s *Server) Stop() error {
	defer s.reserved.Release()
	s.Kill()
	return os.RemoveAll(s.dir)
}

// Dump returns the server's data as an RDB file.
func (s *Server) Dump(t testing.TB) []byte {
	t.Helper()
	db := s.Client()
	defer func() { _ = db.Close() }()
	// Disable compression, so that tests can search the dump for text.
	if err := errors.Join(
		db.ConfigSet(t.Context(), "rdbcompression", "no").Err(),
		db.Save(t.Context()).Err(),
	); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	return data
}
