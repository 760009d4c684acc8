package sourcesync

import (
	"context"
	"net/http"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/pipeline/fetch"
)

// maxPause is the longest that a run waits for a throttling source. If the source asks for more, the run ends.
const maxPause = connector.MaxWait

// pacer spaces the requests of a run, and holds all of them back while the source throttles.
type pacer struct {
	spacing time.Duration

	mu   sync.Mutex
	next time.Time // no request starts before
}

func newPacer(perMinute int) *pacer {
	if perMinute <= 0 {
		return &pacer{}
	}
	return &pacer{spacing: time.Minute / time.Duration(perMinute)}
}

// wait returns when a request may start.
func (p *pacer) wait(ctx context.Context) error {
	for {
		p.mu.Lock()
		delay := time.Until(p.next)
		if delay <= 0 {
			p.next = time.Now().Add(p.spacing)
		}
		p.mu.Unlock()
		if delay <= 0 {
			return ctx.Err()
		}
		if err := grain.Sleep(ctx, delay); err != nil {
			return err
		}
	}
}

func (p *pacer) pause(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if until := time.Now().Add(d); until.After(p.next) {
		p.next = until
	}
}

// pacedTransport applies a pacer to every request, including redirects and a connector's own retries.
type pacedTransport struct {
	next   http.RoundTripper
	pacer  *pacer
	counts *counts
}

// RoundTrip implements http.RoundTripper.
func (t pacedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := t.pacer.wait(req.Context()); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if delay, throttled := fetch.ThrottledFor(resp); throttled {
		t.counts.throttled.Add(1)
		if delay <= maxPause { // otherwise the connector reports it, and the run ends
			t.pacer.pause(delay)
		}
	}
	return resp, nil
}
