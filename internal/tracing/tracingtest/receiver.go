// Package tracingtest receives OTLP spans in tests, over gRPC and HTTP with the published protos,
// and prints them as trees.
package tracingtest

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// Receiver collects spans until the test ends.
type Receiver struct {
	GRPC, HTTP string // endpoints, in the form that settings use

	collector.UnimplementedTraceServiceServer

	mu      sync.Mutex
	raw     []byte
	spans   []Span
	headers []http.Header
	hold    chan struct{}
}

// Start starts a receiver on the loopback interface.
func Start(t testing.TB) *Receiver {
	t.Helper()
	r := &Receiver{}
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	calls := grpc.NewServer()
	collector.RegisterTraceServiceServer(calls, r)
	var served sync.WaitGroup
	served.Go(func() { _ = calls.Serve(l) })
	web := httptest.NewServer(http.HandlerFunc(r.serveHTTP))
	t.Cleanup(func() {
		r.Release()
		calls.Stop()
		served.Wait()
		web.Close()
	})
	r.GRPC, r.HTTP = "http://"+l.Addr().String(), web.URL
	return r
}

// Hold blocks requests until [Receiver.Release], or until their senders give up.
func (r *Receiver) Hold() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hold = make(chan struct{})
}

// Release unblocks the held requests.
func (r *Receiver) Release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hold != nil {
		close(r.hold)
		r.hold = nil
	}
}

func (r *Receiver) wait(ctx context.Context) error {
	r.mu.Lock()
	hold := r.hold
	r.mu.Unlock()
	if hold == nil {
		return nil
	}
	select {
	case <-hold:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Export implements the OTLP trace service.
func (r *Receiver) Export(
	ctx context.Context,
	q *collector.ExportTraceServiceRequest,
) (*collector.ExportTraceServiceResponse, error) {
	if err := r.wait(ctx); err != nil {
		return nil, err
	}
	md, _ := metadata.FromIncomingContext(ctx)
	h := http.Header{}
	for name, values := range md {
		h[http.CanonicalHeaderKey(name)] = values
	}
	r.record(q, h)
	return &collector.ExportTraceServiceResponse{}, nil
}

func (r *Receiver) serveHTTP(w http.ResponseWriter, q *http.Request) {
	body, err := io.ReadAll(q.Body)
	in := &collector.ExportTraceServiceRequest{}
	if err != nil || q.Method != http.MethodPost || q.URL.Path != "/v1/traces" || proto.Unmarshal(body, in) != nil {
		http.Error(w, "no spans", http.StatusBadRequest)
		return
	}
	if r.wait(q.Context()) == nil {
		r.record(in, q.Header)
	}
}

func (r *Receiver) record(q *collector.ExportTraceServiceRequest, h http.Header) {
	raw, _ := proto.Marshal(q)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.raw = append(r.raw, raw...)
	r.headers = append(r.headers, h)
	for _, of := range q.GetResourceSpans() {
		for _, scope := range of.GetScopeSpans() {
			for _, s := range scope.GetSpans() {
				r.spans = append(r.spans, spanOf(of.GetResource(), s))
			}
		}
	}
}

// Raw returns all received requests in their wire format.
func (r *Receiver) Raw() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.raw)
}

// Headers returns the headers of each request.
func (r *Receiver) Headers() []http.Header {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.headers)
}

// Spans returns the spans received so far.
func (r *Receiver) Spans() []Span {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.spans)
}

// Await waits for a span that satisfies ok, and returns the first.
func (r *Receiver) Await(t testing.TB, what string, ok func(Span) bool) Span {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) { // spans come in batches
		all := r.Spans()
		if i := slices.IndexFunc(all, ok); i >= 0 {
			return all[i]
		}
		if time.Now().After(end) {
			t.Fatalf("no span within a minute: %s; there are\n%s", what, Tree(all))
		}
	}
}
