package embed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

const testKey = service.Secret("sk-very-secret")

// serve starts a server and returns a client of it with 3 dimensions and
// batches of 2.
func serve(t *testing.T, handler http.HandlerFunc) *Remote {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	o, err := NewRemote(RemoteConfig{
		BaseURL: server.URL + "/v1/", APIKey: testKey, Model: "test-model", Dims: 3, Batch: 2, Timeout: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	return o
}

// answer writes one vector (length of the text, 1, 0) for each text, last first.
func answer(t *testing.T, w http.ResponseWriter, r *http.Request) {
	t.Helper()
	var req embeddingRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		t.Error(err)
	}
	items := make([]string, 0, len(req.Input))
	for i := len(req.Input) - 1; i >= 0; i-- {
		items = append(items, fmt.Sprintf(`{"index":%d,"embedding":[%d,1,0]}`, i, len(req.Input[i])))
	}
	_, _ = fmt.Fprintf(w, `{"object":"list","data":[%s]}`, strings.Join(items, ","))
}

func TestRemoteBatchesAndKeepsTheOrder(t *testing.T) {
	calls := 0
	o := serve(t, func(w http.ResponseWriter, r *http.Request) {
		calls++
		if r.URL.Path != "/v1/embeddings" || r.Header.Get("Authorization") != "Bearer "+string(testKey) {
			t.Errorf("%s with %q", r.URL.Path, r.Header.Get("Authorization"))
		}
		answer(t, w, r)
	})
	in := []Input{
		{Text: "a"},
		{Text: "  "},
		{Text: "bb"},
		{Text: "ccc"},
		{Text: ""},
		{Text: "dddd"},
		{Text: "eeeee"},
		{Text: " "},
	}
	got, err := o.Passages(t.Context(), in)
	if err != nil || len(got) != len(in) || calls != 3 {
		t.Fatalf("%d embeddings in %d calls: %v", len(got), calls, err)
	}
	for i, e := range got {
		if isBlank(in[i].Text) {
			if len(e.Vectors) != 0 {
				t.Errorf("blank text %d has a vector", i)
			}
			continue
		}
		n := float64(len(in[i].Text))
		if len(e.Vectors) != 1 || math.Abs(float64(e.Vectors[0][0])-n/math.Hypot(n, 1)) > 1e-6 {
			t.Errorf("text %d: %v", i, e.Vectors)
		}
	}
	query, err := o.Query(t.Context(), Input{Text: "abc"})
	if err != nil || len(query) != 1 || query[0].Space != pipeline.SpaceModel || len(query[0].Vector) != 3 {
		t.Errorf("query: %v, %v", query, err)
	}
	if o.Model() != "test-model/3" {
		t.Errorf("model %q", o.Model())
	}
}

func TestServiceErrorsAreRetryable(t *testing.T) {
	status := func(code int, header ...string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			if len(header) == 2 {
				w.Header().Set(header[0], header[1])
			}
			w.WriteHeader(code)
			_, _ = w.Write([]byte("no luck with " + string(testKey)))
		}
	}
	body := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(text)) }
	}
	cut := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1000")
		_, _ = w.Write([]byte(`{"data":[{"index":0,`))
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		reason  string
	}{
		"429":         {status(429), ReasonRateLimited},
		"500":         {status(500), ReasonUnavailable},
		"503":         {status(503), ReasonUnavailable},
		"401":         {status(401), ReasonUnauthorized},
		"402":         {status(402), ReasonRejected},
		"404":         {status(404), ReasonNotFound},
		"400":         {status(400), ReasonRejected},
		"redirect":    {status(307, "Location", "/elsewhere"), ReasonRejected},
		"truncated":   {cut, ReasonUnavailable},
		"not JSON":    {body("<html>"), ReasonBadResponse},
		"NaN":         {body(`{"data":[{"index":0,"embedding":[NaN,1,0]}]}`), ReasonBadResponse},
		"overflow":    {body(`{"data":[{"index":0,"embedding":[1e999,1,0]}]}`), ReasonBadResponse},
		"zero vector": {body(`{"data":[{"index":0,"embedding":[0,0,0]}]}`), ReasonBadResponse},
		"wrong dims":  {body(`{"data":[{"index":0,"embedding":[1,2]}]}`), ReasonWrongDims},
		"no vectors":  {body(`{"data":[]}`), ReasonBadResponse},
		"bad index":   {body(`{"data":[{"index":7,"embedding":[1,2,3]}]}`), ReasonBadResponse},
		"too long": {body(`{"data":[{"index":0,"embedding":[1,2,3]}]}` + strings.Repeat(" ",
			2*maxDims*bytesPerNumber)), ReasonBadResponse},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := serve(t, c.handler).Query(t.Context(), Input{Text: "x"})
			e, ok := errors.AsType[*pipeline.Error](err)
			if !ok || e.Reason != c.reason || !e.Retryable || e.Stage != "embed" {
				t.Fatalf("got %#v (%v)", e, err)
			}
			if strings.Contains(err.Error(), string(testKey)) {
				t.Error("the error repeats the key")
			}
		})
	}
}

func TestRemoteDoubledIndexIsRefused(t *testing.T) {
	o := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"data":[{"index":0,"embedding":[1,2,3]},{"index":0,"embedding":[1,2,3]}]}`))
	})
	_, err := o.Passages(t.Context(), []Input{{Text: "x"}, {Text: "y"}})
	if pipeline.ReasonOf(err) != ReasonBadResponse {
		t.Errorf("got %v", err)
	}
}

func TestRemoteReturnsWhatWasDoneBeforeAFailure(t *testing.T) {
	calls := 0
	o := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if calls++; calls == 2 {
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		answer(t, w, r)
	})
	got, err := o.Passages(t.Context(), []Input{{Text: "a"}, {Text: "b"}, {Text: "c"}})
	if len(got) != 2 || len(got[1].Vectors) != 1 {
		t.Errorf("%d embeddings kept, want 2", len(got))
	}
	if after, ok := service.RetryAfter(err); !ok || after != 7*time.Second {
		t.Errorf("retry after %v (%v): %v", after, ok, err)
	}
}

func TestRemoteTimeoutAndCancellationDiffer(t *testing.T) {
	arrived := make(chan struct{}, 1)
	o := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		// The server notices a disconnect only after it has read the body.
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "given up") {
			arrived <- struct{}{} // the other query may time out before it arrives
		}
		<-r.Context().Done()
	})
	o.config.Timeout = 20 * time.Millisecond
	if _, err := o.Query(t.Context(), Input{Text: "x"}); pipeline.ReasonOf(err) != ReasonTimeout {
		t.Errorf("timeout: %v", err)
	}
	o.outage.RecordSuccess()
	o.config.Timeout = time.Minute
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-arrived; cancel() }()
	_, err := o.Query(ctx, Input{Text: "given up"})
	if _, ok := errors.AsType[*pipeline.Error](err); ok || !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// E1: if only queries time out, passages are still embedded. After five timeouts, searches stop waiting for
// the service.
func TestQuestionsLeaveASlowServiceAlone_E1(t *testing.T) {
	var questions atomic.Int64
	o := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil && strings.Contains(string(body), "question") {
			questions.Add(1)
			<-r.Context().Done()
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		answer(t, w, r)
	})
	set := breaker.New(breaker.Config{})
	o.queryBreaker = set.For(breaker.ExternalAPI, "question_embedding").WithRules(queryBreakerRules())
	passage := func() {
		t.Helper()
		if _, err := o.Passages(t.Context(), []Input{{Text: "a passage"}}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 10 {
		o.config.Timeout = 20 * time.Millisecond
		_, err := o.Query(t.Context(), Input{Text: "question"})
		if pipeline.ReasonOf(err) != ReasonTimeout || breaker.IsRejected(err) != (i >= 5) {
			t.Errorf("question %d: %v", i+1, err)
		}
		o.outage.RecordSuccess() // as if a passage had been embedded meanwhile
		o.config.Timeout = time.Minute
		passage()
	}
	// A query may time out before it reaches the service.
	if n := questions.Load(); n > 5 || !set.States()[0].Since.Before(time.Now()) ||
		set.States()[0].Kind != ReasonTimeout {
		t.Errorf("asked %d questions, %+v", n, set.States())
	}
}

func TestRemoteUnreachableServerIsRetryable(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	o, err := NewRemote(RemoteConfig{BaseURL: server.URL, Model: "m", Dims: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	server.Close()
	_, err = o.Query(t.Context(), Input{Text: "x"})
	if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != ReasonUnavailable || !e.Retryable {
		t.Errorf("got %v", err)
	}
}

func TestRemoteConfigIsChecked(t *testing.T) {
	good := RemoteConfig{BaseURL: "http://host/v1", Model: "m", Dims: 3}
	for name, change := range map[string]func(*RemoteConfig){
		"no URL":      func(c *RemoteConfig) { c.BaseURL = "" },
		"scheme":      func(c *RemoteConfig) { c.BaseURL = "ftp://host" },
		"credentials": func(c *RemoteConfig) { c.BaseURL = "http://user:pass@host" },
		"no model":    func(c *RemoteConfig) { c.Model = "" },
		"no dims":     func(c *RemoteConfig) { c.Dims = 0 },
		"batch":       func(c *RemoteConfig) { c.Batch = -1 },
		"timeout":     func(c *RemoteConfig) { c.Timeout = -1 },
	} {
		config := good
		change(&config)
		if _, err := NewRemote(config); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := NewRemote(good); err != nil {
		t.Error(err)
	}
}

func TestSecretsDoNotPrint(t *testing.T) {
	config := RemoteConfig{APIKey: testKey}
	data, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	var logged strings.Builder
	slog.New(slog.NewTextHandler(&logged, nil)).Info("x", "key", testKey, "config", config)
	slog.New(slog.NewJSONHandler(&logged, nil)).Info("x", "key", testKey, "config", config)
	all := fmt.Sprintf("%v %+v %#v %s %s %q", config, config, config, data, logged.String(), testKey)
	if strings.Contains(all, "very") {
		t.Errorf("printed: %s", all)
	}
}
