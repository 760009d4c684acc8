package cli

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// A TLS mismatch is explained once, without retries, by unary calls, uploads, streams and probes.
func TestTLSMismatchesSayWhatToDo(t *testing.T) {
	var served atomic.Int64
	secure := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served.Add(1) }))
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	secureHost := secure.Listener.Addr().String()
	plainHost := strings.TrimPrefix((&fake{answer: script}).serve(t, false), "http://")

	for server, want := range map[string][]string{
		"http://" + secureHost:  {"granary: " + secureHost + " expects TLS", "\n  use https://" + secureHost + "\n"},
		"https://" + plainHost:  {"granary: " + plainHost + " serves plain HTTP", "\n  use http://" + plainHost},
		"https://" + secureHost: {"granary: the TLS certificate of " + secureHost + " is signed by an unknown CA", "SSL_CERT_FILE"},
	} {
		for _, args := range [][]string{{"kb", "list"}, {"doc", "add", "h", "-"}, {"doc", "add", "h", "-", "--wait"}, {"kb", "import", "h"}, {"watch", "h"}, {"ready"}, {"login"}} {
			var sleeps []time.Duration
			r := granary(t, server, testEnv{stdin: "text", sleeps: &sleeps, config: t.TempDir()}, args...)
			wantCode(t, r, cmdutil.ExitFailed)
			wantContains(t, r.stderr, want...)
			if len(sleeps) > 0 {
				t.Errorf("%s %v: retried after %v", server, args, sleeps)
			}
		}
	}
	if n := served.Load(); n > 0 {
		t.Errorf("the TLS server received %d requests", n)
	}
}
