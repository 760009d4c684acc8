package nodetest

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// balancer picks the nodes that clients go through, as a load balancer would.
type balancer struct {
	mu  sync.Mutex
	all []*backend
}

// backend is a node with the result of its last readiness check.
type backend struct {
	m     *Member
	ready atomic.Bool
}

func (d *balancer) add(m *Member) *backend {
	x := &backend{m: m}
	x.ready.Store(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, x)
	return x
}

// readyBackends returns the nodes that are ready, or all nodes if none is.
func (d *balancer) readyBackends() []*Member {
	d.mu.Lock()
	defer d.mu.Unlock()
	var open, all []*Member
	for _, x := range d.all {
		all = append(all, x.m)
		if x.ready.Load() {
			open = append(open, x.m)
		}
	}
	if len(open) == 0 {
		return all
	}
	return open
}

func (d *balancer) pick() *Member {
	open := d.readyBackends()
	return open[rand.IntN(len(open))]
}

// readyPollInterval is much shorter than a real load balancer's, to keep tests fast.
const readyPollInterval = 25 * time.Millisecond

// watch polls the node's readiness until stop is closed.
func (d *backend) watch(ctx context.Context, stop <-chan struct{}) {
	tr := &http.Transport{}
	defer tr.CloseIdleConnections()
	client := &http.Client{Transport: tr, Timeout: 5 * time.Second}
	t := time.NewTicker(readyPollInterval)
	defer t.Stop()
	for {
		select {
		case <-stop:
			return
		case <-t.C:
		}
		d.ready.Store(d.checkReady(ctx, client))
	}
}

func (d *backend) checkReady(ctx context.Context, client *http.Client) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.m.URL+"/ready", http.NoBody)
	if err != nil {
		return false
	}
	r, err := client.Do(req)
	if err != nil {
		return false
	}
	_ = r.Body.Close()
	return r.StatusCode == http.StatusOK
}
