package actors_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
)

// peer is one node of several over one store: grains, a host that runs them, a
// lease that it renews, and the view as it knows it.
type peer struct {
	t          *testing.T
	tc         *testCluster
	peerByName func(name string) *peer
	faults     *faults
	grains     *actors.Grains
	host       *host
	slots      *sched.Scheduler

	mu            sync.Mutex
	id            protocol.NodeID
	view          placementView
	tenures       map[storeapi.Identity]protocol.Tenure
	renewedAt     time.Time // of the last good renewal
	hasLease      bool
	term          uint64
	viewRefreshes int
	closing       bool // it gives up what it has
	partitioned   bool // the store is out of reach for renewals
	renewNow      chan struct{}
}

// Claim implements grain.Ownership.
func (p *peer) Claim(id storeapi.Identity) (storeapi.Claim, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing || p.view.owner(id) != p.id.Name || p.view.Gone(p.id) {
		return storeapi.Claim{}, false
	}
	since := p.view.View
	c := storeapi.Claim{Node: p.id.String(), View: p.view.Version, Since: since.Version, SinceTime: since.CommittedAt}
	if s, ok := p.tenures[id]; ok {
		c.Since, c.SinceTime = s.Version, s.CommittedAt
	}
	return c, true
}

// Lease implements grain.Ownership.
func (p *peer) Lease() (uint64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.term, p.leaseValid()
}

// leaseValid tells whether the lease can be relied on. The term of one that has run
// out ends with the next renewal.
func (p *peer) leaseValid() bool { return p.hasLease && time.Since(p.renewedAt) < leaseTTL*9/10 }

// IsSingleNode implements grain.Ownership.
func (*peer) IsSingleNode() bool { return false }

// RefreshView implements grain.Ownership.
func (p *peer) RefreshView() {
	p.mu.Lock()
	p.viewRefreshes++
	p.mu.Unlock()
	select {
	case p.renewNow <- struct{}{}:
	default:
	}
}

// newPeer makes a node; renew or run gives it its lease and view.
func newPeer(t *testing.T, tc *testCluster, name string, others func(string) *peer) *peer {
	p := &peer{
		t:          t,
		tc:         tc,
		peerByName: others,
		renewNow:   make(chan struct{}, 1),
		id:         protocol.NodeID{Name: name, Boot: "b1"},
	}
	p.boot()
	return p
}

// boot starts the process anew.
func (p *peer) boot() {
	p.faults = newFaults()
	f := p.faults
	g := nodeStore{Store: p.tc.store, ChunkStore: p.tc.store, tc: p.tc}
	log := slog.New(
		slog.NewTextHandler(testWriter{p.t}, &slog.HandlerOptions{Level: slog.LevelWarn}),
	).With(
		"node",
		p.id.Name,
	)
	p.slots = sched.NewScheduler(4)
	deps := actors.Config{
		Vectors:    &faultyPoints{p.tc.points, f},
		NewVectors: p.tc.newVectors,
		ReceiptKey: receiptKey(),
		Receipts:   p.tc.store,
		Node:       p.id.Name,
		Store:      &faultyStore{g, f, nil},
		Blobs:      &faultyBlobs{p.tc.store, f},
		Counters:   p.tc.store,
		Directory:  p.tc.store,
		TTLStore:   p.tc.store,
		Files:      &faultyFiles{p.tc.store, f},
		Chunks:     &faultyChunks{g, f},
		Asker:      p,
		Owner:      p,
		Parser:     fakeParser{f},
		Fetcher:    fakeFetcher{f},
		Embedder:   fakeEmbedder{f: f},
		Slots:      p.slots,
		Logger:     log,
		Jitter:     func() float64 { return 0 },
		Format: func() int {
			if p.tc.firstFormat.Load() {
				return kb.FormatFirst
			}
			return kb.FormatNewest
		},
	}
	if p.tc.newModel {
		deps.Embedder, deps.LegacyEmbedder = fakeEmbedder{f, "/next"}, fakeEmbedder{f: f}
	}
	p.grains = actors.New(deps)
	p.host = newHost(p.grains)
}

// renew renews the lease once, and acts on the view that the answer carries.
// way is how long the answer takes.
func (p *peer) renew(way time.Duration) error {
	p.mu.Lock()
	req := protocol.RenewRequest{Node: p.id, Seen: p.view.Version, Pending: p.pending()}
	sent, cut := time.Now(), p.partitioned
	p.mu.Unlock()
	if cut {
		return storeapi.ErrUnavailable
	}
	v, err := p.tc.renew(req)
	if err != nil {
		return err
	}
	time.Sleep(way)
	p.mu.Lock()
	if p.hasLease && !p.leaseValid() {
		p.hasLease = false
		p.term++
	}
	if time.Since(sent) < leaseTTL*9/10 {
		p.hasLease, p.renewedAt = true, sent
	}
	news := v.Version > p.view.Version
	if news {
		p.applyView(v)
	}
	p.mu.Unlock()
	if news {
		p.host.drain(func(id storeapi.Identity) bool { _, ok := p.Claim(id); return !ok })
		p.grains.Waker().Kick()
	}
	return nil
}

// applyView takes a newer view, and keeps since when each grain has been here.
func (p *peer) applyView(v placementView) {
	next := make(map[storeapi.Identity]protocol.Tenure)
	for _, id := range p.host.known() {
		s := protocol.Tenure{Version: v.Version, CommittedAt: v.CommittedAt}
		if old, ok := p.tenures[id]; ok && p.view.Version+1 == v.Version && p.view.owner(id) == v.owner(id) {
			s = old
		}
		next[id] = s
	}
	p.view, p.tenures = v, next
}

// pending counts what it holds though its view places it elsewhere.
func (p *peer) pending() int {
	n := 0
	for _, id := range p.host.active() {
		if p.view.owner(id) != p.id.Name {
			n++
		}
	}
	return n
}

func notPlacedError() error {
	return &notAppliedError{apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "not placed here")}
}

type notAppliedError struct{ err *apierror.Error }

func (e *notAppliedError) Error() string    { return e.err.Error() }
func (e *notAppliedError) Unwrap() error    { return e.err }
func (e *notAppliedError) NotApplied() bool { return true }

// isNotApplied is how package cluster sees that a call may be sent again.
func isNotApplied(err error) bool {
	var n interface{ NotApplied() bool }
	return errors.As(err, &n) && n.NotApplied()
}

// Ask implements grain.Asker: it sends to the owner by this node's view, and
// again while nothing was applied and there is time.
func (p *peer) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	ident := storeapi.Identity{Kind: kind, Tenant: tenant, ID: id}
	for wait := 5 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		p.mu.Lock()
		to := p.peerByName(p.view.owner(ident)) // nil before it knows a view
		p.mu.Unlock()
		err := notPlacedError()
		if to != nil {
			var reply proto.Message
			if reply, err = to.serve(ctx, ident, m); err == nil || !isNotApplied(err) {
				return reply, err
			}
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// serve takes a call from a node.
func (p *peer) serve(ctx context.Context, id storeapi.Identity, m proto.Message) (proto.Message, error) {
	if _, ok := p.Claim(id); !ok {
		return nil, notPlacedError()
	}
	return p.host.ask(ctx, id, m)
}

// run renews the lease until ctx ends, as often as nodes do.
func (p *peer) run(ctx context.Context) {
	for {
		if err := p.renew(0); errors.Is(err, protocol.ErrFinal) {
			p.reboot()
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-p.renewNow:
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// reboot is what a node does that was given up: it ends all and comes back.
func (p *peer) reboot() {
	p.host.kill()
	p.mu.Lock()
	var n int
	_, _ = fmt.Sscanf(p.id.Boot, "b%d", &n)
	p.id.Boot = fmt.Sprintf("b%d", n+1)
	p.hasLease, p.view, p.tenures = false, placementView{}, nil
	p.term++
	id := p.id
	p.mu.Unlock()
	p.tc.join(id)
}

// close ends the node in an orderly way.
func (p *peer) close() {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	p.host.drain(func(storeapi.Identity) bool { return true })
	for range 200 {
		if len(p.host.active()) == 0 {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	if left := p.host.active(); len(left) > 0 {
		p.t.Errorf("%v: not handed over in 20 s: %v", p.id, left)
	}
	p.host.kill()
	if err := p.grains.Wait(context.Background()); err != nil {
		p.t.Error(err)
	}
}

// withCluster runs a test on two nodes over one store; both have a lease and know the
// first view, which gives everything to n1.
func withCluster(t *testing.T, test func(t *testing.T, tc *testCluster, a, b *peer)) {
	t.Helper()
	withClusterVectors(t, "", test)
}

// withClusterVectors is pair whose new knowledge bases have their vectors there.
func withClusterVectors(t *testing.T, vectors string, test func(t *testing.T, tc *testCluster, a, b *peer)) {
	t.Helper()
	dir := embeddedtest.Folder(t)
	synctest.Test(t, func(t *testing.T) {
		disk, err := embedded.Open(t.Context(), embedded.Config{Dir: dir, CollectEvery: 1000 * time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		tc := newTestCluster(
			disk,
			"n1",
			protocol.NodeID{Name: "n1", Boot: "b1"},
			protocol.NodeID{Name: "n2", Boot: "b1"},
		)
		tc.newVectors = vectors
		peers := make(map[string]*peer)
		others := func(name string) *peer { return peers[name] }
		for _, name := range []string{"n1", "n2"} {
			peers[name] = newPeer(t, tc, name, others)
		}
		a, b := peers["n1"], peers["n2"]
		defer func() {
			a.close()
			b.close()
			time.Sleep(time.Minute) // what runs beside the mailboxes ends too
			synctest.Wait()
			if err := disk.Close(); err != nil {
				t.Errorf("close the store: %v", err)
			}
		}()
		for _, p := range []*peer{a, b} {
			if err := p.renew(0); err != nil {
				t.Fatal(err)
			}
		}
		test(t, tc, a, b)
	})
}
