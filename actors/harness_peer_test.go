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
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
)

// peer is one node of a testCluster. It has grains, a host that runs them, a lease, and its own copy of the
// view.
type peer struct {
	t          *testing.T
	tc         *testCluster
	peerByName func(name string) *peer
	faults     *faults
	grains     *actors.Grains
	host       *host
	gateway    grain.Asker          // routes searches over replicas
	tune       func(*actors.Config) // applied by boot; may be nil
	slots      *sched.Slots

	mu            sync.Mutex
	id            protocol.NodeID
	view          placementView
	tenures       map[storeapi.Identity]protocol.Tenure
	renewedAt     time.Time // when the last successful renewal was sent
	hasLease      bool
	term          uint64
	viewRefreshes int
	closing       bool                     // the node is handing its grains over
	partitioned   bool                     // lease renewals cannot reach the store
	lastReadIndex map[string]proto.Message // by knowledge base; if not nil, replicas skip their revision check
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

// leaseValid reports whether the node may rely on its lease. After an expiry, the next renewal starts a new
// term.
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

// newPeer creates a node. It has no lease or view until renew or run is called.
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

// boot creates the node's faults, grains and host.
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
	p.slots = sched.NewSlots("", 3)
	deps := actors.Config{
		ReceiptKey: receiptKey(),
		Node:       p.id.Name,
		Asker:      grainAsker{p},
		Logger:     log,
		Storage: actors.Storage{
			Vectors:    &faultyPoints{p.tc.points, f},
			NewVectors: p.tc.newVectors,
			Receipts:   p.tc.store,
			Store:      &faultyStore{g, f, nil},
			Rewriter:   faultyRewriter{p.tc.store, f},
			Blobs:      &faultyBlobs{p.tc.store, f},
			Counters:   p.tc.store,
			Directory:  p.tc.store,
			TTLStore:   p.tc.store,
			Files:      &faultyFiles{p.tc.store, f},
			Chunks:     &faultyChunks{g, f},
		},
		Membership: actors.Membership{
			Owner:       p,
			Replicas:    p,
			MaxReplicas: 2,
			Format: func() int {
				if p.tc.firstFormat.Load() {
					return kb.FormatFirst
				}
				return kb.FormatNewest
			},
		},
		Ingestion: actors.Ingestion{
			Parser:  fakeParser{f},
			Fetcher: fakeFetcher{f},
			Slots:   p.slots,
		},
		Models: actors.Models{Embedder: fakeEmbedder{f: f}},
		Tuning: actors.Tuning{Jitter: func() float64 { return 0 }},
	}
	if p.tc.newModel {
		deps.Embedder, deps.LegacyEmbedder = fakeEmbedder{f, "/next"}, fakeEmbedder{f: f}
	}
	if p.tune != nil {
		p.tune(&deps)
	}
	p.grains = actors.New(deps)
	p.gateway = p.grains.UsingReplicas(p)
	p.host = newHost(p.grains)
}

// renew renews the lease once, and applies the view in the response. way delays the response.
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
		p.host.drain(
			func(id storeapi.Identity) bool { _, ok := p.Claim(id); return !ok && id.Kind != grain.KindReplica },
		)
		p.grains.Waker().Kick()
	}
	return nil
}

// applyView installs a newer view, and tracks since when each grain has had its placement.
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

// pending counts the active grains that the view places on another node.
func (p *peer) pending() int {
	n := 0
	for _, id := range p.host.active() {
		if p.view.owner(id) != p.id.Name && id.Kind != grain.KindReplica {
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

// isNotApplied reports whether a call may be resent, by the same check as package cluster.
func isNotApplied(err error) bool {
	var n interface{ NotApplied() bool }
	return errors.As(err, &n) && n.NotApplied()
}

// Ask implements grain.Asker. It sends m to the owner in this node's view, and retries until ctx ends as
// long as the call was not applied.
func (p *peer) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	ident := storeapi.Identity{Kind: kind, Tenant: tenant, ID: id}
	for wait := 5 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		p.mu.Lock()
		to := p.peerByName(p.view.owner(ident)) // nil until the node has a view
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

// serve handles a call from another peer or from this one.
func (p *peer) serve(ctx context.Context, id storeapi.Identity, m proto.Message) (proto.Message, error) {
	if _, ok := p.Claim(id); !ok {
		return nil, notPlacedError()
	}
	return p.host.ask(ctx, id, m)
}

// run renews the lease at a real node's interval until ctx ends.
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

// reboot stops all grains and rejoins as a new incarnation, as an evicted node does.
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

// close stops the node gracefully.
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

// withCluster runs a test on two nodes that share a store. Both have a lease and the first view, which
// places all grains on n1.
func withCluster(t *testing.T, test func(t *testing.T, tc *testCluster, a, b *peer)) {
	t.Helper()
	withClusterVectors(t, "", test)
}

// withClusterVectors is like withCluster, with a choice of vector store for new knowledge bases.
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
			time.Sleep(time.Minute) // lets background goroutines finish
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
