package embed

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/pipeline"
)

func TestAQueryPassesARateLimitThatStopsPassages_B6(t *testing.T) {
	var calls atomic.Int32
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if calls.Add(1) == 2 {
			answer(t, w, req)
			return
		}
		w.Header().Set("Retry-After", "600")
		w.WriteHeader(http.StatusTooManyRequests)
	})

	if _, err := r.Passages(t.Context(), []Input{{Text: "a"}}); !isRateLimited(err) {
		t.Fatal(err)
	}
	if _, err := r.Query(t.Context(), Input{Text: "b"}); err != nil || r.Outage().Err == nil {
		t.Fatalf("the query: %v; passages: %v", err, r.Outage().Err)
	}

	// Once a query is refused too, the next ones leave the service alone.
	for range 3 {
		if _, err := r.Query(t.Context(), Input{Text: "c"}); !isRateLimited(err) || calls.Load() != 3 {
			t.Fatalf("%v after %d calls", err, calls.Load())
		}
	}
}

func TestPassagesSlowDownOnlyForQueries_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q quota
		refused := &pipeline.Error{Reason: ReasonRateLimited}
		sendHundred := func() time.Duration {
			start := time.Now()
			for range 100 {
				q.recordPassages(q.awaitTurn(t.Context()))
			}
			return time.Since(start)
		}

		// The service allows 100 requests a minute.
		q.recordPassages(refused)
		q.recordQuery(nil, 0)
		if took := sendHundred(); took != 0 {
			t.Errorf("before a query was refused: %s", took)
		}

		q.recordQuery(refused, time.Minute)
		if took := sendHundred(); took < 70*time.Second || took > 80*time.Second {
			t.Errorf("after a query was refused: %s", took)
		}

		time.Sleep(quotaWindow)
		if took := sendHundred(); took != 0 {
			t.Errorf("when nobody searches any more: %s", took)
		}
	})
}
