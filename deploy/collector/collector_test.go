// Package collector sends traces of the real program to the receiver of OpenTelemetry's own
// Collector. It is a module of its own, since that brings a hundred others: `make test-collector`.
package collector

import (
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer/consumertest"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
)

const binary = "../../bin/granary"

// F3: the standard variables are all it takes, over gRPC and over HTTP.
func TestF3_TheCollectorTakesTheTracesOfADocument(t *testing.T) {
	for _, protocol := range []string{"grpc", "http/protobuf"} {
		t.Run(protocol, func(t *testing.T) {
			address, sink := receive(t, strings.TrimSuffix(protocol, "/protobuf"))
			s := serve(t, "OTEL_EXPORTER_OTLP_ENDPOINT=http://"+address, "OTEL_EXPORTER_OTLP_PROTOCOL="+protocol,
				"OTEL_TRACES_SAMPLER=always_on", "OTEL_SERVICE_NAME=my-granary")
			s.granary("kb", "create", "handbook")
			s.granary("doc", "add", "handbook", "../../README.md", "--wait")
			s.stop()
			traces := map[string]string{} // the last of each name
			for _, batch := range sink.AllTraces() {
				each(t, batch, func(span ptrace.Span) { traces[span.Name()] = span.TraceID().String() })
			}
			t.Logf("%d spans: %v", sink.SpanCount(), traces)
			added := traces["granary.v1.DocumentService/CreateDocument"] + traces["granary.v1.DocumentService/UploadDocument"]
			for _, name := range []string{"kb_creation_flow", "source_processing", "document_processing", "vector_indexing"} {
				if traces[name] == "" || traces[name] != added {
					t.Errorf("%s is in the trace %q, the document was added in %q", name, traces[name], added)
				}
			}
		})
	}
}

func each(t *testing.T, batch ptrace.Traces, f func(ptrace.Span)) {
	for _, of := range batch.ResourceSpans().All() {
		if name, _ := of.Resource().Attributes().Get("service.name"); name.AsString() != "my-granary" {
			t.Errorf("the service is %q", name.AsString())
		}
		for _, scope := range of.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				f(span)
			}
		}
	}
}

// receive starts the Collector's receiver for one protocol.
func receive(t *testing.T, protocol string) (address string, sink *consumertest.TracesSink) {
	t.Helper()
	address, sink = freeAddress(t), &consumertest.TracesSink{}
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	settings := map[string]any{"protocols": map[string]any{protocol: map[string]any{"endpoint": address}}}
	if err := confmap.NewFromStringMap(settings).Unmarshal(config); err != nil {
		t.Fatal(err)
	}
	r, err := factory.CreateTraces(t.Context(), receivertest.NewNopSettings(factory.Type()), config, sink)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Start(t.Context(), componenttest.NewNopHost()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown(context.Background()) })
	return address, sink
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// server is a development server.
type server struct {
	t       *testing.T
	address string
	data    string
	cmd     *exec.Cmd
}

func serve(t *testing.T, env ...string) *server {
	t.Helper()
	s := &server{t: t, address: freeAddress(t), data: t.TempDir()}
	s.cmd = exec.Command(binary, "serve", "--dev", "--listen", s.address, "--data", s.data, "--metrics", "none")
	s.cmd.Env = append(append(os.Environ(), "GRANARY_MODELS_DIR=/nonexistent"), env...)
	s.cmd.Stdout, s.cmd.Stderr = t.Output(), t.Output()
	if err := s.cmd.Start(); err != nil {
		t.Fatalf("%v; make build makes it", err)
	}
	t.Cleanup(func() { _ = s.cmd.Process.Kill() })
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) { // polling another process
		r, err := http.Get("http://" + s.address + "/ready")
		if err == nil {
			_ = r.Body.Close()
			if r.StatusCode == http.StatusOK {
				return s
			}
		}
		if time.Now().After(end) {
			t.Fatal("the server is not ready")
		}
	}
}

func (s *server) granary(args ...string) {
	s.t.Helper()
	cmd := exec.Command(
		binary,
		append(args, "--server", "http://"+s.address, "--token-file", filepath.Join(s.data, "dev-token"))...)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("granary %v: %v\n%s", args, err, out)
	}
}

// stop ends the server in the orderly way, in which it sends what is left.
func (s *server) stop() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		s.t.Fatal(err)
	}
	if err := s.cmd.Wait(); err != nil {
		s.t.Errorf("the server ended with %v", err)
	}
}
