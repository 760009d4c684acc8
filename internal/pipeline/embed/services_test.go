package embed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

// fake is an embedding service with limits; it embeds a text as its length.
type fake struct {
	t        *testing.T
	mu       sync.Mutex
	refuse   func(r embeddingRequest) (status int, body string) // status 0 accepts the request
	requests []embeddingRequest
	embedded int
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var req embeddingRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		f.t.Error(err)
	}
	f.requests = append(f.requests, req)
	if status, body := f.refuse(req); status != 0 {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
		return
	}
	items := make([]string, len(req.Input))
	for i, text := range req.Input {
		items[i] = fmt.Sprintf(`{"index":%d,"embedding":[%d,1,0]}`, i, len(text))
	}
	f.embedded += len(items)
	_, _ = fmt.Fprintf(w, `{"object":"list","data":[%s]}`, strings.Join(items, ","))
}

func (f *fake) start(config RemoteConfig) *Remote {
	f.t.Helper()
	server := httptest.NewServer(f)
	f.t.Cleanup(server.Close)
	config.BaseURL, config.Dims = server.URL+"/v1", 3
	config.Model = cmp.Or(config.Model, "m")
	r, err := NewRemote(config)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(r.Close)
	return r
}

func words(r embeddingRequest) (most int) {
	for _, t := range r.Input {
		most = max(most, len(strings.Fields(t)))
	}
	return most
}

func passages(n int, text string) []Input {
	in := make([]Input, n)
	for i := range in {
		in[i].Text = text + strings.Repeat("x", i)
	}
	return in
}

// Whatever a service answers to too many texts, too long ones or one that it does not
// like, everything else is embedded, and what was found out is not found out again.
func TestRejectionOnlyAffectsTheRejectedText(t *testing.T) {
	long := strings.Repeat("all pumps of hall seven need oil ", 60)
	for name, c := range map[string]struct {
		refuse func(r embeddingRequest) (int, string)
		in     []Input
		most   int // requests of the first and the second time
		again  int
		none   int // which has no vector; -1: all have
	}{
		"ten texts, DashScope": {func(r embeddingRequest) (int, string) {
			if len(r.Input) > 10 {
				return 400, `{"error":{"code":"InvalidParameter","message":"batch size is invalid, it should not be larger than 10.","type":"InvalidParameter"}}`
			}
			return 0, ""
		}, passages(20, "oil"), 4, 2, -1},
		"batch size, TEI": {func(r embeddingRequest) (int, string) {
			if len(r.Input) > 8 {
				return 413, `{"message":"batch size 20 > maximum allowed batch size 8","code":413,"type":"Validation"}`
			}
			return 0, ""
		}, passages(20, "oil"), 8, 4, -1},
		"too long, OpenAI": {func(r embeddingRequest) (int, string) {
			if words(r) > 200 {
				return 400, `{"error":{"message":"This model's maximum context length is 200 tokens, however you requested 420 tokens.","type":"invalid_request_error","param":null,"code":null}}`
			}
			return 0, ""
		}, append(passages(7, "oil"), Input{Text: long}), 13, 1, -1},
		"too long, llama.cpp": {func(r embeddingRequest) (int, string) {
			if words(r) > 200 {
				return 500, `{"error":{"code":500,"message":"input is too large to process. increase the physical batch size","type":"server_error"}}`
			}
			return 0, ""
		}, append(passages(7, "oil"), Input{Text: long}), 20, 1, -1},
		"a tokenizer that fails on one, TEI": {func(r embeddingRequest) (int, string) {
			if strings.Contains(strings.Join(r.Input, ""), "BAD") {
				return 422, `{"message":"Tokenization error","code":422,"type":"Tokenizer"}`
			}
			return 0, ""
		}, append(passages(7, "oil"), Input{Text: "a BAD one"}), 12, 12, 7},
		"a model that fails on one, TEI": {func(r embeddingRequest) (int, string) {
			if strings.Contains(strings.Join(r.Input, ""), "BAD") {
				return 424, `{"message":"Inference failed","code":424,"type":"Backend"}`
			}
			return 0, ""
		}, append(passages(7, "oil"), Input{Text: "a BAD one"}), 20, 20, 7},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{t: t, refuse: c.refuse}
			r := f.start(RemoteConfig{})
			for _, most := range []int{c.most, c.again} {
				f.requests = nil
				got, err := r.Passages(t.Context(), c.in)
				if err != nil || len(got) != len(c.in) {
					t.Fatalf("%d of %d: %v", len(got), len(c.in), err)
				}
				for i := range got {
					if (len(got[i].Vectors) == 0) != (i == c.none) {
						t.Errorf("text %d has %d vectors", i, len(got[i].Vectors))
					}
				}
				if len(f.requests) > most {
					t.Errorf("%d requests, at most %d are needed", len(f.requests), most)
				}
			}
			if r.Outage().Err != nil {
				t.Errorf("is taken to be away: %v", r.Outage().Err)
			}
		})
	}
}

// E4: a service that refuses everything is not the texts' fault.
func TestServiceThatRejectsEverythingIsUnavailableAndRecovers_E4(t *testing.T) {
	status := http.StatusBadRequest
	f := &fake{t: t, refuse: func(embeddingRequest) (int, string) { return status, `{"detail":"Model 'm' not found"}` }}
	r := f.start(RemoteConfig{})
	for _, status = range []int{400, 404, 500, 401} {
		got, err := r.Passages(t.Context(), passages(8, "oil"))
		if len(got) != 0 || err == nil || r.Outage().Err == nil {
			t.Fatalf("%d: %d embeddings, %v", status, len(got), err)
		}
	}
	if n := len(f.requests); n > 4 { // the texts, and a probe in each encoding
		t.Errorf("asked %d times although it is away", n)
	}
	f.mu.Lock()
	status = 0
	f.mu.Unlock()
	for r.Outage().Err != nil { // it looks by itself
		time.Sleep(10 * time.Millisecond)
	}
	if got, err := r.Passages(
		t.Context(),
		passages(8, "oil"),
	); err != nil || len(got) != 8 || len(got[7].Vectors) != 1 ||
		r.Outage().RecoveredAt.IsZero() {
		t.Errorf("when it is back: %d, %v", len(got), err)
	}
}

// E2: the rate that a service allows is kept to without giving up what is under way.
func TestShortRateLimitsAreWaitedOut_E2(t *testing.T) {
	n := 0
	f := &fake{t: t, refuse: func(embeddingRequest) (int, string) {
		if n++; n <= 2 {
			return 429, `{"message":"Model is overloaded","code":429,"type":"Overloaded"}`
		}
		return 0, ""
	}}
	if got, err := f.start(RemoteConfig{}).Passages(t.Context(), passages(8, "oil")); err != nil || len(got) != 8 ||
		f.embedded != 8 {
		t.Errorf("%d, %v, %d embedded", len(got), err, f.embedded)
	}
}

// Some services refuse encoding_format, and some shorten vectors only if they are asked to.
func TestRequestFormatIsNegotiated(t *testing.T) {
	f := &fake{t: t, refuse: func(r embeddingRequest) (int, string) {
		switch {
		case r.Encoding != "":
			return 400, `{"code":20015,"message":"The parameter is invalid.","data":null}`
		case r.Dimensions == 0:
			return 200, `{"data":[{"index":0,"embedding":[1,2,3,4,5,6]}]}`
		}
		return 0, ""
	}}
	r := f.start(RemoteConfig{})
	if v, err := r.Query(t.Context(), Input{Text: "oil?"}); err != nil || len(v) != 1 {
		t.Fatalf("query: %v", err)
	}
	f.requests = nil
	if got, err := r.Passages(t.Context(), passages(3, "oil")); err != nil || len(got) != 3 || len(f.requests) != 1 {
		t.Errorf("%d, %v after %d requests", len(got), err, len(f.requests))
	}
}

// E2: a slow service gets smaller batches and longer timeouts.
func TestBatchSizeAndTimeoutAdaptToLatency_E2(t *testing.T) {
	var p adaptiveLimits
	now := time.Now()
	if n := p.batch(20, now); n != 20 {
		t.Errorf("begins with %d texts", n)
	}
	p.recordLatency(20, 24*time.Second) // 1.2 s each
	if n, d := p.batch(20, now), p.timeout(4, passage, time.Hour); n != 4 || d != minTimeout {
		t.Errorf("%d texts in %v", n, d)
	}
	// A service that needs 50 s per text is detected through timeouts.
	p = adaptiveLimits{}
	n, d := 20, time.Duration(0)
	for tries := 0; ; tries++ {
		if n, d = p.batch(20, now), p.timeout(n, passage, time.Hour); time.Duration(n)*50*time.Second <= d {
			break
		}
		if p.recordTimeout(n, d); tries > 5 {
			t.Fatalf("still %d texts in %v", n, d)
		}
	}
	for range 10 {
		p.recordLatency(p.batch(20, now), 100*time.Millisecond)
	}
	if n := p.batch(20, now); n != 20 {
		t.Errorf("%d texts when it is quick again", n)
	}
	p.recordBatchLimit(10, now)
	if a, b := p.batch(20, now), p.batch(20, now.Add(2*batchLimitTTL)); a != 10 || b != 20 {
		t.Errorf("%d texts, later %d", a, b)
	}
}

// Each service gets its own request format, which distinguishes queries from passages.
func TestRequestsHaveTheFormOfTheService(t *testing.T) {
	type seen struct {
		url, key string
		body     map[string]any
	}
	const openAI, cohere = `{"data":[{"index":0,"embedding":[1,2]}]}`, `{"id":"x","embeddings":{"float":[[1,2]]},"texts":["oil"]}`
	mine := "mine: "
	for name, c := range map[string]struct {
		config RemoteConfig
		answer string
		want   seen
		passes map[string]any // fields that differ for passages
		id     string
	}{
		"OpenAI": {RemoteConfig{BaseURL: "/v1", Model: "intfloat/e5-base"}, openAI,
			seen{"/v1/embeddings", "Authorization: Bearer " + string(testKey), map[string]any{
				"model":           "intfloat/e5-base",
				"input":           []any{"oil"},
				"encoding_format": "base64",
			}},
			nil, "intfloat/e5-base/2"},
		"Azure, a deployment": {RemoteConfig{Service: Azure, BaseURL: "", Model: "my-embeddings"}, openAI,
			seen{"/openai/deployments/my-embeddings/embeddings?api-version=2024-10-21", "Api-Key: " + string(testKey), map[string]any{"model": "my-embeddings", "input": []any{"oil"}, "encoding_format": "base64"}},
			nil, "my-embeddings/2"},
		"Azure, the address that it shows": {RemoteConfig{Service: Azure, BaseURL: "/openai/deployments/d/embeddings?api-version=2023-05-15", Model: "m"}, openAI,
			seen{"/openai/deployments/d/embeddings?api-version=2023-05-15", "Api-Key: " + string(testKey), map[string]any{"model": "m", "input": []any{"oil"}, "encoding_format": "base64"}},
			nil, "m/2"},
		"Azure, v1": {RemoteConfig{Service: Azure, BaseURL: "/openai/v1/", Model: "m"}, openAI,
			seen{"/openai/v1/embeddings", "Api-Key: " + string(testKey), map[string]any{
				"model":           "m",
				"input":           []any{"oil"},
				"encoding_format": "base64",
			}},
			nil, "m/2"},
		"Ollama": {RemoteConfig{Service: Ollama, BaseURL: "/v1", Model: "nomic-embed-text"}, `{"model":"nomic-embed-text","embeddings":[[1,2]]}`,
			seen{"/api/embed", "Authorization: Bearer " + string(testKey), map[string]any{
				"model":    "nomic-embed-text",
				"input":    []any{"search_query: oil"},
				"truncate": false,
			}},
			map[string]any{"input": []any{"search_document: oil"}}, "nomic-embed-text/2/search_document"},
		"TEI, other prefixes": {RemoteConfig{Service: TEI, BaseURL: "/v1", Model: "intfloat/e5-base", QueryPrefix: &mine, PassagePrefix: new(string)}, `[[1,2]]`,
			seen{"/embed", "Authorization: Bearer " + string(testKey), map[string]any{
				"inputs":   []any{"mine: oil"},
				"truncate": false,
			}},
			map[string]any{"inputs": []any{"oil"}}, "intfloat/e5-base/2"},
		"Voyage": {RemoteConfig{Service: Voyage, BaseURL: "/v1", Model: "voyage-3.5"}, openAI,
			seen{"/v1/embeddings", "Authorization: Bearer " + string(testKey), map[string]any{
				"model":           "voyage-3.5",
				"input":           []any{"oil"},
				"input_type":      "query",
				"truncation":      false,
				"encoding_format": "base64",
			}},
			map[string]any{"input_type": "document"}, "voyage-3.5/2/document"},
		"Jina": {RemoteConfig{Service: Jina, BaseURL: "/v1", Model: "jina-embeddings-v3"}, openAI,
			seen{"/v1/embeddings", "Authorization: Bearer " + string(testKey), map[string]any{
				"model": "jina-embeddings-v3",
				"input": []any{"oil"},
				"task":  "retrieval.query",
			}},
			map[string]any{"task": "retrieval.passage"}, "jina-embeddings-v3/2/retrieval.passage"},
		"Jina, a code model": {RemoteConfig{Service: Jina, BaseURL: "/v1", Model: "jina-code-embeddings-1.5b"}, openAI,
			seen{"/v1/embeddings", "Authorization: Bearer " + string(testKey), map[string]any{
				"model": "jina-code-embeddings-1.5b",
				"input": []any{"oil"},
				"task":  "nl2code.query",
			}},
			map[string]any{"task": "nl2code.passage"}, "jina-code-embeddings-1.5b/2/retrieval.passage"},
		"Jina, configured tasks": {RemoteConfig{Service: Jina, BaseURL: "/v1", Model: "jina-code-embeddings-1.5b", QueryTask: "qa.query", PassageTask: "qa.passage"}, openAI,
			seen{"/v1/embeddings", "Authorization: Bearer " + string(testKey), map[string]any{
				"model": "jina-code-embeddings-1.5b",
				"input": []any{"oil"},
				"task":  "qa.query",
			}},
			map[string]any{"task": "qa.passage"}, "jina-code-embeddings-1.5b/2/qa.passage"},
		"Cohere": {RemoteConfig{Service: Cohere, BaseURL: "/v2", Model: "embed-v4.0"}, cohere,
			seen{"/v2/embed", "Authorization: Bearer " + string(testKey), map[string]any{
				"model":           "embed-v4.0",
				"texts":           []any{"oil"},
				"input_type":      "search_query",
				"embedding_types": []any{"float"},
				"truncate":        "NONE",
			}},
			map[string]any{"input_type": "search_document"}, "embed-v4.0/2/search_document"},
	} {
		t.Run(name, func(t *testing.T) {
			var got seen
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				got = seen{url: r.URL.RequestURI()}
				for _, h := range []string{"Authorization", "Api-Key"} {
					if v := r.Header.Get(h); v != "" {
						got.key += h + ": " + v
					}
				}
				if err := json.NewDecoder(r.Body).Decode(&got.body); err != nil {
					t.Error(err)
				}
				_, _ = w.Write([]byte(c.answer))
			}))
			defer server.Close()
			c.config.BaseURL, c.config.Dims, c.config.APIKey = server.URL+c.config.BaseURL, 2, testKey
			r, err := NewRemote(c.config)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if _, err := r.Query(t.Context(), Input{Text: "oil"}); err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("query: %v\n got %v\nwant %v", err, got, c.want)
			}
			for k, v := range c.passes {
				c.want.body[k] = v
			}
			if e, err := r.Passages(
				t.Context(),
				[]Input{{Text: "oil"}},
			); err != nil || len(e[0].Vectors) != 1 ||
				!reflect.DeepEqual(got, c.want) {
				t.Errorf("passage: %v\n got %v\nwant %v", err, got, c.want)
			}
			if r.Model() != c.id {
				t.Errorf("model %q, want %q", r.Model(), c.id)
			}
		})
	}
}

// The service need not be configured if the URL identifies one that accepts only its own format.
func TestServiceIsInferredFromTheURL(t *testing.T) {
	for address, want := range map[string]struct {
		service  Service
		endpoint string
	}{
		"https://api.openai.com/v1/":     {OpenAI, "https://api.openai.com/v1/embeddings"},
		"http://gpu:11434/v1":            {Ollama, "http://gpu:11434/v1/embeddings"},
		"https://api.voyageai.com/v1":    {Voyage, "https://api.voyageai.com/v1/embeddings"},
		"https://acme.openai.azure.com/": {Azure, "https://acme.openai.azure.com/openai/deployments/m/embeddings?api-version=2024-10-21"},
		// and this
		"https://acme.openai.azure.com/openai/v1/": {OpenAI, "https://acme.openai.azure.com/openai/v1/embeddings"},
		// as it has been
		"https://api.jina.ai/v1": {OpenAI, "https://api.jina.ai/v1/embeddings"},
	} {
		c, endpoint, err := RemoteConfig{BaseURL: address, Model: "m", Dims: 2}.complete()
		if err != nil || c.Service != want.service || endpoint != want.endpoint {
			t.Errorf("%s: %s at %s, %v", address, c.Service, endpoint, err)
		}
	}
	for service, want := range map[Service]string{Ollama: "http://localhost:11434/v1/embeddings", Cohere: "https://api.cohere.com/v2/embed"} {
		if _, endpoint, err := (RemoteConfig{Service: service, Model: "m", Dims: 2}).complete(); err != nil ||
			endpoint != want {
			t.Errorf("%s: %s, %v", service, endpoint, err)
		}
	}
}

// A query that is too long for the service is truncated, rather than falling back to keyword search.
func TestLongQueryIsTruncated(t *testing.T) {
	f := &fake{t: t, refuse: func(r embeddingRequest) (int, string) {
		if words(r) > 100 {
			return 413, ""
		}
		return 0, ""
	}}
	if v, err := f.start(RemoteConfig{}).Query(t.Context(), Input{Text: strings.Repeat("what about pumps ",
		100)}); err != nil || len(v) != 1 {
		t.Errorf("%v", err)
	}
}

func TestASplitTextLosesNothing(t *testing.T) {
	for _, text := range []string{strings.Repeat("all pumps ",
		50), strings.Repeat("水泵需要加油", 50), strings.Repeat("x", 500)} {
		for n := 1; n < 9; n++ {
			parts := split(text, n)
			if strings.Join(parts, "") != text || len(parts) != n {
				t.Errorf("%.10s in %d parts: %d", text, n, len(parts))
			}
			for _, p := range parts {
				if strings.ToValidUTF8(p, "") != p || len(p) > len(text)/n+2*64 {
					t.Errorf("%.10s in %d parts: one has %d bytes", text, n, len(p))
				}
			}
		}
	}
}

func TestMistralShortensVectorsWithItsOwnParameter_E2(t *testing.T) {
	f := &fake{t: t, refuse: func(r embeddingRequest) (int, string) {
		switch {
		case r.Dimensions != 0:
			return 422, `{"detail":[{"type":"extra_forbidden"}]}`
		case r.OutputDimension == 0:
			return 200, `{"data":[{"index":0,"embedding":[1,2,3,4,5,6]}]}`
		}
		return 0, ""
	}}
	if v, err := f.start(RemoteConfig{}).Query(t.Context(), Input{Text: "oil?"}); err != nil || len(v) != 1 {
		t.Errorf("query: %v", err)
	}
}
