package rerank

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// Each service gets its own request format, and its response is parsed whatever its field names.
func TestEachServiceGetsItsRequestFormat(t *testing.T) {
	const names, tei = `{"results":[{"index":1,"relevance_score":0.9},{"index":0,"relevance_score":0.2}]}`, `[{"index":1,"score":0.9},{"index":0,"score":0.2}]`
	for name, c := range map[string]struct {
		config Config
		path   string
		want   map[string]any
		answer string
		scores []float64
	}{
		"Cohere": {Config{Provider: Cohere, BaseURL: "/v2", Model: "rerank-v3.5"}, "/v2/rerank",
			map[string]any{"model": "rerank-v3.5", "query": "oil?", "documents": []any{"a", "b"}, "top_n": 2.0}, names, []float64{0.2, 0.9}},
		"Jina": {Config{Provider: Jina, BaseURL: "/v1/", Model: "m"}, "/v1/rerank",
			map[string]any{"model": "m", "query": "oil?", "documents": []any{"a", "b"}, "top_n": 2.0}, names, []float64{0.2, 0.9}},
		"Voyage": {Config{Provider: Voyage, BaseURL: "/v1", Model: "rerank-2.5"}, "/v1/rerank",
			map[string]any{"model": "rerank-2.5", "query": "oil?", "documents": []any{"a", "b"}, "top_k": 2.0},
			strings.Replace(names, "results", "data", 1), []float64{0.2, 0.9}},
		"TEI": {Config{Provider: TEI}, "/rerank",
			map[string]any{"query": "oil?", "texts": []any{"a", "b"}, "truncate": true}, tei, []float64{0.2, 0.9}},
		"scores without bounds": {Config{Provider: TEI}, "/rerank",
			map[string]any{"query": "oil?", "texts": []any{"a", "b"}, "truncate": true}, `[{"index":0,"score":0},{"index":1,"score":-800}]`, []float64{0.5, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var got map[string]any
				if err := json.NewDecoder(r.Body).Decode(&got); err != nil || !reflect.DeepEqual(got, c.want) ||
					r.URL.Path != c.path || r.Header.Get("Authorization") != "Bearer key" {
					t.Errorf("%s: %v, %v, want %v", r.URL, got, err, c.want)
				}
				_, _ = w.Write([]byte(c.answer))
			}))
			defer server.Close()
			c.config.BaseURL, c.config.APIKey = server.URL+c.config.BaseURL, service.Secret("key")
			r, err := New(c.config)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if got, err := r.Scores(
				t.Context(),
				"oil?",
				[]string{"a", "b"},
			); err != nil ||
				!slices.Equal(got, c.scores) {
				t.Errorf("%v, %v", got, err)
			}
		})
	}
}

// E4: searches do not wait for a service that is known to be down, and it is probed in the background.
func TestUnavailableServiceFailsFast_E4(t *testing.T) {
	var away atomic.Bool
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "oil?") { // not a health probe
			asked.Add(1)
		}
		if away.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte(`[{"index":0,"score":0.5}]`))
	}))
	defer server.Close()
	r, err := New(Config{Provider: TEI, BaseURL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	away.Store(true)
	for range 3 {
		if _, err := r.Scores(t.Context(), "oil?", []string{"a"}); pipeline.ReasonOf(err) != "RERANKER_UNAVAILABLE" {
			t.Errorf("got %v", err)
		}
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("asked %d times", n)
	}
	away.Store(false)
	for r.Outage().Err != nil {
		time.Sleep(10 * time.Millisecond)
	}
	if got, err := r.Scores(t.Context(), "oil?", []string{"a"}); err != nil || !slices.Equal(got, []float64{0.5}) {
		t.Errorf("when it is back: %v, %v", got, err)
	}
}

func TestInvalidResponsesAreRejected(t *testing.T) {
	for _, answer := range []string{``, `{}`, `[]`, `"no"`, `[{"index":0,"score":1}]`, `[{"index":0,"score":1},{"index":0,"score":1}]`,
		`[{"index":0,"score":1},{"index":2,"score":1}]`, `[{"index":0,"score":1},{"index":1}]`} {
		if got, err := parseScores([]byte(answer), 2); err == nil {
			t.Errorf("%s: %v", answer, got)
		}
	}
}

func TestTheConfigurationIsChecked(t *testing.T) {
	for name, c := range map[string]Config{
		"provider":   {Provider: "other", BaseURL: "http://host", Model: "m"},
		"address":    {Provider: TEI},
		"model":      {Provider: Cohere},
		"scheme":     {Provider: TEI, BaseURL: "ftp://host"},
		"parameters": {Provider: TEI, BaseURL: "http://host?x=1"},
		"time":       {Provider: TEI, BaseURL: "http://host", Timeout: -1},
	} {
		if c.Check() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := (Config{Provider: Cohere, Model: "m"}).Check(); err != nil {
		t.Error(err)
	}
}
