package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// hookReceiver receives webhooks, and verifies each with the Standard Webhooks library.
type hookReceiver struct {
	*httptest.Server
	t *testing.T

	mu     sync.Mutex
	secret string
	heard  map[string][]string // delivery ids by event
	asked  chan struct{}
	let    chan struct{} // closed to let deliveries get their response
}

func newHookReceiver(t *testing.T) *hookReceiver {
	r := &hookReceiver{
		t:     t,
		heard: make(map[string][]string),
		asked: make(chan struct{}, 1000),
		let:   make(chan struct{}),
	}
	r.Server = httptest.NewServer(r)
	t.Cleanup(r.Close)
	return r
}

// allow lets a node reach the receiver.
func (r *hookReceiver) allow(c *node.Config) {
	c.Fetch.Ports = append(c.Fetch.Ports, r.Listener.Addr().(*net.TCPAddr).AddrPort().Port())
}

// ServeHTTP implements http.Handler.
func (r *hookReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the node died while it was sending
	}
	r.asked <- struct{}{}
	select {
	case <-r.let:
	case <-req.Context().Done():
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	verifier, err := standardwebhooks.NewWebhook(r.secret)
	if err == nil {
		err = verifier.Verify(body, req.Header)
	}
	var event struct {
		Type string
		Data struct{ Document string }
	}
	if err != nil || json.Unmarshal(body, &event) != nil {
		r.t.Errorf("%s: %v", body, err)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	what := event.Type + " " + event.Data.Document
	r.heard[what] = append(r.heard[what], req.Header.Get("Webhook-Id"))
}

// has counts how many of these events were received.
func (r *hookReceiver) has(want []string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, what := range want {
		if len(r.heard[what]) > 0 {
			n++
		}
	}
	return n
}

// C1: if the node that delivers webhooks crashes during a delivery, another continues. Every event arrives,
// and always with the same id.
func TestWebhookDeliverySurvivesANodeCrash_C1(t *testing.T) {
	t.Parallel()
	r := newHookReceiver(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, r.allow)
	dies := tenantOwner(t, c)
	stays := nodesExcept(c, dies)[0]
	made, err := stays.Webhooks.CreateWebhook(t.Context(), &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
		Url:        r.URL,
		EventTypes: []string{"document.ready"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	r.mu.Lock()
	r.secret = made.GetSecret()
	r.mu.Unlock()
	var want []string
	for i, kb := range append(c.KBs(stays, "dev", "here", 1), c.KBs(dies, "dev", "there", 1)...) {
		stays.CreateKB(t, kb)
		for j := range 3 {
			d := stays.AddText(t, kb, fmt.Sprintf("%d-%d.txt", i, j), fmt.Sprintf("Text %d of knowledge base %d.",
				j, i))
			want = append(want, "document.ready "+stays.Settle(t, d.GetName()).GetName())
		}
	}
	<-r.asked // a delivery is in flight
	dies.Crash()
	close(r.let)
	nodetest.Await(t, "the webhook has heard of every document", func() bool { return r.has(want) == len(want) })
	r.mu.Lock()
	defer r.mu.Unlock()
	for what, ids := range r.heard {
		for _, id := range ids {
			if id != ids[0] {
				t.Errorf("%s came as %q", what, ids)
			}
		}
	}
}
