package node_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/proxytest"
	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/internal/tracing/tracingtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// withTracing sends all traces of a node to a receiver.
func withTracing(r *tracingtest.Receiver) func(*node.Config) {
	return func(c *node.Config) {
		all := 1.
		c.Tracing = node.TracingConfig{Endpoint: r.GRPC, Protocol: "grpc", Sample: &all}
	}
}

// F3: a trace can be found from the log, and from the exemplar of its call's duration.
func TestF3_LogAndMetricsLeadToATrace(t *testing.T) {
	r := tracingtest.Start(t)
	s := nodetest.Start(t, withTracing(r))
	s.CreateKB(t, "handbook")
	ask, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.MetricsAddr()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	ask.Header.Set("Accept", "application/openmetrics-text; version=1.0.0")
	a, err := http.DefaultClient.Do(ask)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(a.Body)
	_ = a.Body.Close()
	s.Stop()
	const method = "granary.v1.KnowledgeBaseService/CreateKnowledgeBase"
	call := r.Await(t, method, func(s tracingtest.Span) bool { return s.Name == method })
	if !s.Logged("msg=call", "method="+method, "trace_id="+call.Trace) {
		t.Error("no line of the log has the trace")
	}
	if !strings.Contains(string(text), `# {trace_id="`+call.Trace+`"}`) {
		t.Errorf("no exemplar has the trace:\n%.3000s", text)
	}
}

func TestF3_OpenTelemetryVariablesAreHonoured(t *testing.T) {
	headers := filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(headers, []byte("sesame"), 0o600); err != nil {
		t.Fatal(err)
	}
	two := 2.
	for name, c := range map[string]struct {
		env    map[string]string
		config node.TracingConfig
		wrong  string // a part of the error
	}{
		"nothing":             {},
		"variables":           {env: map[string]string{"ENDPOINT": "http://collector:4317", "HEADERS": "a=b"}},
		"wrong variables":     {env: map[string]string{"ENDPOINT": "collector:4317", "HEADERS": "sesame"}},
		"settings for nobody": {config: node.TracingConfig{Sample: &two}, wrong: "tracing.endpoint is required"},
		"a wrong address": {
			config: node.TracingConfig{Endpoint: "https://a:sesame@collector"},
			wrong:  "tracing.endpoint",
		},
		"a wrong share": {
			config: node.TracingConfig{Endpoint: "http://collector", Sample: &two},
			wrong:  "tracing.sample",
		},
		"a wrong protocol": {
			config: node.TracingConfig{Endpoint: "http://collector", Protocol: "udp"},
			wrong:  "tracing.protocol",
		},
		"wrong headers": {
			config: node.TracingConfig{Endpoint: "http://collector", HeadersFile: headers},
			wrong:  "tracing.headers_file",
		},
		"a key and no authority": {
			config: node.TracingConfig{Endpoint: "http://collector", CertFile: headers},
			wrong:  "tracing.cert_file",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for variable, value := range c.env {
				t.Setenv("OTEL_EXPORTER_OTLP_"+variable, value)
			}
			_, err := node.Config{Dev: true, Tracing: c.config}.Complete()
			if (err != nil) != (c.wrong != "") ||
				err != nil && (!strings.Contains(err.Error(), c.wrong) || strings.Contains(err.Error(), "sesame")) {
				t.Errorf("%v", err)
			}
		})
	}
}

// services is an embedding service and a web page, which record the trace ids that they receive.
type services struct {
	*httptest.Server
	mu   sync.Mutex
	told map[string]map[string]bool // by path
}

func newServices(t *testing.T) *services {
	s := &services{told: map[string]map[string]bool{}}
	embeds := embeddingService(t).Config.Handler
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		if s.told[r.URL.Path] == nil {
			s.told[r.URL.Path] = map[string]bool{}
		}
		_, trace, _ := strings.Cut(r.Header.Get(tracing.Header), "-")
		s.told[r.URL.Path][trace[:min(len(trace), 32)]] = true
		s.mu.Unlock()
		if strings.HasSuffix(r.URL.Path, "/embeddings") {
			embeds.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, "Barley grows in the valley.")
	}))
	t.Cleanup(s.Close)
	return s
}

// child finds a span below another, at any depth.
func child(t *testing.T, all []tracingtest.Span, of tracingtest.Span, name string) tracingtest.Span {
	t.Helper()
	for _, s := range all {
		if s.Name != name {
			continue
		}
		for up := s; up.Parent != ""; {
			if up.Parent == of.ID {
				return s
			}
			i := slices.IndexFunc(all, func(p tracingtest.Span) bool { return p.ID == up.Parent })
			if i < 0 {
				break
			}
			up = all[i]
		}
	}
	t.Fatalf("there is no %s below %s:\n%s", name, of.Name, tracingtest.Tree(all))
	return tracingtest.Span{}
}

// F3: a document's processing belongs to the trace of the call that added it, even after a restart. The
// trace context goes to the operator's services but not to tenants' sites, and no span contains content.
func TestF3_OneTraceCoversADocumentsProcessing(t *testing.T) {
	r, web := tracingtest.Start(t), newServices(t)
	link := proxytest.NewLink(t, web.Listener.Addr().String())
	s := nodetest.Start(t, withTracing(r), func(c *node.Config) {
		c.Embedding = node.EmbedderConfig{
			Provider: "openai",
			URL:      "http://" + link.Addr() + "/v1",
			Model:    "m",
			Dims:     3,
			Timeout:  time.Second,
		}
		c.Fetch.Ports = []uint16{uint16(web.Listener.Addr().(*net.TCPAddr).Port)}
	})
	createKB(t, s, "handbook")
	link.Cut()
	d := s.AddURL(t, "handbook", web.URL+"/page-of-a-tenant").GetName()
	nodetest.Await(t, "the page is found by its words", func() bool {
		return len(search(t, s, "handbook", "barley").GetHits()) > 0
	})
	s.Stop()
	link.Mend()
	s.Restart()
	if got := s.Settle(t, d); got.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
		t.Fatal(got)
	}
	s.Stop()

	const method = "granary.v1.DocumentService/CreateDocument"
	call := r.Await(t, method, func(s tracingtest.Span) bool { return s.Name == method })
	all := tracingtest.Of(r.Spans(), call.Trace)
	t.Logf("the trace:\n%s", tracingtest.Tree(all))
	child(t, all, call, "journal_commit")
	var runs []tracingtest.Span
	for _, s := range all {
		if s.Name == "kb_creation_flow" {
			runs = append(runs, s)
		}
	}
	if len(runs) < 2 {
		t.Fatalf("%d runs are in the trace, one before and one after the restart are right", len(runs))
	}
	first, last := runs[0], runs[len(runs)-1]
	if first.Parent == "" || first.Attributes["kb.id"] != "handbook" || first.Attributes["user.id"] != "dev" ||
		first.Attributes["operation"] != "kb_creation" {
		t.Errorf("%+v", first)
	}
	source := child(t, all, first, "source_processing")
	if source.Attributes["source.validation_status"] != "success" ||
		source.Attributes["source.processing_time_seconds"] == "" ||
		!slices.Equal(source.Events, []string{"source_validation_started", "source_processing_completed"}) {
		t.Errorf("%+v", source)
	}
	if parse := child(t, all, source, "parse"); parse.Failure != "" {
		t.Errorf("%+v", parse)
	}
	child(t, all, first, "document_processing")
	child(t, all, child(t, all, last, "vector_indexing"), "external_api embedding")
	if !web.told["/v1/embeddings"][call.Trace] {
		t.Errorf("the embedding service was told of %v", web.told["/v1/embeddings"])
	}
	if told := web.told["/page-of-a-tenant"]; len(told) != 1 || !told[""] {
		t.Errorf("the site of a tenant was told of %v", told)
	}
	for _, secret := range []string{"arley", "page-of-a-tenant", s.Token, web.URL} {
		if bytes.Contains(r.Raw(), []byte(secret)) {
			t.Errorf("a span has %q", secret)
		}
	}
}

// F3, A1: a trace continues on the knowledge base's owner, and includes the database.
func TestF3_ATraceCrossesNodes(t *testing.T) {
	t.Parallel()
	r := tracingtest.Start(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, withTracing(r))
	through, owner := c.Nodes[0], c.Nodes[1]
	kb := c.KBs(owner, "dev", "far", 1)[0]
	through.CreateKB(t, kb)
	through.Settle(t, through.AddText(t, kb, "a.md", rotation).GetName())
	if _, err := through.Search.Search(
		t.Context(),
		&granaryv1.SearchRequest{KnowledgeBase: kb, Query: "keys"},
	); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Nodes {
		m.Stop()
	}
	for method, below := range map[string][]string{
		"granary.v1.DocumentService/CreateDocument": {"journal_commit", "kb_creation_flow", "source_processing", "document_processing", "vector_indexing", "database commits", "database bulk"},
		"granary.v1.SearchService/Search":           {"kb_search", "embed", "texts"},
	} {
		call := r.Await(t, method, func(s tracingtest.Span) bool { return s.Name == method })
		all := tracingtest.Of(r.Spans(), call.Trace)
		t.Logf("%s", tracingtest.Tree(all))
		if call.Node != through.Name {
			t.Errorf("%s was served by %s", method, call.Node)
		}
		answer := child(t, all, child(t, all, call, "ask kb"), "answer kb")
		for _, name := range below {
			if s := child(t, all, answer, name); s.Node != owner.Name {
				t.Errorf("%s was on %s", name, s.Node)
			}
		}
	}
}
