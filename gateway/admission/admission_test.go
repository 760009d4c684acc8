package admission

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/fair"
)

// smallGateway is the memory for bodies in a container of 1 GiB.
const smallGateway = 144 << 20

func TestOrdinaryLoadPassesEachBudget_B6(t *testing.T) {
	for name, load := range map[string]struct {
		account       string
		count         int
		body, working int64
		takes         time.Duration
	}{
		"searches":               {"acme", 500, 1 << 10, 0, time.Minute},
		"sign-ins":               {"", 500, 1 << 10, 0, time.Minute},
		"uploads with old token": {"", 12, 4 << 20, 0, 100 * time.Millisecond},
		"batches":                {"acme", 48, 2 << 20, 0, time.Second},
		"long chats":             {"acme", 100, 100 << 10, 512 << 10, 2 * time.Minute},
		"slow downloads":         {"acme", 50, 0, 1 << 20, time.Hour},
		"slow exports":           {"acme", 10, 0, 6 << 20, time.Hour},
		"long imports":           {"acme", 5, 0, 12 << 20, time.Hour},
		"short imports":          {"acme", 12, 0, 12 << 20, 20 * time.Second},
	} {
		serve := func(_ http.ResponseWriter, r *http.Request) {
			if _, err := io.Copy(io.Discard, r.Body); err != nil {
				t.Errorf("%s: %v", name, err)
			}

			release, err := Reserve(r.Context(), load.account, load.working)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				return
			}
			time.Sleep(load.takes)
			release()
		}

		synctest.Test(t, func(t *testing.T) {
			controller := New(smallGateway, nil, fair.NewGate(2), func(*http.Request) string { return load.account })
			handler, body := controller.Handler(http.HandlerFunc(serve)), strings.Repeat("a", int(load.body))

			var requests sync.WaitGroup
			for range load.count {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(body))
				requests.Go(func() { handler.ServeHTTP(httptest.NewRecorder(), r) })
			}
			requests.Wait()
		})
	}
}

func TestOneTenantCannotTakeAllWaitingPlaces_B6(t *testing.T) {
	serve := func(_ http.ResponseWriter, r *http.Request) {
		var releases []func()
		for range waitingBytes / waiterBytes {
			if release, ok := TakePlace(r.Context(), "acme"); ok {
				releases = append(releases, release)
			}
		}
		if n := len(releases); n < 500 || n == waitingBytes/waiterBytes {
			t.Fatalf("one tenant got %d places", n)
		}

		release, ok := TakePlace(r.Context(), "globex")
		if !ok {
			t.Fatal("no place is left for another tenant")
		}
		release()

		releases[0]()
		if _, ok := TakePlace(r.Context(), "acme"); !ok {
			t.Error("a released place is not free again")
		}
	}

	controller := New(smallGateway, nil, fair.NewGate(2), func(*http.Request) string { return "" })
	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
	controller.Handler(http.HandlerFunc(serve)).ServeHTTP(httptest.NewRecorder(), request)
}
