package qdranttest

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// Variable is the environment variable that names a real Qdrant: the path of the program, or
// the address of the gRPC port of one that runs.
const Variable = "GRANARY_TEST_QDRANT"

// Program is a real Qdrant server, started by the test or by somebody else.
type Program struct {
	t    testing.TB
	path string // "": it is somebody else's
	dir  string
	key  string
	addr string
	http string

	process *childproc.Process
}

// Real starts the real server until the test ends, with a key unless that is "". Without one
// the test is skipped. One that runs already needs no key.
func Real(t testing.TB, key string) *Program {
	t.Helper()
	named := os.Getenv(Variable)
	if named == "" {
		t.Skipf("no real Qdrant: %s names neither its program nor its address", Variable)
	}
	if !strings.ContainsRune(named, filepath.Separator) {
		return &Program{t: t, addr: named}
	}
	p := &Program{t: t, path: named, dir: t.TempDir(), key: key, addr: porttest.Addr(t), http: porttest.Addr(t)}
	t.Cleanup(p.Stop)
	p.Start()
	return p
}

// Addr is the address of its gRPC port, the same after a restart.
func (p *Program) Addr() string { return p.addr }

// Foreign reports whether somebody else runs it: it cannot be stopped.
func (p *Program) Foreign() bool { return p.path == "" }

// Start starts it again after [Program.Stop].
func (p *Program) Start() {
	p.t.Helper()
	if err := p.start(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *Program) start() error {
	_, grpcPort, _ := net.SplitHostPort(p.addr)
	_, httpPort, _ := net.SplitHostPort(p.http)
	cmd := exec.CommandContext(context.Background(), p.path, "--disable-telemetry")
	cmd.Dir = p.dir
	cmd.Env = append(
		os.Environ(),
		"QDRANT__SERVICE__HOST=127.0.0.1",
		"QDRANT__SERVICE__GRPC_PORT="+grpcPort,
		"QDRANT__SERVICE__HTTP_PORT="+httpPort,
		"QDRANT__STORAGE__STORAGE_PATH="+filepath.Join(
			p.dir,
			"storage",
		),
		"QDRANT__STORAGE__SNAPSHOTS_PATH="+filepath.Join(p.dir, "snapshots"),
		"QDRANT__TELEMETRY_DISABLED=true",
		"QDRANT__SERVICE__API_KEY="+p.key,
	)
	if p.key == "" {
		cmd.Env = cmd.Env[:len(cmd.Env)-1]
	}
	conn, err := grpc.NewClient(p.addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if p.process, err = childproc.Start(cmd, filepath.Join(p.dir, "log")); err != nil {
		return err
	}
	return p.process.Await(context.Background(), startTime, func(ctx context.Context) bool {
		_, err := qd.NewQdrantClient(conn).HealthCheck(ctx, &qd.HealthCheckRequest{})
		return err == nil
	})
}

// startTime is how long the program may take to start on a busy machine.
const startTime = 2 * time.Minute

// Stop kills it, as kill -9 does.
func (p *Program) Stop() { p.process.Kill() }
