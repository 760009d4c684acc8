package actors

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// places are what this node has of the tenants' limits of concurrent processing: every
// run holds one while it works. The tenant grants them durably, to a node as a whole, and
// the node divides them among its knowledge bases, see [tenantPlaces.next].
//
// A grant lasts for a while from when it was last asked for and answered. A node that
// cannot renew it stops the runs before the tenant may give their places to others.
type places struct {
	deps    *Deps
	boot    string // this process, where lives of nodes have no names
	mu      sync.Mutex
	seq     int64
	tenants map[placeKey]*tenantPlaces
	ended   bool
	asks    sync.WaitGroup // questions under way
}

// placeKey is a tenant, and the life of this node its knowledge bases were acquired in.
type placeKey struct{ tenant, holder string }

type tenantPlaces struct {
	granted, share int64 // share: what other nodes leave to this one
	limit          int64 // of the tenant
	until          time.Time
	running        map[*place]struct{}
	leaving        *place         // the last that made way, until it is given back
	waiting        []*placeWaiter // by time of arrival, or of their last place
	full           bool           // the tenant's limit is used up, as far as was told
	asking         bool
	idle           bool // nothing runs or waits since the last look
	timer          *time.Timer
}

// place is the right of one run to work.
type place struct {
	of   *places
	key  placeKey
	kb   string
	most int     // places the knowledge base may have
	need kb.Need // what the document lacks
	lost func()  // it is gone: the run must end
	held bool
}

const (
	placeTTL    = 15 * time.Second // a grant without word of the node ends
	placeMargin = time.Second      // the node gives it up so much earlier
	placeRenew  = placeTTL / 3
	placeAgain  = 500 * time.Millisecond // between two questions while somebody waits
	placeLinger = time.Second            // places nobody uses are kept this long at least
	placeOffer  = time.Second            // a knowledge base that does not take its turn loses it
)

func newPlaces(d *Deps) *places {
	return &places{deps: d, boot: uuid.NewString(), tenants: make(map[placeKey]*tenantPlaces)}
}

// end waits until no question is under way, and asks none any more. Each takes placeRenew at most.
func (p *places) end() {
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

// key names a tenant and the life of this node that has its knowledge base.
func (p *places) key(tenant, node string) placeKey {
	if p.deps.lone {
		return placeKey{tenant, p.deps.Node + "#" + p.boot}
	}
	return placeKey{tenant, node}
}

// tenant is what is known of a tenant; it is made when there is nothing.
func (p *places) tenant(key placeKey) *tenantPlaces {
	t := p.tenants[key]
	if t == nil {
		t = &tenantPlaces{running: make(map[*place]struct{})}
		p.tenants[key] = t
	}
	return t
}

// take gives a place for a document, or nil: then the asker should say what it wants. It
// never blocks.
func (p *places) take(key placeKey, a asker, n kb.Need, most int, lost func()) *place {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	now := time.Now()
	free := t.free(now)
	if t.room(now) <= 0 || !t.accept(a, n) && (free <= 0 || !t.turn(a, n, most)) {
		return nil
	}
	pl := &place{of: p, key: key, kb: a.kb, most: most, need: n, lost: lost, held: true}
	t.running[pl] = struct{}{}
	return pl
}

// want says how many documents of an asker wait from now on; wake is called when there may
// be a place for one.
func (p *places) want(key placeKey, a asker, most int, w wants, wake func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenant(key)
	at := t.find(a)
	switch {
	case w.sum() == 0 && at >= 0:
		t.waiting = slices.Delete(t.waiting, at, at+1)
	case w.sum() == 0:
	case at >= 0:
		*t.waiting[at] = placeWaiter{asker: a, most: most, wants: w, wake: wake}
	default:
		t.waiting = append(t.waiting, &placeWaiter{asker: a, most: most, wants: w, wake: wake})
	}
	t.offer(time.Now())
	p.look(key, t)
}

// leased tells whether places are to be had of a tenant: who waits then waits for others.
func (p *places) leased(key placeKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[key]
	return t != nil && time.Now().Before(t.until)
}

// running counts the runs of a tenant.
func (p *places) running(key placeKey) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.tenants[key]; t != nil {
		return len(t.running)
	}
	return 0
}

// room is how many runs may begin.
func (t *tenantPlaces) room(now time.Time) int64 {
	if !now.Before(t.until) {
		return 0
	}
	return min(t.granted, t.share) - int64(len(t.running))
}

// free is room that nobody was offered.
func (t *tenantPlaces) free(now time.Time) int64 {
	// Who does not take its turn waits no more: it was woken, and asks again if it is still there.
	t.waiting = slices.DeleteFunc(t.waiting, func(w *placeWaiter) bool {
		return w.offered != kb.NeedNothing && !now.Before(w.until)
	})
	return t.room(now) - t.offers()
}

// offer tells those whose turn it is that there are places.
func (t *tenantPlaces) offer(now time.Time) {
	for t.free(now) > 0 {
		w, n := t.next()
		if w == nil {
			return
		}
		w.offered, w.until = n, now.Add(placeOffer)
		w.wake()
	}
}

// wanted is what the tenant's knowledge bases here could use.
func (t *tenantPlaces) wanted() int64 {
	l := t.loads()
	n := l.all.sum()
	for _, w := range t.waiting {
		more := w.wants.sum()
		if w.offered != kb.NeedNothing {
			more--
		}
		n += max(0, min(more, w.most-l.of[w.kb].sum()))
	}
	return int64(n)
}

// release gives a place back. It may be called twice.
func (pl *place) release() {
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

// enter waits until the run has its place: at its first start it has, and after a crash
// it waits like everybody.
func (pl *place) enter(ctx context.Context) error {
	self := asker{pl.kb, pl}
	for {
		pl.of.mu.Lock()
		held := pl.held
		pl.of.mu.Unlock()
		if held {
			return ctx.Err()
		}
		if got := pl.of.take(pl.key, self, pl.need, pl.most, pl.lost); got != nil {
			pl.adopt(got)
			continue
		}
		woken := make(chan struct{}, 1)
		var one wants
		one[pl.need] = 1
		pl.of.want(pl.key, self, pl.most, one, func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
		select {
		case <-woken:
		case <-ctx.Done():
			pl.of.want(pl.key, self, pl.most, wants{}, nil)
			return ctx.Err()
		}
	}
}

// adopt takes over what another place holds.
func (pl *place) adopt(got *place) {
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
func (p *places) look(key placeKey, t *tenantPlaces) {
	switch {
	case t.asking:
	case !t.full && t.wanted() > t.granted, time.Until(t.until) < placeTTL-placeRenew && t.wanted() > 0:
		p.ask(key, t)
	default:
		p.later(key, t)
	}
}

// later looks again after a while.
func (p *places) later(key placeKey, t *tenantPlaces) {
	if p.ended {
		return
	}
	wait := placeRenew
	if len(t.waiting) > 0 {
		wait = placeAgain
	} else if len(t.running) == 0 || int64(len(t.running)) < t.granted {
		wait = placeLinger
	}
	if t.timer != nil {
		t.timer.Stop()
	}
	t.timer = time.AfterFunc(wait, func() { p.tick(key, t) })
}

// tick renews, asks for more, gives back what nobody uses, and ends what has lapsed.
func (p *places) tick(key placeKey, t *tenantPlaces) {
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
	case t.wanted() > t.granted, spare && t.idle, now.Sub(t.until.Add(-placeTTL)) >= placeRenew:
		p.ask(key, t)
	default:
		t.idle = spare
		p.later(key, t)
	}
}

// lapse ends all runs: the tenant may give their places to others from now on.
func (p *places) lapse(t *tenantPlaces) {
	t.granted, t.share = 0, 0
	p.deps.Logger.Warn("places of processing have lapsed", "runs", len(t.running))
	for pl := range t.running {
		go pl.lost()
	}
}

// ask tells the tenant what is held and wanted.
func (p *places) ask(key placeKey, t *tenantPlaces) {
	if p.ended {
		return
	}
	t.asking, t.idle = true, false
	p.seq++
	t.granted = min(t.granted, max(int64(len(t.running))+t.offers(), min(t.share, t.wanted())))
	q := &nodev1.LeasePlaces{Holder: key.holder, Version: p.seq, Held: t.granted, Used: int64(len(t.running)), Want: t.wanted()}
	sent := time.Now()
	p.asks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), placeRenew)
		defer cancel()
		r, err := p.deps.Asker.Ask(ctx, KindTenant, key.tenant, key.tenant, &nodev1.TenantCall{
			Header:    &nodev1.Header{Tenant: key.tenant, Principal: system.principal, Internal: true},
			Operation: &nodev1.TenantCall_LeasePlaces{LeasePlaces: q}})
		reply, _ := r.(*nodev1.TenantReply)
		p.answered(key, t, q, sent, reply.GetPlaceLease(), err)
	})
}

func (p *places) answered(key placeKey, t *tenantPlaces, q *nodev1.LeasePlaces, sent time.Time, a *nodev1.PlaceLease, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.asking = false
	now := time.Now()
	if err == nil && a != nil && a.GetVersion() == q.GetVersion() {
		t.granted, t.share, t.until = a.GetGranted(), a.GetShare(), sent.Add(a.GetTtl().AsDuration()-placeMargin)
		t.limit, t.full = a.GetLimit(), a.GetGranted() < q.GetWant()
	} else if err != nil {
		p.deps.Logger.Debug("places of processing not had", "tenant", key.tenant, "error", err)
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
