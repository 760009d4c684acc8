package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// server runs the real binary. Its folder and ports outlive its processes.
type server struct {
	api // calls as the admin of one knowledge base; set by the first start

	env           *env
	dir, settings string
	store         string    // PostgreSQL's URL, or empty for the embedded store
	join          *server   // the gossip seed
	isWorker      bool      // it has no other role
	threads       int       // GOMAXPROCS, or 0 for the default
	memory        int64     // memory limit in bytes, or 0 for none
	log           io.Writer // receives the log at level info; if nil, errors are printed
	peak          int64     // peak resident bytes of the processes that have exited

	ports   *porttest.Reservation // API, gossip, RPC
	cmd     *exec.Cmd
	process *childproc.Process // nil: not running
}

func (e *env) newServer(name, settings string) *server {
	s := &server{env: e, dir: filepath.Join(e.dir, name), settings: settings}
	e.onExit(func() error {
		s.stop()
		s.ports.Release()
		return nil
	})
	return s
}

// keyFile returns the path of the token signing key that all servers of a run share.
func (e *env) keyFile() string { return filepath.Join(e.dir, "dev-key") }

// login returns a caller without an address. The first server creates the key.
func (e *env) login(tenant, subject, role string) (api, error) {
	authority, err := auth.Open(e.keyFile())
	if err != nil {
		return api{}, err
	}
	token, err := authority.Issue(auth.Grant{Tenant: tenant, Subject: subject, Roles: []string{role}})
	return api{
		tenant:   tenant,
		kb:       "kb",
		retryFor: 5 * time.Minute,
		header:   http.Header{"Authorization": {"Bearer " + token.Reveal()}},
	}, err
}

// user returns a viewer of the server's knowledge base.
func (s *server) user(subject string) (api, error) {
	a, err := s.env.login(s.tenant, subject, "viewer")
	return a.at(s), err
}

func (s *server) name() string { return filepath.Base(s.dir) }

// hasData reports whether an earlier run or start has left its folder.
func (s *server) hasData() bool { return exists(s.dir) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// sharePDFModule gives a new server the PDF module that another one of the run has compiled.
func (s *server) sharePDFModule() error {
	module, cache := filepath.Join(s.env.dir, "pdf"), filepath.Join(s.dir, "cache")
	return errors.Join(
		os.MkdirAll(module, 0o700),
		os.MkdirAll(cache, 0o700),
		os.Symlink(module, filepath.Join(cache, "pdf")),
	)
}

// start returns when the server is ready.
func (s *server) start(ctx context.Context) (err error) {
	if s.ports == nil {
		if s.ports, err = porttest.Reserve(ctx, 3); err != nil {
			return err
		}
	}
	config := fmt.Sprintf("%sauth: {key_file: %q}\n", s.settings, s.env.keyFile())
	if s.store != "" {
		config += fmt.Sprintf(
			"node: %s\nstore: %q\ncluster: {gossip: '127.0.0.1:%d', actors: '127.0.0.1:%d', join: ['127.0.0.1:%d']}\n",
			s.name(),
			s.store,
			s.ports.Port+1,
			s.ports.Port+2,
			s.join.ports.Port+1,
		)
	}
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), os.WriteFile(s.dir+".yaml", []byte(config), 0o600)); err != nil {
		return err
	}
	s.cmd = exec.CommandContext(ctx, s.env.granary, "serve", "--dev", "--tier", "unlimited", "--log-level", "error",
		"--data", s.dir, "--listen", s.ports.Addr(), "--metrics", "none", "--config", s.dir+".yaml")
	if s.cmd.Stderr = os.Stderr; s.log != nil {
		s.cmd.Stderr, s.cmd.Args = s.log, append(s.cmd.Args, "--log-level", "info")
	}
	if s.memory > 0 { // the GOMEMLIMIT that a server sets in a container of that size
		s.cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%d", s.memory/4*3/10*9))
	}
	if s.threads > 0 {
		s.cmd.Env = append(s.cmd.Environ(), fmt.Sprint("GOMAXPROCS=", s.threads))
	}
	if s.isWorker { // its metrics port answers the probe instead of the API's
		s.cmd.Args = append(s.cmd.Args, "--roles", "worker", "--listen", "127.0.0.1:0", "--metrics", s.ports.Addr())
	}
	if s.process, err = childproc.Start(s.cmd, ""); err != nil {
		return err
	}
	if err := s.process.Await(
		ctx,
		startTime,
		childproc.RespondsOK("http://"+s.ports.Addr()+"/ready"),
	); err != nil ||
		s.address != "" {
		return err
	}
	s.api, err = s.env.login("engine", "bench", "admin")
	s.address = s.ports.Addr()
	return err
}

// stop shuts the server down, and returns the CPU time of its process with that of its parsers.
func (s *server) stop() time.Duration {
	if s.process == nil {
		return 0
	}
	if err := s.process.Stop(context.Background(), syscall.SIGTERM, 10*time.Minute); err != nil {
		note("The server exited with: %v", err)
	}
	s.kill()
	return s.cmd.ProcessState.UserTime() + s.cmd.ProcessState.SystemTime()
}

func (s *server) kill() {
	if s.process != nil {
		s.process.Kill()
		s.process, s.peak = nil, max(s.peak, s.cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss<<10)
	}
}

func (s *server) restart(ctx context.Context) error {
	s.stop()
	return s.start(ctx)
}

// operator returns the command line of an operator's command for this server.
func (s *server) operator(args ...string) []string {
	return append(
		append([]string{s.env.granary}, args...),
		"--server",
		"http://"+s.address,
		"--token-file",
		filepath.Join(s.dir, "dev-operator-token"),
	)
}

func (s *server) cpu() (time.Duration, error) { return cpuOfProcess(s.process.PID()) }

// resident is a process's resident memory: the total, and its anonymous part.
type resident struct{ all, own int64 }

func (r resident) String() string {
	return fmt.Sprintf("%s (%s without mapped files)", megabytes(r.all), megabytes(r.own))
}

// resident reads the server's memory from /proc. It is zero on other systems.
func (s *server) resident() resident {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.process.PID()))
	sizes := make(map[string]int64)
	for line := range strings.Lines(string(status)) {
		if f := strings.Fields(line); len(f) == 3 {
			sizes[f[0]], _ = strconv.ParseInt(f[1], 10, 64)
		}
	}
	return resident{sizes["VmRSS:"] << 10, sizes["RssAnon:"] << 10}
}

// filesIn counts the files below dir and their bytes, except those with the given name.
func filesIn(dir, except string) (files int, size int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == except {
			return err
		}
		info, err := d.Info()
		if err == nil {
			files, size = files+1, size+info.Size()
		}
		return err
	})
	return files, size, err
}

// onDisk returns the size of the data folder, without the 64 MiB that are reserved for a full disk.
func (s *server) onDisk() (int64, error) {
	_, size, err := filesIn(s.dir, "reserve")
	return size, err
}

// awaitIdle waits for the end of background work such as merges, some of which starts only after a quiet moment.
func (s *server) awaitIdle(ctx context.Context) error { return awaitIdle(ctx, s.cpu) }

// awaitIdle waits until the CPU time of a process has almost stopped rising.
func awaitIdle(ctx context.Context, cpu func() (time.Duration, error)) error {
	return awaitIdleFor(ctx, 3*time.Second, cpu)
}

// awaitIdleFor waits until a process has used at most 4 % of a core for one period. Gossip and leases alone take
// more than half of that.
func awaitIdleFor(ctx context.Context, period time.Duration, cpu func() (time.Duration, error)) error {
	before := -time.Second
	return poll(ctx, period, func() (bool, error) {
		now, err := cpu()
		idle := now-before <= period*4/100
		before = now
		return idle, err
	})
}

// fill adds a corpus, and returns the bytes of its text.
func (s *server) fill(ctx context.Context, c *corpus, chunks int) (int64, error) {
	// Short documents share their commits. Long ones must not queue: they would preempt those in
	// progress, which are then analysed again.
	round := 64
	if c.perDoc >= 100 {
		round = 1
	}
	var size atomic.Int64
	err := s.addAll(ctx, c.documents(chunks), round, func(i int) string {
		text := c.document(i, chunks)
		size.Add(int64(len(text)))
		return text
	})
	return size.Load(), err
}
