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

// PermitPool are what this node has of the tenants' limits of concurrent processing: every
// run holds one while it works. The tenant grants them durably, to a node as a whole, and
// the node divides them among its knowledge bases, see [tenantPermits.next].
//
// A grant lasts for a while from when it was last asked for and answered. A node that
// cannot renew it stops the runs before the tenant may give their places to others.
type PermitPool struct {
	cfg     PoolConfig
	mu      sync.Mutex
	seq     int64
	tenants map[PermitKey]*tenantPermits
	ended   bool
	asks    sync.WaitGroup // questions under way
}

// PermitKey is a tenant, and the life of this node its knowledge bases were acquired in.
type PermitKey struct{ tenant, holder string }

type tenantPermits struct {
	granted, share int64 // share: what other nodes leave to this one
	limit          int64 // of the tenant
	until          time.Time
	running        map[*Permit]struct{}
	leaving        *Permit         // the last that made way, until it is given back
	waiting        []*permitWaiter // by time of arrival, or of their last place
	full           bool            // the tenant's limit is used up, as far as was told
	asking         bool
	idle           bool // nothing runs or waits since the last look
	timer          *time.Timer
}

// Permit is the right of one run to work.
type Permit struct {
	of   *PermitPool
	key  PermitKey
	kb   string
	most int     // places the knowledge base may have
	need kb.Need // what the document lacks
	lost func()  // it is gone: the run must end
	held bool
}

const (
	PermitTTL    = 15 * time.Second // a grant without word of the node ends
	permitMargin = time.Second      // the node gives it up so much earlier
	permitRenew  = PermitTTL / 3
	permitRetry  = 500 * time.Millisecond // between two questions while somebody waits
	permitLinger = time.Second            // places nobody uses are kept this long at least
	permitOffer  = time.Second            // a knowledge base that does not take its turn loses it
)

// PoolConfig configures a [PermitPool].
type PoolConfig struct {
	// Lease asks a tenant for permits and reports those in use.
	Lease func(ctx context.Context, tenant string, q *nodev1.LeasePlaces) (*nodev1.PlaceLease, error)
	// SingleNode names this process if the node shares its store with no other, whose fences name no incarnation.
	SingleNode string
	Logger     *slog.Logger
}

// NewPermitPool returns an empty pool. Call [PermitPool.Close] when the node stops.
func NewPermitPool(d PoolConfig) *PermitPool {
	return &PermitPool{cfg: d, tenants: make(map[PermitKey]*tenantPermits)}
}

// NewPermit returns a permit that is not held yet; [Permit.Acquire] waits for it.
func (p *PermitPool) NewPermit(key PermitKey, kbID string, n kb.Need, most int, lost func()) *Permit {
	return &Permit{of: p, key: key, kb: kbID, most: most, need: n, lost: lost}
}

// Close waits until no question is under way, and asks none any more. Each takes permitRenew at most.
func (p *PermitPool) Close() {
	p.mu.Lock()
	p.ended = true
	for _, t := range p.tenants {
		if t.timer != nil {
			t.timer.Stop()
		}
	}
	p.mu.Unlock()
	p.asks.Wait()
}

// Key names a tenant and the life of this node that has its knowledge base.
func (p *PermitPool) Key(tenant, node string) PermitKey {
	if p.cfg.SingleNode != "" {
		return PermitKey{tenant, p.cfg.SingleNode}
	}
	return PermitKey{tenant, node}
}

// tenant is what is known of a tenant; it is made when there is nothing.
func (p *PermitPool) tenant(key PermitKey) *tenantPermits {
	t := p.tenants[key]
	if t == nil {
		t = &tenantPermits{running: make(map[*Permit]struct{})}
		p.tenants[key] = t
	}
	return t
}

// TryAcquire gives a place for a document, or nil: then the asker should say what it wants. It
// never blocks.
func (p *PermitPool) TryAcquire(key PermitKey, a Requester, n kb.Need, most int, lost func()) *Permit {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	now := time.Now()
	free := t.free(now)
	if t.room(now) <= 0 || !t.accept(a, n) && (free <= 0 || !t.turn(a, n, most)) {
		return nil
	}
	pl := &Permit{of: p, key: key, kb: a.KB, most: most, need: n, lost: lost, held: true}
	t.running[pl] = struct{}{}
	return pl
}

// SetDemand says how many documents of an asker wait from now on; wake is called when there may
// be a place for one.
func (p *PermitPool) SetDemand(key PermitKey, a Requester, most int, w Demand, wake func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	at := t.find(a)
	switch {
	case w.Sum() == 0 && at >= 0:
		t.waiting = slices.Delete(t.waiting, at, at+1)
	case w.Sum() == 0:
	case at >= 0:
		*t.waiting[at] = permitWaiter{Requester: a, most: most, wants: w, wake: wake}
	default:
		t.waiting = append(t.waiting, &permitWaiter{Requester: a, most: most, wants: w, wake: wake})
	}
	t.offer(time.Now())
	p.look(key, t)
}

// Leased tells whether places are to be had of a tenant: who waits then waits for others.
func (p *PermitPool) Leased(key PermitKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[key]
	return t != nil && time.Now().Before(t.until)
}

// Running counts the runs of a tenant.
func (p *PermitPool) Running(key PermitKey) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.tenants[key]; t != nil {
		return len(t.running)
	}
	return 0
}

// room is how many runs may begin.
func (t *tenantPermits) room(now time.Time) int64 {
	if !now.Before(t.until) {
		return 0
	}
	return min(t.granted, t.share) - int64(len(t.running))
}

// free is room that nobody was offered.
func (t *tenantPermits) free(now time.Time) int64 {
	// Who does not take its turn waits no more: it was woken, and asks again if it is still there.
	t.waiting = slices.DeleteFunc(t.waiting, func(w *permitWaiter) bool {
		return w.offered != kb.NeedNothing && !now.Before(w.until)
	})
	return t.room(now) - t.offers()
}

// offer tells those whose turn it is that there are places.
func (t *tenantPermits) offer(now time.Time) {
	for t.free(now) > 0 {
		w, n := t.next()
		if w == nil {
			return
		}
		w.offered, w.until = n, now.Add(permitOffer)
		w.wake()
	}
}

// wanted is what the tenant's knowledge bases here could use.
func (t *tenantPermits) wanted() int64 {
	l := t.loads()
	n := l.all.sum()
	for _, w := range t.waiting {
		more := w.wants.Sum()
		if w.offered != kb.NeedNothing {
			more--
		}
		n += max(0, min(more, w.most-l.of[w.KB].sum()))
	}
	return int64(n)
}

// Release gives a place back. It may be called twice.
func (pl *Permit) Release() {
	p := pl.of
	p.mu.Lock()
	defer p.mu.Unlock()
	if !pl.held {
		return
	}
	pl.held = false
	t := p.tenants[pl.key]
	if t == nil {
		return
	}
	delete(t.running, pl)
	if t.leaving == pl {
		t.leaving = nil
	}
	now := time.Now()
	t.offer(now)
	p.look(pl.key, t)
}

// Acquire waits until the run has its place: at its first start it has, and after a crash
// it waits like everybody.
func (pl *Permit) Acquire(ctx context.Context) error {
	self := Requester{pl.kb, pl}
	for {
		pl.of.mu.Lock()
		held := pl.held
		pl.of.mu.Unlock()
		if held {
			return ctx.Err()
		}
		if got := pl.of.TryAcquire(pl.key, self, pl.need, pl.most, pl.lost); got != nil {
			pl.adopt(got)
			continue
		}
		woken := make(chan struct{}, 1)
		var one Demand
		one[pl.need] = 1
		pl.of.SetDemand(pl.key, self, pl.most, one, func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
		select {
		case <-woken:
		case <-ctx.Done():
			pl.of.SetDemand(pl.key, self, pl.most, Demand{}, nil)
			return ctx.Err()
		}
	}
}

// adopt takes over what another place holds.
func (pl *Permit) adopt(got *Permit) {
	p := pl.of
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.tenants[pl.key]; t != nil && got.held {
		delete(t.running, got)
		t.running[pl] = struct{}{}
		pl.held, got.held = true, false
	}
}

// look decides whether the tenant is to be asked, and when to look again.
func (p *PermitPool) look(key PermitKey, t *tenantPermits) {
	switch {
	case t.asking:
	case !t.full && t.wanted() > t.granted, time.Until(t.until) < PermitTTL-permitRenew && t.wanted() > 0:
		p.ask(key, t)
	default:
		p.later(key, t)
	}
}

// later looks again after a while.
func (p *PermitPool) later(key PermitKey, t *tenantPermits) {
	if p.ended {
		return
	}
	wait := permitRenew
	if len(t.waiting) > 0 {
		wait = permitRetry
	} else if len(t.running) == 0 || int64(len(t.running)) < t.granted {
		wait = permitLinger
	}
	if t.timer != nil {
		t.timer.Stop()
	}
	t.timer = time.AfterFunc(wait, func() { p.tick(key, t) })
}

// tick renews, asks for more, gives back what nobody uses, and ends what has lapsed.
func (p *PermitPool) tick(key PermitKey, t *tenantPermits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.tenants[key] != t || t.asking {
		return
	}
	if t.granted > 0 && !now.Before(t.until) {
		p.lapse(t)
	}
	t.offer(now)
	spare := t.granted > t.wanted() || t.granted > t.share
	switch {
	case t.wanted() == 0 && t.granted == 0:
		delete(p.tenants, key)
	case t.wanted() > t.granted, spare && t.idle, now.Sub(t.until.Add(-PermitTTL)) >= permitRenew:
		p.ask(key, t)
	default:
		t.idle = spare
		p.later(key, t)
	}
}

// lapse ends all runs: the tenant may give their places to others from now on.
func (p *PermitPool) lapse(t *tenantPermits) {
	t.granted, t.share = 0, 0
	p.cfg.Logger.Warn("places of processing have lapsed", "runs", len(t.running))
	for pl := range t.running {
		go pl.lost()
	}
}

// ask tells the tenant what is held and wanted.
func (p *PermitPool) ask(key PermitKey, t *tenantPermits) {
	if p.ended {
		return
	}
	t.asking, t.idle = true, false
	p.seq++
	t.granted = min(t.granted, max(int64(len(t.running))+t.offers(), min(t.share, t.wanted())))
	q := &nodev1.LeasePlaces{Holder: key.holder, Version: p.seq, Held: t.granted, Used: int64(len(t.running)), Want: t.wanted()}
	sent := time.Now()
	p.asks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), permitRenew)
		defer cancel()
		lease, err := p.cfg.Lease(ctx, key.tenant, q)
		p.answered(key, t, q, sent, lease, err)
	})
}

func (p *PermitPool) answered(key PermitKey, t *tenantPermits, q *nodev1.LeasePlaces, sent time.Time, a *nodev1.PlaceLease, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.asking = false
	now := time.Now()
	if err == nil && a != nil && a.GetVersion() == q.GetVersion() {
		t.granted, t.share, t.until = a.GetGranted(), a.GetShare(), sent.Add(a.GetTtl().AsDuration()-permitMargin)
		t.limit, t.full = a.GetLimit(), a.GetGranted() < q.GetWant()
	} else if err != nil {
		p.cfg.Logger.Debug("places of processing not had", "tenant", key.tenant, "error", err)
	}
	switch {
	case t.granted > 0 && !now.Before(t.until):
		p.lapse(t)
	case err == nil && a != nil && int64(len(t.running)) > t.granted:
		p.lapse(t) // the grant they run by had ended
	}
	t.offer(now)
	if t.granted == 0 && t.wanted() == 0 {
		delete(p.tenants, key)
		return
	}
	p.later(key, t)
}
