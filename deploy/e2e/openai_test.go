package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	openaiwire "granary.dev/granary/gateway/openai/wire"
)

// failingServer returns Granary's errors, and counts the clients' attempts.
type failingServer struct {
	mu   sync.Mutex
	came map[string]int
}

// ServeHTTP implements http.Handler.
func (f *failingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	what := filepath.Base(r.URL.Path)
	f.mu.Lock()
	f.came[what]++
	f.mu.Unlock()
	w.Header().Set("X-Request-Id", what)
	openaiwire.Fail(w, map[string]*openaiwire.Error{
		"conflict": {Status: http.StatusConflict, Code: "KNOWLEDGE_BASE_EXISTS", Message: "It is there."},
		"limit": {
			Status:     http.StatusTooManyRequests,
			Code:       "API_CALL_LIMIT",
			Message:    "Used up.",
			RetryAfter: 40 * time.Minute,
		},
		"away": {
			Status:     http.StatusServiceUnavailable,
			Code:       "UNAVAILABLE",
			Message:    "Moving.",
			RetryAfter: time.Millisecond,
		},
	}[what])
}

// OpenAI's SDKs work with Granary as with OpenAI's own service, even if the server is killed.
func TestL1_OpenAIsPackagesUseGranary(t *testing.T) {
	python, node := pythonTools(t, "openai"), nodeTools(t, "openai")
	data, signs := t.TempDir(), t.TempDir()
	s := start(t, data, freePort(t))
	t.Cleanup(func() { s.kill() })
	f := &failingServer{came: map[string]int{}}
	wrong := httptest.NewServer(f)
	t.Cleanup(wrong.Close)

	node.run(t, s, "openai/files.mjs", wrong.URL)

	var viewer struct{ Secret string }
	if a := s.post(
		"AccessService/CreateApiKey",
		`{"grants":[{"role":"viewer"}]}`,
	); json.Unmarshal([]byte(a.body), &viewer) != nil ||
		viewer.Secret == "" {
		t.Fatal(a)
	}
	var out strings.Builder
	script := python.command(t, s, "openai/files.py", wrong.URL, signs)
	script.Env = append(script.Env, "GRANARY_VIEWER="+viewer.Secret)
	script.Stdout, script.Stderr = &out, &out
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- script.Wait() }()
	for !exists(filepath.Join(signs, "attached")) {
		select {
		case err := <-ended:
			t.Fatalf("%v\n%s", err, out.String())
		case <-time.After(20 * time.Millisecond): // polling for the script's signal
		}
	}
	s.kill()
	if err := os.WriteFile(filepath.Join(signs, "killed"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s = start(t, data, s.addr)
	if err := <-ended; err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	// Clients must not retry errors that a retry cannot fix.
	if f.came["conflict"] != 2 || f.came["limit"] != 2 || f.came["away"] != 3 {
		t.Errorf("the packages came back: %v", f.came)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
