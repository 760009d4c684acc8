package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// serveReadiness starts a server that reports ready from its nth response on, and returns its URL.
func serveReadiness(t *testing.T, nth int64) string {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/ready":
		case asked.Add(1) < nth:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"status":"not ready","reason":"shutting down"}`)
		default:
			_, _ = io.WriteString(w, `{"status":"ready","version":"v1.2.3"}`)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestReadySaysWhetherAServerTakesRequests(t *testing.T) {
	url := serveReadiness(t, 1)
	r := granary(t, url, testEnv{}, "ready")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, url+" is ready")
	r = granary(t, url, testEnv{}, "ready", "--json")
	wantContains(t, r.stdout, `"version":"v1.2.3"`)

	r = granary(t, serveReadiness(t, 2), testEnv{}, "ready")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "is not ready", "shutting down")

	var pauses []time.Duration
	r = granary(t, serveReadiness(t, 4), testEnv{sleeps: &pauses}, "ready", "--wait")
	wantCode(t, r, cmdutil.ExitOK)
	if len(pauses) != 3 {
		t.Errorf("%d pauses, want 3", len(pauses))
	}

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	r = granary(t, other.URL, testEnv{}, "ready")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "is not a Granary server")
	other.Close()
	r = granary(t, other.URL, testEnv{}, "ready")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "cannot reach "+other.URL)
}

// L4: a binary that `go install` built from a module also reports its commit.
func TestVersionOfAnInstalledModule_L4(t *testing.T) {
	const made = "v1.2.4-0.20261224181000-a99cd42f1b2c"
	for name, info := range map[string]*debug.BuildInfo{
		"by its own name": {Main: debug.Module{Path: "granary.dev/granary", Version: made}},
		"from a copy": {Main: debug.Module{Path: "tools", Version: "(devel)"}, Deps: []*debug.Module{
			{
				Path:    "granary.dev/granary",
				Version: "v0.0.0",
				Replace: &debug.Module{Path: "git.example.com/granary.git", Version: made},
			}}},
	} {
		v := readVersion(func() (*debug.BuildInfo, bool) { return info, true })
		if v.Version != made || v.Revision != "a99cd42f1b2c" || v.Time != "2026-12-24T18:10:00Z" {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
