package cli

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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
			r := granary(t, server, world{stdin: "text", sleeps: &sleeps, config: t.TempDir()}, args...)
			wantCode(t, r, ExitFailed)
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

func TestInvalidCertificatesNameTheirProblem(t *testing.T) {
	cert := &x509.Certificate{DNSNames: []string{"other.example.com"}}
	for want, cause := range map[string]error{
		"is for another host\n  x509: certificate is valid for other.example.com": x509.HostnameError{Certificate: cert, Host: "kb.example.com"},
		"is not valid\n  x509: certificate has expired":                           x509.CertificateInvalidError{Cert: cert, Reason: x509.Expired},
	} {
		var text strings.Builder
		err := asTLSError(&url.URL{Host: "kb.example.com"}, &tls.CertificateVerificationError{Err: cause})
		printFailure(&text, "", new(session).explain(t.Context(), err))
		wantContains(t, text.String(), "the TLS certificate of kb.example.com "+want)
	}
}
