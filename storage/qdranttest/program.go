package qdranttest

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// Variable is the environment variable that selects a real Qdrant. Its value is the path of the executable, or
// the gRPC address of a running server.
const Variable = "GRANARY_TEST_QDRANT"

// Program is a real Qdrant server, which either the test started or was running already.
type Program struct {
	t    testing.TB
	path string // empty if the server was running already
	dir  string
	key  string
	addr string
	http string

	thresholdKB int
	args, env   []string // of a cluster's node

	process *childproc.Process
}

// Real starts a real server, which runs until the test ends. It requires the API key unless that is empty. If
// [Variable] has an address, Real uses that server without a key. If it is unset, Real skips the test.
func Real(t testing.TB, key string) *Program {
	t.Helper()
	return startProgram(t, key, DefaultThresholdKB)
}

// RealWithThreshold starts a real server that builds and uses a graph for more than thresholdKB of vectors. It skips
// the test unless [Variable] names an executable.
func RealWithThreshold(t testing.TB, thresholdKB int) *Program {
	t.Helper()
	p := startProgram(t, "", thresholdKB)
	if p.Foreign() {
		t.Skip("the test cannot set the thresholds of a running Qdrant")
	}
	return p
}

func startProgram(t testing.TB, key string, thresholdKB int) *Program {
	t.Helper()
	p := newProgram(t, key, thresholdKB)
	if !p.Foreign() {
		p.Start()
	}
	return p
}

func newProgram(t testing.TB, key string, thresholdKB int) *Program {
	t.Helper()
	named := os.Getenv(Variable)
	if named == "" {
		t.Skipf("no real Qdrant: %s names neither its program nor its address", Variable)
	}
	if !strings.ContainsRune(named, filepath.Separator) {
		return &Program{t: t, addr: named}
	}

	p := &Program{
		t:           t,
		path:        named,
		dir:         t.TempDir(),
		key:         key,
		addr:        porttest.Addr(t),
		http:        porttest.Addr(t),
		thresholdKB: thresholdKB,
	}
	t.Cleanup(p.Stop)
	return p
}

// Addr returns the gRPC address, which stays the same after a restart.
func (p *Program) Addr() string { return p.addr }

// Foreign reports whether the server was running already, so that the test cannot stop it.
func (p *Program) Foreign() bool { return p.path == "" }

// Start restarts the server after [Program.Stop].
func (p *Program) Start() {
	p.t.Helper()
	if err := p.start(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *Program) start() error {
	_, grpcPort, _ := net.SplitHostPort(p.addr)
	_, httpPort, _ := net.SplitHostPort(p.http)
	cmd := exec.CommandContext(context.Background(), p.path, append(p.args, "--disable-telemetry")...)
	cmd.Dir = p.dir
	cmd.Env = append(
		os.Environ(),
		"QDRANT__SERVICE__HOST=127.0.0.1",
		"QDRANT__SERVICE__GRPC_PORT="+grpcPort,
		"QDRANT__SERVICE__HTTP_PORT="+httpPort,
		"QDRANT__STORAGE__STORAGE_PATH="+filepath.Join(p.dir, "data"),
		"QDRANT__STORAGE__SNAPSHOTS_PATH="+filepath.Join(p.dir, "snapshots"),
		"QDRANT__STORAGE__OPTIMIZERS__INDEXING_THRESHOLD_KB="+strconv.Itoa(p.thresholdKB),
		"QDRANT__STORAGE__HNSW_INDEX__FULL_SCAN_THRESHOLD_KB="+strconv.Itoa(p.thresholdKB),
		"QDRANT__TELEMETRY_DISABLED=true",
	)
	cmd.Env = append(cmd.Env, p.env...)
	if p.key != "" {
		cmd.Env = append(cmd.Env, "QDRANT__SERVICE__API_KEY="+p.key)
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

// Stop kills the server with SIGKILL.
func (p *Program) Stop() { p.process.Kill() }

// Optimize waits until the server's optimizers are idle, and returns the number of points that are in a graph.
// Unlike [Server.Optimize], it leaves out the segments that are below the threshold.
func (p *Program) Optimize() (indexed int) {
	p.t.Helper()
	conn, err := grpc.NewClient(p.addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

	collections := qd.NewCollectionsClient(conn)
	list, err := collections.List(p.t.Context(), &qd.ListCollectionsRequest{})
	if err != nil {
		p.t.Fatal(err)
	}

	for _, c := range list.GetCollections() {
		var info *qd.CollectionInfo
		err := p.process.Await(p.t.Context(), optimizeTime, func(ctx context.Context) bool {
			response, _ := collections.Get(ctx, &qd.GetCollectionInfoRequest{CollectionName: c.GetName()})
			info = response.GetResult()
			return info.GetStatus() == qd.CollectionStatus_Green
		})
		if err != nil {
			p.t.Fatal(err)
		}
		indexed += int(info.GetIndexedVectorsCount())
	}
	return indexed
}

// optimizeTime is how long the optimizers may take on a busy machine.
const optimizeTime = 30 * time.Minute
