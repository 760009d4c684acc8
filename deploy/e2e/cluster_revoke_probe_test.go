//go:build unix

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// accessProber calls one node with one credential at a fixed rate, with every access method and without
// waiting for earlier calls. It also keeps a stream open.
type accessProber struct {
	node int
	kb   string
	gets []granaryv1connect.KnowledgeBaseServiceClient // by access method
	see  granaryv1connect.EventServiceClient

	mu    sync.Mutex
	calls []probe
	shown time.Time // the commit time of the last event on the stream
	ended time.Time // when the stream was rejected for good; zero while it is open
}

// probe is one call.
type probe struct {
	begin, end time.Time
	way        string
	why        string // the error's reason; "" on success
}

// accessMethods lists the ways in which a credential is tried.
var accessMethods = []string{"POST", "GET", "gRPC", "stream"}

const (
	probeInterval = 60 * time.Millisecond // between two calls of a prober
	probeTimeout  = 20 * time.Second      // longer than a node is frozen
)

func (c *cluster) newKnocker(node int, token, kb string, one, two http.RoundTripper) *accessProber {
	base := "http://" + c.members[node].api
	kbs := func(next http.RoundTripper, o ...connecthttp.Option) granaryv1connect.KnowledgeBaseServiceClient {
		return granaryv1connect.NewKnowledgeBaseServiceClient(
			connect.NewClient(
				connecthttp.NewTransport(&http.Client{Transport: tenantTransport{next, token}}, base, o...),
			),
		)
	}
	return &accessProber{
		node: node,
		kb:   kb,
		gets: []granaryv1connect.KnowledgeBaseServiceClient{
			kbs(one),
			kbs(one, connecthttp.WithHTTPGet()),
			kbs(two, connecthttp.WithGRPC()),
		},
		see: granaryv1connect.NewEventServiceClient(
			connect.NewClient(connecthttp.NewTransport(&http.Client{Transport: tenantTransport{one, token}}, base)),
		),
	}
}

// run calls until stop is closed, and waits for all answers.
func (p *accessProber) run(ctx context.Context, stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var calls, stream sync.WaitGroup
	stream.Go(func() { p.holdStream(ctx) })
	tick := time.NewTicker(pace(probeInterval))
	defer tick.Stop()
	for i := p.node; ; i++ {
		calls.Go(func() { p.call(ctx, i%len(accessMethods)) })
		select {
		case <-tick.C:
			continue
		case <-stop:
		}
		calls.Wait()
		cancel()
		stream.Wait()
		return
	}
}

func (p *accessProber) call(ctx context.Context, way int) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c := probe{begin: time.Now(), way: accessMethods[way]}
	var err error
	if way < len(p.gets) {
		_, err = p.gets[way].GetKnowledgeBase(ctx, &v1.GetKnowledgeBaseRequest{Name: "knowledgeBases/" + p.kb})
	} else if s, open := p.see.WatchEvents(ctx, &v1.WatchEventsRequest{KnowledgeBase: p.kb, FromStart: true}); open != nil {
		err = open
	} else {
		_, err = s.Receive()
		_ = s.Close()
	}
	if c.end = time.Now(); err != nil {
		c.why = reasonOf(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, c)
}

// holdStream keeps a stream open, and reconnects until it is definitively rejected.
func (p *accessProber) holdStream(ctx context.Context) {
	token := ""
	for ctx.Err() == nil {
		s, err := p.see.WatchEvents(ctx, &v1.WatchEventsRequest{
			KnowledgeBase: p.kb,
			FromStart:     token == "",
			ResumeToken:   token,
			Heartbeat:     durationpb.New(time.Second),
		})
		if err == nil {
			for m, failed := s.Receive(); ; m, failed = s.Receive() {
				if err = failed; err != nil {
					break
				}
				token = m.GetResumeToken()
				p.show(m.GetEvent())
			}
			_ = s.Close()
		}
		if isDefinitive(reasonOf(err)) {
			p.mu.Lock()
			p.ended = time.Now()
			p.mu.Unlock()
			return
		}
		sleep(ctx, pace(20*time.Millisecond))
	}
}

func (p *accessProber) show(e *v1.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at := e.GetTime().AsTime(); e != nil && at.After(p.shown) {
		p.shown = at
	}
}

// isDefinitive reports whether a reason is an access decision instead of a transient error.
func isDefinitive(why string) bool {
	switch why {
	case "UNAUTHENTICATED", "PERMISSION_DENIED", "TENANT_SUSPENDED", "TENANT_DELETED":
		return true
	}
	return false
}

// neverAccepted reports whether no call has succeeded yet.
func (p *accessProber) neverAccepted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !slices.ContainsFunc(p.calls, func(c probe) bool { return c.why == "" })
}

// rejectedEverywhere reports whether the node rejects the credential with every method, and has ended the
// stream.
func (p *accessProber) rejectedEverywhere(why string, since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	seen := make(map[string]bool)
	for _, c := range p.calls {
		if c.begin.After(since) && c.why == why {
			seen[c.way] = true
		}
	}
	return len(seen) == len(accessMethods) && !p.ended.IsZero()
}

// check measures how long after the revocation a call could still start and succeed.
func (p *accessProber) check(t *testing.T, what string, at time.Time) (longest, shown, stream time.Duration) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	longest = -time.Hour
	before, late := 0, 0
	for _, c := range p.calls {
		switch d := c.begin.Sub(at); {
		case c.why != "":
		case d > time.Second:
			if late++; late <= 3 {
				t.Errorf("%s, %s at node %d: a call that began %v after it went through, answered %v after it",
					what, c.way, p.node+1, d, c.end.Sub(at))
			}
		default:
			before++
			longest = max(longest, d)
		}
	}
	if before == 0 {
		t.Errorf("%s, node %d: no call ever went through: this shows nothing", what, p.node+1)
	}
	if shown = p.shown.Sub(at); shown > time.Second {
		t.Errorf("%s, node %d: an open stream showed an event of %v after it", what, p.node+1, shown)
	}
	return longest, shown, p.ended.Sub(at)
}

// last describes the result of the last call with each method.
func (p *accessProber) last() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := make(map[string]string)
	for _, c := range p.calls {
		last[c.way] = c.why
	}
	return fmt.Sprintf("%q, stream ended %v", last, p.ended)
}
