package actors_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
)

// nemesis injects random faults into a testCluster. Store calls are delayed, rejected or lose their reply.
// Nodes are partitioned from the store, frozen, evicted and restarted, and grains are moved.
type nemesis struct {
	t  *testing.T
	tc *testCluster

	mu          sync.Mutex
	rng         *rand.Rand
	stopped     bool
	partitioned map[*peer]time.Time // until when each node cannot reach the store
	frozen      map[*peer]time.Time
	counts      map[string]int
}

func newNemesis(t *testing.T, tc *testCluster, seed uint64) *nemesis {
	return &nemesis{t: t, tc: tc, rng: rand.New(rand.NewPCG(seed, 7)), partitioned: make(map[*peer]time.Time),
		frozen: make(map[*peer]time.Time), counts: make(map[string]int)}
}

// injectedFault is what happens to one store call.
type injectedFault struct {
	before, after time.Duration
	rejected      bool // the call fails without effect
	lost          bool // the call takes effect, but its reply is lost
}

// decide picks the fault for one store call of p.
func (n *nemesis) decide(p *peer) injectedFault {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped {
		return injectedFault{}
	}
	f := injectedFault{
		before: time.Duration(n.rng.IntN(4)) * time.Millisecond,
		after:  time.Duration(n.rng.IntN(4)) * time.Millisecond,
	}
	now := time.Now()
	if until := n.frozen[p]; until.After(now) {
		f.before += until.Sub(now)
	}
	if n.partitioned[p].After(now) {
		if n.rng.IntN(2) == 0 {
			f.rejected = true
		} else {
			f.lost = true
		}
		return f
	}
	switch x := n.rng.IntN(1000); {
	case x < 10:
		f.lost = true
	case x < 20:
		f.rejected = true
	case x < 30:
		f.before += time.Duration(n.rng.IntN(4000)) * time.Millisecond
	case x < 40:
		f.after += time.Duration(n.rng.IntN(4000)) * time.Millisecond
	}
	return f
}

// hook returns the hook that injects faults into p's operations.
func (n *nemesis) hook(p *peer) hook {
	return func(o op, do func() error) error {
		f := n.decide(p)
		if err := wait(o.ctx, f.before); err != nil {
			return err // the operation has not started
		}
		if f.rejected {
			return storeapi.ErrUnavailable
		}
		err := do()
		if f.lost {
			n.count("answers lost")
			if o.name == "Append" && err == nil {
				return storeapi.ErrInDoubt
			}
			return storeapi.ErrUnavailable
		}
		if wait(o.ctx, f.after) != nil && o.name == "Append" && err == nil {
			return storeapi.ErrInDoubt
		}
		return err
	}
}

func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *nemesis) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[what]++
}

// run injects faults until ctx ends. After that, all operations run normally.
func (n *nemesis) run(ctx context.Context, grains []storeapi.Identity, peers ...*peer) {
	for wait(ctx, n.pause()) == nil {
		n.mu.Lock()
		x, p := n.rng.IntN(100), peers[n.rng.IntN(len(peers))]
		id := grains[n.rng.IntN(len(grains))]
		d := time.Duration(n.rng.IntN(5000)) * time.Millisecond
		n.mu.Unlock()
		switch {
		case x < 50:
			n.count("moves")
			n.tc.place(id, p.name())
		case x < 70:
			n.count("cuts")
			n.partition(p, d)
		case x < 90:
			n.count("freezes")
			n.mu.Lock()
			n.frozen[p] = time.Now().Add(d)
			n.mu.Unlock()
		default:
			n.count("kills")
			p.reboot()
			p.faults.onAll(n.hook(p))
		}
	}
	n.mu.Lock()
	n.stopped = true
	n.mu.Unlock()
}

func (n *nemesis) pause() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(100+n.rng.IntN(1200)) * time.Millisecond
}

// partition cuts p off from the store for d, which may be long enough for its lease to expire.
func (n *nemesis) partition(p *peer, d time.Duration) {
	n.mu.Lock()
	n.partitioned[p] = time.Now().Add(d)
	n.mu.Unlock()
	p.setPartitioned(true)
	time.AfterFunc(d, func() { p.setPartitioned(false) })
}

// onAll sets the hook of all operations that have none of their own.
func (f *faults) onAll(h hook) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.defaultHook = h
}

func (p *peer) setPartitioned(on bool) {
	p.mu.Lock()
	p.partitioned = on
	p.mu.Unlock()
}

func (p *peer) name() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.id.Name
}

// tenantIdentity identifies the grain of the test's tenant.
func tenantIdentity() storeapi.Identity {
	return storeapi.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant}
}
