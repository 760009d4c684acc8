package otlp

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/internal/tracing/tracingtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start starts a Sender that samples all traces.
func start(t *testing.T, address string, p Protocol, h Headers, log io.Writer) *Sender {
	t.Helper()
	to, err := ParseAddress(address, false)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(
		t.Context(),
		Config{
			Address:  to,
			Protocol: p,
			Headers:  func() Headers { return h },
			Sampling: Sampling{Share: 1},
			Node:     "n1",
			Version:  "v1",
		},
		slog.New(slog.NewTextHandler(log, nil)),
	)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// record creates a server span with one child.
func record(ctx context.Context, t *tracing.Tracer) {
	ctx, call := t.Serve(ctx, "", "call")
	_, step := tracing.Start(ctx, "step")
	step.SetString("kb.id", "handbook")
	step.End("TIMEOUT")
	call.End("")
}

func TestF3_SpansReachTheReceiverOverBothProtocols(t *testing.T) {
	for _, p := range []Protocol{GRPC, HTTP} {
		r := tracingtest.Start(t)
		address := map[Protocol]string{GRPC: r.GRPC, HTTP: r.HTTP}[p]
		s := start(t, address, p, Headers{"X-Key": "sesame"}, t.Output())
		record(t.Context(), s.Tracer())
		s.Stop(t.Context())
		spans := r.Spans()
		if len(spans) != 2 || s.Stats() != (Stats{Ended: 2, Sent: 2}) {
			t.Fatalf("%s: %v\n%s", p, s.Stats(), tracingtest.Tree(spans))
		}
		step, call := spans[0], spans[1]
		if step.Parent != call.ID || step.Trace != call.Trace || step.Attributes["kb.id"] != "handbook" ||
			step.Failure != "TIMEOUT" ||
			call.Node != "n1" ||
			call.Failure != "" {
			t.Errorf("%s:\n%s", p, tracingtest.Tree(spans))
		}
		if got := r.Headers()[0].Get("X-Key"); got != "sesame" {
			t.Errorf("%s: header %q", p, got)
		}
	}
}

// F3: a receiver that never responds only causes dropped spans. Requests do not wait for it, and Stop leaves no
// goroutine, which TestMain checks.
func TestF3_AnUnresponsiveReceiverBlocksNothing(t *testing.T) {
	for _, p := range []Protocol{GRPC, HTTP} {
		r := tracingtest.Start(t)
		r.Hold()
		s := start(t, map[Protocol]string{GRPC: r.GRPC, HTTP: r.HTTP}[p], p, nil, t.Output())
		const calls = 5000 // more than the queue holds
		for range calls {
			record(t.Context(), s.Tracer())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		s.Stop(ctx) // returns only because of the deadline
		cancel()
		if got := s.Stats(); got.Ended != 2*calls || got.Sent != 0 {
			t.Errorf("%s: %+v", p, got)
		}
		record(t.Context(), s.Tracer()) // a span after Stop is harmless
	}
}

func TestF3_ALogOfFailuresHasNoKey(t *testing.T) {
	refuses := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		http.Error(w, "bad key "+q.Header.Get("X-Key"), http.StatusForbidden)
	}))
	defer refuses.Close()
	var log buffer
	s := start(t, refuses.URL, HTTP, Headers{"X-Key": "sesame-open"}, &log)
	record(t.Context(), s.Tracer())
	s.Stop(t.Context())
	if text := log.String(); !strings.Contains(text,
		"failed to export traces") || !strings.Contains(text, "403") || strings.Contains(text, "sesame-open") {
		t.Errorf("the log has %s", text)
	}
	if s.Stats().Sent != 0 {
		t.Errorf("%+v", s.Stats())
	}
}

type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// F3: a slow shutdown may have used up its deadline before it stops tracing.
func TestF3_StopReturnsAfterItsDeadline(t *testing.T) {
	for _, p := range []Protocol{GRPC, HTTP} {
		r := tracingtest.Start(t)
		r.Hold()
		s := start(t, map[Protocol]string{GRPC: r.GRPC, HTTP: r.HTTP}[p], p, nil, t.Output())
		record(t.Context(), s.Tracer())
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		s.Stop(ctx)
		if got := s.Stats(); got.Ended != 2 || got.Sent != 0 {
			t.Errorf("%s: %+v", p, got)
		}
	}
}
