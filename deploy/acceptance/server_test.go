//go:build unix

package acceptance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"granary.dev/granary/internal/testkit/childproc"
)

// waitLimit ends a wait that would otherwise hang. No scenario depends on it.
const waitLimit = 2 * time.Minute

// welcome matches the message that a server prints after it has written its tokens.
var welcome = regexp.MustCompile(`granary serves on (http://\S+)\s`)

// server is a development server, on a port that the system chose.
type server struct {
	process *childproc.Process
	data    string
	url     string
}

// startServer serves a data directory, and waits until the server is ready.
func (s *suite) startServer(data string, flags ...string) (*server, error) {
	dir := s.t.TempDir()
	log := filepath.Join(dir, "server.log")

	cmd := exec.Command(s.binary, "serve", "--dev", "--data", data, "--config", s.config,
		"--listen", "127.0.0.1:0", "--metrics", "none", "--allow-loopback")
	cmd.Args = append(cmd.Args, flags...)
	// Without the user's home and PATH, the server finds no downloaded model, tesseract or ffmpeg on any machine.
	cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir, "GOGC=400"}

	process, err := childproc.Start(cmd, log)
	if err != nil {
		return nil, err
	}

	started := &server{process: process, data: data}
	err = process.Await(s.t.Context(), waitLimit, func(ctx context.Context) bool {
		printed, _ := os.ReadFile(log)
		match := welcome.FindSubmatch(printed)
		if match == nil {
			return false
		}
		started.url = string(match[1])
		return childproc.RespondsOK(started.url + "/ready")(ctx)
	})
	if err != nil {
		process.Kill()
		return nil, err
	}
	return started, nil
}

// shareCache gives a data directory the PDF module that earlier runs or the browser tests have compiled, which saves
// seconds.
func shareCache(data string) error {
	cache, err := filepath.Abs(filepath.Join("..", "..", "build", "cache", "server"))
	if err != nil {
		return err
	}
	return errors.Join(
		os.MkdirAll(cache, 0o700),
		os.Mkdir(data, 0o700),
		os.Symlink(cache, filepath.Join(data, "cache")),
	)
}

func (s *server) stop() error { return s.process.Stop(context.Background(), os.Interrupt, waitLimit) }

// signIn sets the variables that direct commands to a server, as its operator and as the admin of a tenant.
func (s *suite) signIn(to *server, tenant string, setenv func(name, value string)) error {
	operator, err := os.ReadFile(filepath.Join(to.data, "dev-operator-token"))
	if err != nil {
		return err
	}
	admin, err := exec.Command(s.binary, "token", "issue", "--key-file", filepath.Join(to.data, "dev-key"),
		"--tenant", tenant, "--role", "admin", "--subject", "admin", "--ttl", "1h").Output()
	if err != nil {
		return fmt.Errorf("issue a token for %q, which must be a valid tenant id: %w", tenant, err)
	}

	setenv("DATA", to.data)
	setenv("GRANARY_SERVER", to.url)
	setenv("GRANARY_TOKEN", strings.TrimSpace(string(admin)))
	setenv("GRANARY_OPERATOR_TOKEN", strings.TrimSpace(string(operator)))
	return nil
}

// ownServer holds the server that a scenario has started, while it runs.
type ownServer struct{ running *server }

type ownServerKey struct{}

// cmdServer starts, stops or kills a server of the scenario's own. It cannot end the shared one.
func (s *suite) cmdServer(ts *testscript.TestScript, args []string) {
	own := ts.Value(ownServerKey{}).(*ownServer)

	switch {
	case own.running == nil && args[0] == "start" && len(args) > 1:
		started, err := s.startServer(ts.MkAbs(args[1]), args[2:]...)
		ts.Check(err)
		ts.Defer(started.process.Kill)
		own.running = started
		ts.Check(s.signIn(started, ts.Getenv("TENANT"), ts.Setenv))

	case own.running != nil && args[0] == "stop":
		ts.Check(own.running.stop())
		own.running = nil

	case own.running != nil && args[0] == "kill":
		own.running.process.Kill()
		own.running = nil

	default:
		ts.Fatalf("usage: server start DIRECTORY [FLAG...], and then server stop or server kill")
	}
}
