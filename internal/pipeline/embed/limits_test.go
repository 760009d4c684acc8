package embed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
)

// truncatingServer follows the handlers of Ollama (server/routes.go, middleware/openai.go) and of
// TEI 1.9 (router/src/http/server.rs): both truncate unless the native API is told not to.
type truncatingServer struct {
	service    Service
	nativeFail func() int // status of the native API if it is not 0; may be nil

	mu   sync.Mutex
	read []string // the words that reached the model
}

func (s *truncatingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const contextWords = 100
	s.mu.Lock()
	defer s.mu.Unlock()
	var req struct {
		Input, Inputs []string
		Truncate      *bool
	}
	_ = json.NewDecoder(r.Body).Decode(&req)
	native := r.URL.Path == map[Service]string{Ollama: "/api/embed", TEI: "/embed"}[s.service]
	if !native && r.URL.Path != "/v1/embeddings" {
		http.NotFound(w, r)
		return
	}
	if native && s.nativeFail != nil {
		if status := s.nativeFail(); status != 0 {
			w.WriteHeader(status)
			return
		}
	}
	if native && s.service == TEI {
		req.Input = req.Inputs
	}
	var read []string
	var vectors, items []any
	for i, text := range req.Input {
		words := strings.Fields(text)
		if len(words) > contextWords && native && req.Truncate != nil && !*req.Truncate {
			w.WriteHeader(map[Service]int{Ollama: 400, TEI: 422}[s.service])
			return
		}
		read = append(read, words[:min(len(words), contextWords)]...)
		vectors = append(vectors, []int{1, 2, 3})
		items = append(items, map[string]any{
			"index":     i,
			"embedding": []int{1, 2, 3},
		})
	}
	s.read = append(s.read, read...)
	switch {
	case !native:
		_ = json.NewEncoder(w).Encode(map[string]any{"data": items})
	case s.service == TEI:
		_ = json.NewEncoder(w).Encode(vectors)
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{"embeddings": vectors})
	}
}

func startRemote(t *testing.T, h http.Handler, config RemoteConfig) *Remote {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	config.BaseURL, config.Model = server.URL+"/v1", "m"
	r, err := NewRemote(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func numberedWords(n int) []string {
	words := make([]string, n)
	for i := range words {
		words[i] = fmt.Sprint("word", i)
	}
	return words
}

func TestOllamaAndTEIReadEveryWordOfALongChunk(t *testing.T) {
	for _, service := range []Service{Ollama, TEI} {
		missing := true // as while the model is being pulled
		server := &truncatingServer{service: service, nativeFail: func() (status int) {
			if missing {
				missing, status = false, http.StatusNotFound
			}
			return status
		}}
		words := numberedWords(310)
		got, err := startRemote(
			t,
			server,
			RemoteConfig{Service: service, Dims: 3},
		).Passages(
			t.Context(),
			[]Input{{Text: strings.Join(words, " ")}},
		)
		if err != nil || len(got[0].Vectors) < 4 {
			t.Fatalf("%s: %v, %v", service, got, err)
		}
		read := slices.DeleteFunc(server.read, func(w string) bool { return w == probeText })
		if !slices.Equal(read, words) {
			t.Errorf("%s read %d of %d words", service, len(read), len(words))
		}
	}
}

func TestAProxyWithoutTheNativeAPIStillWorksAndIsReported(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden, http.StatusBadRequest, http.StatusOK} {
		var log bytes.Buffer
		server := &truncatingServer{service: Ollama, nativeFail: func() int { return status }}
		r := startRemote(t, server, RemoteConfig{
			Service: Ollama,
			Dims:    3,
			Log:     slog.New(slog.NewTextHandler(&log, nil)),
		})
		for range 2 {
			if got, err := r.Passages(
				t.Context(),
				passages(3, "oil"),
			); err != nil || len(got) != 3 ||
				len(got[2].Vectors) != 1 {
				t.Fatalf("status %d: %v, %v", status, got, err)
			}
		}
		if n := strings.Count(log.String(), "may truncate"); n != 1 {
			t.Errorf("status %d: %d warnings in %q", status, n, log.String())
		}
	}
}

// wideModel returns indented vectors with all digits. It shortens them on request if it can.
func wideModel(dims int, shortens bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req embeddingRequest
		_ = json.NewDecoder(r.Body).Decode(&req)
		vector := slices.Repeat([]float64{-math.Pi / 1000}, dims)
		if shortens && req.Dimensions > 0 {
			vector = vector[:req.Dimensions]
		}
		var items []any
		for i := range req.Input {
			items = append(items, map[string]any{"index": i, "embedding": vector})
		}
		e := json.NewEncoder(w)
		e.SetIndent("", "    ")
		_ = e.Encode(map[string]any{"data": items})
	}
}

func TestShortenedVectorsWorkHoweverLongTheModelsOwnAre(t *testing.T) {
	for _, c := range []struct{ own, dims, texts int }{{3072, 768, 1}, {4096, 64, 10}, {maxDims, 256, 1}} {
		r := startRemote(t, wideModel(c.own, true), RemoteConfig{Dims: c.dims})
		if got, err := r.Passages(
			t.Context(),
			passages(c.texts, "oil"),
		); err != nil ||
			len(got[0].Vectors[0]) != c.dims {
			t.Errorf("%+v: %v", c, err)
		}
	}
	_, err := startRemote(t, wideModel(4096, false), RemoteConfig{Dims: 64}).Passages(t.Context(), passages(10, "oil"))
	if pipeline.ReasonOf(err) != ReasonWrongDims || !strings.Contains(err.Error(), "4096") {
		t.Errorf("a model that cannot shorten: %v", err)
	}
}

func TestARequestAboveTheRateLimitIsSplit_E2(t *testing.T) {
	const limit = 300 // words a request
	for name, in := range map[string][]Input{
		"batch":     passages(20, strings.Repeat("oil ", 100)),
		"long text": {{Text: strings.Join(numberedWords(1000), " ")}},
	} {
		exhausted := false // each success uses up the limit for one request
		r := startRemote(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var req embeddingRequest
			_ = json.NewDecoder(r.Body).Decode(&req)
			message := "Rate limit reached for m on tokens per min (TPM)"
			if len(strings.Fields(strings.Join(req.Input, " "))) > limit {
				message = "Request too large for m on tokens per min (TPM): Limit 300"
			} else if exhausted = !exhausted; exhausted || req.Input[0] == probeText {
				items := make([]string, len(req.Input))
				for i := range items {
					items[i] = fmt.Sprintf(`{"index":%d,"embedding":[1,2,3]}`, i)
				}
				fmt.Fprintf(w, `{"data":[%s]}`, strings.Join(items, ","))
				return
			}
			w.Header().Set("Retry-After", "0.001")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprintf(
				w,
				`{"error":{"message":%q,"type":"tokens","param":null,"code":"rate_limit_exceeded"}}`,
				message,
			)
		}), RemoteConfig{Dims: 3})
		got, err := r.Passages(t.Context(), in)
		if err != nil || len(got) != len(in) ||
			slices.ContainsFunc(got, func(e pipeline.Embedding) bool { return len(e.Vectors) == 0 }) {
			t.Errorf("%s: %d embeddings, %v", name, len(got), err)
		}
	}
}

func TestABatchThatIsAlwaysRateLimitedIsHalved_E2(t *testing.T) {
	var p adaptiveLimits
	now := time.Now()
	p.recordRateLimited(20, now)
	p.recordLatency(20, time.Millisecond) // so the rate limit was transient
	now = now.Add(starvationTime)
	if p.recordRateLimited(20, now); p.batch(20, now) != 20 {
		t.Errorf("%d texts after an ordinary rate limit", p.batch(20, now))
	}
	p.recordLatency(1, time.Microsecond) // a small document passes meanwhile
	now = now.Add(starvationTime)
	if p.recordRateLimited(20, now); p.batch(20, now) != 10 {
		t.Errorf("%d texts after %v without progress", p.batch(20, now), starvationTime)
	}
}
