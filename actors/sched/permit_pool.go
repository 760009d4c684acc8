package sched

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// PermitPool holds this node's share of each tenant's concurrency limit. Every run holds a permit while it
// works. The tenant durably leases permits to the node as a whole, and the pool divides them among the
// node's knowledge bases.
//
// A lease lasts for [PermitTTL] from when its last successful request was sent. A node that cannot renew
// it stops its runs before the tenant may grant the permits to another node.
type PermitPool struct {
	cfg      PoolConfig
	mu       sync.Mutex
	seq      int64
	tenants  map[PermitKey]*tenantPermits
	closed   bool
	requests sync.WaitGroup // lease requests in flight
}

// PermitKey identifies a tenant, and the node incarnation that acquired its knowledge bases.
type PermitKey struct{ tenant, holder string }

// tenantPermits is one tenant's lease and queue. The pool's mutex guards it.
type tenantPermits struct {
	granted, share int64 // leased permits, and the fair share that other nodes leave to this one
	limit          int64 // the tenant's cluster-wide limit
	until          time.Time
	running        map[*Permit]struct{}
	yielding       *Permit         // the run that is yielding, until it releases its permit
	waiting        []*permitWaiter // in order of arrival, or of their last permit
	exhausted      bool            // the last lease granted less than was requested
	requesting     bool
	idle           bool // permits were spare at the last tick
	timer          *time.Timer
}

// Permit entitles one run to work.
type Permit struct {
	pool    *PermitPool
	key     PermitKey
	kb      string
	maxRuns int             // concurrency limit of the knowledge base
	need    kb.PendingStage // the stage that the document needs next
	lost    func()          // called if the lease expires; it must stop the run
	held    bool
}

const (
	// PermitTTL is the lifetime of a lease that is not renewed.
	PermitTTL = 15 * time.Second

	leaseMargin   = time.Second // the node treats a lease as expired this much earlier
	renewInterval = PermitTTL / 3
	retryInterval = 500 * time.Millisecond // between lease requests while a requester waits
	lingerTime    = time.Second            // minimum time that unused permits are kept
	offerTimeout  = time.Second            // an offer that is not accepted in this time is withdrawn
)

// PoolConfig configures a [PermitPool].
type PoolConfig struct {
	// Lease asks a tenant for permits and reports those in use.
	Lease func(ctx context.Context, tenant string, q *nodev1.LeasePlaces) (*nodev1.PlaceLease, error)
	// SingleNode identifies this process if it runs without a cluster. Fences then name no incarnation.
	SingleNode string
	Logger     *slog.Logger
}

// NewPermitPool returns an empty pool. Call [PermitPool.Close] when the node stops.
func NewPermitPool(cfg PoolConfig) *PermitPool {
	return &PermitPool{cfg: cfg, tenants: make(map[PermitKey]*tenantPermits)}
}

// NewPermit returns a permit that is not held yet; [Permit.Acquire] waits for it.
func (p *PermitPool) NewPermit(key PermitKey, kbID string, n kb.PendingStage, maxRuns int, lost func()) *Permit {
	return &Permit{pool: p, key: key, kb: kbID, maxRuns: maxRuns, need: n, lost: lost}
}

// Close stops making lease requests and waits for those in flight. Each takes at most renewInterval.
func (p *PermitPool) Close() {
	p.mu.Lock()
	p.closed = true
	for _, t := range p.tenants {
		if t.timer != nil {
			t.timer.Stop()
		}
	}
	p.mu.Unlock()
	p.requests.Wait()
}

// Key returns the key for a tenant and the node incarnation that owns its knowledge base.
func (p *PermitPool) Key(tenant, node string) PermitKey {
	if p.cfg.SingleNode != "" {
		return PermitKey{tenant, p.cfg.SingleNode}
	}
	return PermitKey{tenant, node}
}

// tenant returns the state of a tenant, and creates it if needed. The caller holds p.mu.
func (p *PermitPool) tenant(key PermitKey) *tenantPermits {
	t := p.tenants[key]
	if t == nil {
		t = &tenantPermits{running: make(map[*Permit]struct{})}
		p.tenants[key] = t
	}
	return t
}

// TryAcquire returns a permit for a document without blocking. If it returns nil, the requester should
// call [PermitPool.SetDemand].
func (p *PermitPool) TryAcquire(key PermitKey, a Requester, n kb.PendingStage, maxRuns int, lost func()) *Permit {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	now := time.Now()
	free := t.unoffered(now)
	if t.capacity(now) <= 0 || !t.accept(a, n) && (free <= 0 || !t.isNext(a, n, maxRuns)) {
		return nil
	}
	permit := &Permit{pool: p, key: key, kb: a.KB, maxRuns: maxRuns, need: n, lost: lost, held: true}
	t.running[permit] = struct{}{}
	return permit
}

// SetDemand sets how many documents of a requester are waiting. The pool calls wake when a permit may be
// available. wake runs under the pool's lock and must not block.
func (p *PermitPool) SetDemand(key PermitKey, a Requester, maxRuns int, w Demand, wake func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	at := t.find(a)
	switch {
	case w.Sum() == 0 && at >= 0:
		t.waiting = slices.Delete(t.waiting, at, at+1)
	case w.Sum() == 0:
	case at >= 0:
		*t.waiting[at] = permitWaiter{Requester: a, maxRuns: maxRuns, demand: w, wake: wake}
	default:
		t.waiting = append(t.waiting, &permitWaiter{Requester: a, maxRuns: maxRuns, demand: w, wake: wake})
	}
	t.offer(time.Now())
	p.reconcile(key, t)
}

// HasLease reports whether the node has a valid lease from the tenant. If so, waiters are waiting for other
// runs and not for the tenant.
func (p *PermitPool) HasLease(key PermitKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[key]
	return t != nil && time.Now().Before(t.until)
}

// Running returns the number of a tenant's permits in use on this node.
func (p *PermitPool) Running(key PermitKey) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.tenants[key]; t != nil {
		return len(t.running)
	}
	return 0
}

// capacity returns how many more runs the lease allows.
func (t *tenantPermits) capacity(now time.Time) int64 {
	if !now.Before(t.until) {
		return 0
	}
	return min(t.granted, t.share) - int64(len(t.running))
}

// unoffered returns the capacity that is not reserved for a waiter.
func (t *tenantPermits) unoffered(now time.Time) int64 {
	// Drop waiters whose offer timed out. They were woken, and will ask again if they still exist.
	t.waiting = slices.DeleteFunc(t.waiting, func(w *permitWaiter) bool {
		return w.offered != kb.PendingNone && !now.Before(w.until)
	})
	return t.capacity(now) - t.offeredCount()
}

// offer reserves free permits for the next waiters and wakes them.
func (t *tenantPermits) offer(now time.Time) {
	for t.unoffered(now) > 0 {
		w, n := t.next()
		if w == nil {
			return
		}
		w.offered, w.until = n, now.Add(offerTimeout)
		w.wake()
	}
}

// demand returns how many permits the tenant's knowledge bases on this node could use.
func (t *tenantPermits) demand() int64 {
	l := t.runCounts()
	n := l.all.sum()
	for _, w := range t.waiting {
		more := w.demand.Sum()
		if w.offered != kb.PendingNone {
			more--
		}
		n += max(0, min(more, w.maxRuns-l.byKB[w.KB].sum()))
	}
	return int64(n)
}

// Release returns the permit to the pool. It is idempotent.
func (permit *Permit) Release() {
	p := permit.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !permit.held {
		return
	}
	permit.held = false
	t := p.tenants[permit.key]
	if t == nil {
		return
	}
	delete(t.running, permit)
	if t.yielding == permit {
		t.yielding = nil
	}
	now := time.Now()
	t.offer(now)
	p.reconcile(permit.key, t)
}

// Acquire waits until the permit is held. A permit from TryAcquire is held already. After a crash released
// it, the run queues like any other requester.
func (permit *Permit) Acquire(ctx context.Context) error {
	self := Requester{KB: permit.kb, run: permit}
	for {
		permit.pool.mu.Lock()
		held := permit.held
		permit.pool.mu.Unlock()
		if held {
			return ctx.Err()
		}
		if got := permit.pool.TryAcquire(permit.key, self, permit.need, permit.maxRuns, permit.lost); got != nil {
			permit.adopt(got)
			continue
		}
		woken := make(chan struct{}, 1)
		var one Demand
		one[permit.need] = 1
		permit.pool.SetDemand(permit.key, self, permit.maxRuns, one, func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
		select {
		case <-woken:
		case <-ctx.Done():
			permit.pool.SetDemand(permit.key, self, permit.maxRuns, Demand{}, nil)
			return ctx.Err()
		}
	}
}

// Borrow waits for a further permit for the same run, until its knowledge base has fewer than maxRuns. Documents that
// are not searchable yet go first.
func (permit *Permit) Borrow(ctx context.Context, maxRuns int) (release func(), err error) {
	further := permit.pool.NewPermit(permit.key, permit.kb, kb.PendingReindex, maxRuns, permit.lost)
	if err := further.Acquire(ctx); err != nil {
		further.Release()
		return nil, err
	}
	return further.Release, nil
}

// adopt transfers what got holds to this permit.
func (permit *Permit) adopt(got *Permit) {
	p := permit.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.tenants[permit.key]; t != nil && got.held {
		delete(t.running, got)
		t.running[permit] = struct{}{}
		permit.held, got.held = true, false
	}
}
