package rerank

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/breaker"
)

// start serves one-text requests. status decides on each; 0 leaves it unanswered.
func start(t *testing.T, timeout time.Duration, status func(q request) int) *Reranker {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q request
		_ = json.NewDecoder(r.Body).Decode(&q)
		code := status(q)
		if code == 0 {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(code)
		_, _ = w.Write([]byte(`{"results":[{"index":0,"relevance_score":0.5}]}`))
	}))
	t.Cleanup(server.Close)
	breakers := breaker.New(breaker.Config{})
	t.Cleanup(breakers.Close)
	r, err := New(Config{Provider: Jina, BaseURL: server.URL, Model: "m", Timeout: timeout, Breakers: breakers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// vLLM answers 400 to a pair that exceeds the model's context, and llama.cpp 500.
func TestAPairThatIsTooLongIsClipped_E4(t *testing.T) {
	long := strings.Repeat("größe ", 1000)
	for _, code := range []int{400, 413, 422, 500} {
		r := start(t, time.Hour, func(q request) int {
			if len(q.Query)+len(q.Documents[0]) > 600 {
				return code
			}
			return http.StatusOK
		})
		for _, pair := range [][2]string{{long, "a"}, {"oil?", long}, {long, long}} {
			if got, err := r.Scores(t.Context(), pair[0], pair[1:]); err != nil || len(got) != 1 {
				t.Errorf("status %d: %v, %v", code, got, err)
			}
		}
	}
}

func TestARejectedSearchDoesNotAffectOthers_E4(t *testing.T) {
	r := start(t, time.Hour, func(q request) int {
		if q.Query == "rejected" {
			return http.StatusBadRequest
		}
		return http.StatusOK
	})
	for range 30 {
		if _, err := r.Scores(
			t.Context(),
			"rejected",
			[]string{"a"},
		); err == nil || breaker.IsRejected(err) ||
			r.Outage().Err != nil {
			t.Fatalf("error %v, outage %v", err, r.Outage().Err)
		}
	}
	if _, err := r.Scores(t.Context(), "oil?", []string{"a"}); err != nil {
		t.Error(err)
	}
}

func TestOnlyAShortQueryThatTimesOutIsAnOutage_E4(t *testing.T) {
	r := start(t, time.Millisecond, func(request) int { return 0 })
	if _, err := r.Scores(t.Context(), strings.Repeat("oil ",
		1000), []string{"a"}); err == nil || r.Outage().Err != nil {
		t.Errorf("long query: error %v, outage %v", err, r.Outage().Err)
	}
	if _, err := r.Scores(t.Context(), "oil?", []string{"a"}); err == nil || r.Outage().Err == nil {
		t.Errorf("short query: error %v, outage %v", err, r.Outage().Err)
	}
}

func TestAServiceThatRejectsEverythingIsUnavailable_E4(t *testing.T) {
	r := start(t, time.Hour, func(request) int { return http.StatusBadRequest })
	if _, err := r.Scores(t.Context(), "oil?", []string{"a"}); err == nil || r.Outage().Err == nil {
		t.Errorf("error %v, outage %v", err, r.Outage().Err)
	}
}
