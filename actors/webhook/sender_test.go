package webhook

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"go.uber.org/goleak"

	"granary.dev/granary/internal/pipeline/fetch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// C1: who verifies with the library of Standard Webhooks takes what is sent, during a rotation
// with either secret, and rejects a message that is altered, replayed or for another webhook.
func TestTheLibraryOfStandardWebhooksVerifiesWhatIsSent_C1(t *testing.T) {
	type message struct {
		header http.Header
		body   []byte
	}
	got := make(chan message, 10)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- message{r.Header, body}
	}))
	t.Cleanup(s.Close)
	poster := fetch.New(fetch.Config{AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		Ports: []uint16{s.Listener.Addr().(*net.TCPAddr).AddrPort().Port()}}).Poster()
	t.Cleanup(poster.Close)
	secrets := NewSecrets([]byte("a key of the test, of 32 bytes.."))
	sender := NewHTTPSender(secrets, poster)
	m := Message{
		Tenant:  "acme",
		Webhook: "w1",
		Salts:   [][]byte{[]byte("new"), []byte("old")},
		URL:     s.URL,
		ID:      "msg_1",
		Body:    []byte(`{"type":"document.ready"}`),
	}
	send := func(at time.Time) message {
		t.Helper()
		sender.now = func() time.Time { return at }
		if a, err := sender.Send(t.Context(), m); err != nil || a.Status != 200 {
			t.Fatalf("%+v, %v", a, err)
		}
		return <-got
	}
	verify := func(secret string, m message) error {
		t.Helper()
		w, err := standardwebhooks.NewWebhook(secret)
		if err != nil {
			t.Fatal(err)
		}
		return w.Verify(m.body, m.header)
	}
	now := send(time.Now())
	for _, salt := range []string{"new", "old"} {
		if err := verify(secrets.Text("acme", "w1", []byte(salt)), now); err != nil {
			t.Errorf("the %s secret: %v", salt, err)
		}
	}
	for what, secret := range map[string]string{
		"another salt":    secrets.Text("acme", "w1", []byte("older")),
		"another webhook": secrets.Text("acme", "w2", []byte("new")),
		"another tenant":  secrets.Text("globex", "w1", []byte("new")),
		"another cluster": NewSecrets([]byte("x")).Text("acme", "w1", []byte("new")),
	} {
		if err := verify(secret, now); !errors.Is(err, standardwebhooks.ErrNoMatchingSignature) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := verify(
		secrets.Text("acme", "w1", []byte("new")),
		send(time.Now().Add(-10*time.Minute)),
	); !errors.Is(
		err,
		standardwebhooks.ErrMessageTooOld,
	) {
		t.Errorf("recorded ten minutes ago: %v", err)
	}
	now.body = []byte(strings.Replace(string(now.body), "ready", "added", 1))
	if err := verify(secrets.Text("acme", "w1", []byte("new")), now); err == nil {
		t.Error("a changed message is taken")
	}
}
