// Package nodetest runs whole nodes in one test process: the real store,
// parsers, grains and gateway, reached over loopback as a client would. Nodes embed with
// a stub, except those of [StartWithModel], and tests control the clock of leases.
package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/sealed"
)

// Main runs a package's tests and then the cleanup functions, and fails if a goroutine leaked. It also lets
// the test binary act as the nodes' parse worker, as the granary binary does.
func Main(m *testing.M, after ...func() error) {
	if len(os.Args) > 1 && os.Args[1] == "parse-worker" {
		if err := sandbox.WorkerMain(context.Background(), os.Stdin, os.Stdout); err != nil {
			os.Exit(1)
		}
		os.Exit(0)
	}
	_ = os.Setenv("GRANARY_MODELS_DIR", "/nonexistent") // never the models that the user has downloaded
	code := m.Run()
	var errs []error
	for _, end := range after {
		errs = append(errs, end())
	}
	if code == 0 {
		errs = append(errs, goleak.Find())
	}
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintln(os.Stderr, "after the tests:", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

// Server is a running node with clients of its API.
type Server struct {
	*Clients          // of the tenant dev
	Operator *Clients // with the operator's token
	Data     string
	URL      string
	Handler  http.Handler // serves what URL does, without the cost of a socket

	t       testing.TB
	node    *node.Node
	cfg     node.Config
	doubles node.Doubles
	logs    *testLog
}

// Start runs a development node in a folder of the test, until the test ends.
func Start(t testing.TB, edit ...func(*node.Config)) *Server {
	t.Helper()
	s := newServer(t, edit...)
	s.start()
	t.Cleanup(s.Stop)
	return s
}

// StartWithModel is [Start] with the real embedding model, for tests of relevance.
func StartWithModel(t testing.TB, edit ...func(*node.Config)) *Server {
	t.Helper()
	s := newServer(t, edit...)
	s.doubles.Embedder = nil
	s.start()
	t.Cleanup(s.Stop)
	return s
}

// StartWithDoubles is [Start] with more parts of the node replaced.
func StartWithDoubles(t testing.TB, replace func(*node.Doubles), edit ...func(*node.Config)) *Server {
	t.Helper()
	s := newServer(t, edit...)
	replace(&s.doubles)
	s.start()
	t.Cleanup(s.Stop)
	return s
}

// newServer configures a node without starting it.
func newServer(t testing.TB, edit ...func(*node.Config)) *Server {
	t.Helper()
	s := &Server{t: t, Data: t.TempDir(), logs: newTestLog(t), doubles: node.Doubles{Embedder: embed.NewStub()}}
	s.doubles.AccessTimeout = Lease // a busy machine can exceed the default of 2 s
	s.cfg = node.Config{Dev: true, Tier: "unlimited", Data: s.Data, Listen: "127.0.0.1:0", LogLevel: "debug"}
	s.cfg.Metrics.Listen = "127.0.0.1:0"
	s.cfg.Tracing.Endpoint = "none"      // ignore the environment
	s.cfg.Embedding.SecondModel = "none" // it would use CPU in the background
	s.cfg.OCR.Provider = "none"          // ignore an installed OCR engine
	s.cfg.Fetch.AllowNetworks = []string{"127.0.0.0/8"}
	for _, e := range edit {
		e(&s.cfg)
	}
	if s.cfg.Data == s.Data && s.cfg.Store == "" {
		if err := embeddedtest.Fill(s.Data); err != nil {
			t.Fatal(err)
		}
	}
	s.Data = s.cfg.Data
	return s
}

func (s *Server) start() {
	s.t.Helper()
	if err := s.tryStart(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// tryStart starts the node, and returns the error if it cannot start.
func (s *Server) tryStart(ctx context.Context) error {
	cfg, err := s.cfg.Complete()
	if err != nil {
		return err
	}
	cfg.Doubles = s.doubles
	cfg.Doubles.OnServe = func(h http.Handler) { s.Handler = h }
	if s.node, err = node.Start(ctx, cfg, s.logs); err != nil {
		s.node = nil
		return err
	}
	if err := s.node.Welcome(logDiscard{}); err != nil {
		return err
	}
	if r := s.cfg.Cluster.Roles; len(r) > 0 && !slices.Contains(r, "gateway") {
		return nil // the node serves no API
	}
	s.URL = s.node.URL()
	if s.Clients, err = s.clients("dev-token"); err != nil {
		return err
	}
	s.Operator, err = s.clients("dev-operator-token")
	return err
}

// clients creates clients with the token that the node has written to this file.
func (s *Server) clients(file string) (*Clients, error) {
	token, err := os.ReadFile(filepath.Join(s.Data, file))
	if err != nil {
		return nil, err
	}
	return Dial(s.t, s.URL, strings.TrimSpace(string(token))), nil
}

// stopTimeout bounds a graceful stop, which can be slow on a busy machine.
const stopTimeout = time.Minute

// Stop stops the node gracefully, as SIGTERM does.
func (s *Server) Stop() {
	if s.node == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := s.node.Stop(ctx); err != nil {
		s.t.Errorf("stop: %v", err)
	}
}

// Abort stops the node with a deadline that has already passed.
func (s *Server) Abort() error {
	ctx, cancel := context.WithTimeout(context.Background(), 0)
	defer cancel()
	n := s.node
	s.node = nil
	return n.Stop(ctx)
}

// Restart stops the node and starts another on the same data.
func (s *Server) Restart() {
	s.t.Helper()
	s.Stop()
	s.start()
}

// Logged reports whether the node has logged a line with all of these texts.
func (s *Server) Logged(texts ...string) bool { return s.logs.has(texts) }

// Store returns the node's store, which decrypts what it reads.
func (s *Server) Store() *sealed.Store { return s.node.Store() }
