//go:build unix

package pgtest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// startTimeout bounds initdb and each start; recovery after an immediate stop
// is part of a start.
const startTimeout = 60 * time.Second

// Mode says how a server stops.
type Mode syscall.Signal

// The modes of pg_ctl: Fast ends sessions and writes a checkpoint, Immediate
// is a crash that the next start recovers from.
const (
	Fast      = Mode(syscall.SIGINT)
	Immediate = Mode(syscall.SIGQUIT)
)

// Server is a private PostgreSQL. Its methods are not for concurrent use.
type Server struct {
	bin      string // folder of the binaries
	root     string // everything of the server is below it
	password string
	port     int
	tcp      bool
	reserved *porttest.Reservation // keeps the port during a restart
	opts     Options
	as       *account
	process  *childproc.Process
	log      *serverLog
}

// Start makes and starts a server: a fresh cluster in a temporary folder.
// Stop it when done.
func Start(ctx context.Context, opts Options) (*Server, error) {
	bin, err := findBinaries(debianFolders)
	if err != nil {
		return nil, err
	}
	as, err := serverAccount()
	if err != nil {
		return nil, err
	}
	s := &Server{bin: bin, password: rand.Text(), port: 5432, tcp: opts.TCP, opts: opts, as: as}
	if err := s.prepare(ctx); err != nil {
		s.reserved.Release()
		return nil, err
	}
	if err := s.run(ctx); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (s *Server) data() string { return filepath.Join(s.root, "data") }

// prepare reserves a port if needed, and sets up the server's folder and cluster.
func (s *Server) prepare(ctx context.Context) (err error) {
	if s.tcp {
		if s.reserved, err = porttest.Reserve(ctx, 1); err != nil {
			return err
		}
		s.port = s.reserved.Port
	}
	if s.opts.Home != "" {
		return s.openHome(ctx)
	}
	if s.root, err = os.MkdirTemp(s.opts.Dir, "granary-pg-"); err != nil {
		return fmt.Errorf("pgtest: %w", err)
	}
	if err := s.create(ctx); err != nil {
		return errors.Join(err, os.RemoveAll(s.root))
	}
	return nil
}

// create runs initdb. The password file is removed before the server starts.
func (s *Server) create(ctx context.Context) error {
	pw := filepath.Join(s.root, "pw")
	secret, err := scramSecret(s.password)
	if err != nil {
		return err
	}
	if err := os.WriteFile(pw, []byte(secret), 0o600); err != nil {
		return fmt.Errorf("pgtest: %w", err)
	}
	if s.as != nil {
		if err := errors.Join(os.Chown(s.root, s.as.uid, s.as.gid), os.Chown(pw, s.as.uid, s.as.gid)); err != nil {
			return fmt.Errorf("pgtest: give the folder to %s: %w", s.as.name, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(s.bin, "initdb"), "-D", s.data(), "-U", "granary",
		"--pwfile", pw, "-A", "scram-sha-256", "-E", "UTF8", "--locale=C", "--no-sync", "--no-instructions")
	cmd.Dir, cmd.Env = s.root, environment()
	cmd.SysProcAttr = s.as.attr()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("pgtest: initdb: %w: %s", err, out)
	}
	return os.Remove(pw)
}

// run starts the server and waits until it logs that it accepts connections.
func (s *Server) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.log = newServerLog()
	// The server outlives the context of its start.
	cmd := exec.CommandContext(context.WithoutCancel(ctx), filepath.Join(s.bin, "postgres"), s.arguments()...)
	cmd.Dir, cmd.Env = s.root, environment()
	cmd.SysProcAttr = s.as.attr()
	cmd.Stdout, cmd.Stderr = s.log, s.log
	cmd.WaitDelay = 10 * time.Second
	var err error
	if s.process, err = childproc.Start(cmd, ""); err != nil {
		return fmt.Errorf("pgtest: start server: %w", err)
	}
	select {
	case <-s.log.ready:
		return nil
	case <-s.process.Exited():
		return fmt.Errorf("pgtest: the server ended at its start: %s", s.log.tail())
	case <-ctx.Done():
		return fmt.Errorf("pgtest: the server did not start: %w: %s", ctx.Err(), s.log.tail())
	}
}

func (s *Server) arguments() []string {
	onOff := map[bool]string{false: "off", true: "on"}
	socket, listen := s.root, ""
	if s.tcp {
		socket, listen = "", "127.0.0.1" // no Unix socket, whose path length is limited
	}
	args := []string{"-D", s.data(), "-k", socket, "-p", strconv.Itoa(s.port)}
	settings := []string{
		"listen_addresses=" + listen, "fsync=" + onOff[s.opts.Fsync], "full_page_writes=" + onOff[s.opts.Fsync],
		"max_connections=200", "shared_buffers=64MB", "logging_collector=off", "log_destination=stderr",
		"max_wal_size=512MB", "timezone=UTC",
	}
	for _, set := range append(settings, s.opts.Settings...) {
		args = append(args, "-c", set)
	}
	return args
}

// URL returns the URL of a database of this server, with user and password.
func (s *Server) URL(database string) string {
	u := url.URL{Scheme: "postgres", User: url.UserPassword("granary", s.password), Path: "/" + database}
	q := url.Values{"sslmode": {"disable"}}
	if s.tcp {
		u.Host = net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port))
	} else {
		q.Set("host", s.root)
		q.Set("port", strconv.Itoa(s.port))
	}
	u.RawQuery = q.Encode()
	return u.String()
}

// Program returns the path of one of the server's programs, such as pg_dump.
func (s *Server) Program(name string) string { return filepath.Join(s.bin, name) }

// PID returns the id of the running server's main process.
func (s *Server) PID() int { return s.process.PID() }

// Password returns the password in the server's URLs, for tests that look for leaks.
func (s *Server) Password() string { return s.password }

// Restart stops the server in this mode and starts it over the same data at
// the same address.
func (s *Server) Restart(ctx context.Context, mode Mode) error {
	if err := s.end(mode); err != nil {
		return err
	}
	return s.run(ctx)
}

// Pause ends the server and keeps its data; Resume starts it again.
func (s *Server) Pause() error { return s.end(Fast) }

// Resume starts a paused server at the same address.
func (s *Server) Resume(ctx context.Context) error { return s.run(ctx) }

// Stop ends the server, by its process id, and removes its folder unless it is
// Options.Home. Idempotent.
func (s *Server) Stop() error {
	err := s.end(Fast)
	s.reserved.Release()
	if s.opts.Home != "" {
		return err
	}
	return errors.Join(err, os.RemoveAll(s.root))
}

// end stops the server and waits for it to exit. It kills the server after a timeout.
func (s *Server) end(mode Mode) error {
	if s.process != nil &&
		errors.Is(s.process.Stop(context.Background(), syscall.Signal(mode), startTimeout), childproc.ErrKilled) {
		return fmt.Errorf("pgtest: the server had to be killed: %s", s.log.tail())
	}
	return nil
}
