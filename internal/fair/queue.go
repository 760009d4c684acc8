package fair

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/waits"
)

// Config configures a [Queue].
type Config struct {
	// Name identifies the queue in errors, traces and metrics.
	Name waits.Resource
	// Slots is how many a tenant can hold at once. It must be positive.
	Slots int
	// Reserved is the number of further slots, which go only to tenants that hold none. Running work cannot be
	// interrupted, so a newcomer would otherwise wait for the end of another tenant's.
	Reserved int
	// Urgent is the number of slots beyond those, for turns with [Order.IsUrgent]. A tenant gets one of them.
	Urgent int
	// LeavesOne keeps a tenant from taking the last of Slots while others use the queue too.
	LeavesOne bool
	// MaxTurns limits the turns of one tenant, whatever their state. 0 means no limit.
	MaxTurns int
	// MaxHolding, if not nil, returns how many of Slots a tenant may hold, at least one.
	MaxHolding func(tenant string) int
	// ByArrival serves waiters in their order, whatever their tenants have used. It suits a queue that shows positions.
	ByArrival bool
}

// ForService returns the configuration of a queue for the calls that searches make to another server. They only wait
// for the network, so each core can keep several busy.
func ForService(name waits.Resource) Config {
	const callsPerCore, reservedPerCore = 8, 2

	cores := runtime.GOMAXPROCS(0)
	return Config{Name: name, Slots: callsPerCore * cores, Reserved: reservedPerCore * cores}
}

// Queue shares slots between tenants.
type Queue struct {
	cfg  Config
	gate *Gate // if not nil, it decides whether a slot is free

	mu         *sync.Mutex // that of the gate, if there is one
	users      recentTenants
	shares     map[string]*share
	backlogged []*share      // those with waiters, in order of arrival
	clock      time.Duration // virtual time of the last grant
	pruneAt    int           // the number of shares at which idle ones are dropped
	arrivals   int64         // numbers the waits
	stats      Stats
}

// share is the state of one tenant.
type share struct {
	tenant  string
	used    time.Duration // its virtual time
	average time.Duration // for which it holds a slot, as a moving average
	turns   int
	holding int
	waiters []*Turn
	groups  groups

	releasedAt time.Time
}

// virtualTime includes an estimate for the slots that are held. Otherwise one tenant would take all slots before its
// first is charged.
func (s *share) virtualTime() time.Duration { return s.used + time.Duration(s.holding)*s.average }

const (
	// firstEstimate is the assumed cost of a new tenant's requests.
	firstEstimate = time.Millisecond
	// averagedOver is about how many releases make up a tenant's average.
	averagedOver = 8
	// minShares is how many idle tenants keep their debt, at least.
	minShares = 256

	minRetryAfter = 100 * time.Millisecond
	maxRetryAfter = 30 * time.Second
)

// New returns an empty queue.
func New(cfg Config) *Queue {
	return &Queue{cfg: cfg, mu: new(sync.Mutex), shares: make(map[string]*share), pruneAt: minShares}
}

// FullError rejects a request of a tenant that has [Config.MaxTurns] already.
type FullError struct {
	Queue      string
	Limit      int
	RetryAfter time.Duration // until about half of them have ended
}

// Error implements error.
func (e *FullError) Error() string {
	return fmt.Sprintf("the tenant has %d requests in the %s queue", e.Limit, e.Queue)
}

// Enter admits a request without waiting. The turn holds no slot yet, and the caller must call [Turn.End]. The only
// error is a *[FullError].
func (q *Queue) Enter(ctx context.Context, tenant string) (*Turn, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	s := q.ensureShare(tenant)
	if q.cfg.MaxTurns > 0 && s.turns >= q.cfg.MaxTurns {
		q.stats.Rejected++
		backlog := time.Duration(s.turns) * s.average / time.Duration(max(1, s.holding))
		return nil, &FullError{
			Queue:      q.Name(),
			Limit:      q.cfg.MaxTurns,
			RetryAfter: min(max(backlog/2, minRetryAfter), maxRetryAfter),
		}
	}

	if q.cfg.LeavesOne {
		q.users.add(tenant)
	}

	s.turns++
	return &Turn{Context: ctx, queue: q, share: s}, nil
}

// Take is [Queue.Enter] followed by [Turn.Acquire]. After an error there is nothing to end.
func (q *Queue) Take(ctx context.Context, tenant string) (*Turn, error) {
	t, err := q.Enter(ctx, tenant)
	if err != nil {
		return nil, err
	}

	if err := t.Acquire(ctx); err != nil {
		t.End()
		return nil, err
	}
	return t, nil
}

func (q *Queue) ensureShare(tenant string) *share {
	if s := q.shares[tenant]; s != nil {
		return s
	}

	if len(q.shares) >= q.pruneAt {
		maps.DeleteFunc(q.shares, func(_ string, s *share) bool { return s.turns == 0 })
		q.pruneAt = max(minShares, 2*len(q.shares))
	}

	s := &share{tenant: tenant, average: firstEstimate}
	q.shares[tenant] = s
	return s
}

// mayTakeSlot reports whether a slot is free, and not reserved for other tenants.
func (q *Queue) mayTakeSlot(t *Turn) bool {
	s, free := t.share, q.cfg.Slots-q.stats.Holding

	switch {
	case q.gate != nil:
		return q.gate.admits(q, s)
	case t.order.Limit > 0 && s.holding >= t.order.Limit:
		return false
	case t.order.IsUrgent:
		return s.holding <= q.cfg.Slots && free+q.cfg.Reserved+q.cfg.Urgent > 0
	case s.holding == 0:
		return free+q.cfg.Reserved > 0
	case q.cfg.MaxHolding != nil && s.holding >= q.cfg.MaxHolding(s.tenant):
		return false
	case free == 1:
		return !q.users.hasNeighbor(s.tenant)
	}
	return free > 0
}

// tryGrant gives a turn a slot if that overtakes nobody. Tenants that wait while a slot is free may not take it.
func (q *Queue) tryGrant(t *Turn) bool {
	s := t.share
	if len(s.waiters) > 0 {
		return false
	}

	// A tenant keeps its debt, but saves nothing up while it does not wait.
	s.used = max(s.used, q.clock)

	// At a gate, a core can become free just because time has passed.
	if q.gate != nil && q.stats.Waiting > 0 || !q.mayTakeSlot(t) {
		return false
	}

	q.grant(t)
	return true
}

func (q *Queue) grant(t *Turn) {
	q.clock = max(q.clock, t.share.used)
	q.stats.Holding++
	t.share.holding++

	t.state = holding
	t.hasBegun = true
	t.since = time.Now()

	if g := t.group; g != nil {
		t.share.groups.clock = max(t.share.groups.clock, g.used)
		g.holding++
	}
	if q.gate != nil {
		q.gate.granted(t)
	}
}

// enqueue adds a waiter. Requests that have begun go before the tenant's new ones, because they hold memory.
func (q *Queue) enqueue(t *Turn) {
	s := t.share
	if len(s.waiters) == 0 {
		q.backlogged = append(q.backlogged, s)
	}

	at := len(s.waiters)
	for t.hasBegun && at > 0 && !s.waiters[at-1].hasBegun {
		at--
	}
	s.waiters = slices.Insert(s.waiters, at, t)
	q.stats.Waiting++
	q.arrivals++

	t.arrival = q.arrivals
	t.state = waiting
	t.since = time.Now()
	t.dequeued = make(chan struct{})
}

func (q *Queue) dequeue(t *Turn) {
	s := t.share
	at := slices.Index(s.waiters, t)
	s.waiters = slices.Delete(s.waiters, at, at+1)
	if len(s.waiters) == 0 {
		q.backlogged = slices.DeleteFunc(q.backlogged, func(other *share) bool { return other == s })
	}

	q.stats.Waiting--
	q.stats.Waits++
	q.stats.WaitTime += time.Since(t.since)

	t.state = idle
	close(t.dequeued)
}

// release charges a turn for its slot.
func (q *Queue) release(t *Turn) {
	s, took := t.share, time.Since(t.since)
	s.used += took
	s.average += (took - s.average) / averagedOver
	s.holding--
	s.releasedAt = time.Now()
	q.stats.Holding--
	q.stats.ReleasedAt = s.releasedAt

	t.used += took
	t.state = idle

	if g := t.group; g != nil {
		g.used += took
		g.holding--
	}
	if q.gate != nil {
		q.gate.released(t, took)
	}
}

// dispatch passes the free slots on. Those of a gate may go to another of its queues.
func (q *Queue) dispatch() {
	if q.gate != nil {
		q.gate.dispatch()
	} else {
		q.grantWaiters()
	}
}

func (q *Queue) grantWaiters() {
	for t := q.next(); t != nil; t = q.next() {
		q.dequeue(t)
		q.grant(t)
	}
}

// next returns a waiter of the least served tenant that may take a slot, or nil.
func (q *Queue) next() (best *Turn) {
	for _, s := range q.backlogged {
		if best != nil && !q.precedes(s, best.share) {
			continue
		}
		if t := s.next(); q.mayTakeSlot(t) {
			best = t
		}
	}
	return best
}

func (q *Queue) precedes(a, b *share) bool {
	if q.cfg.ByArrival {
		return a.waiters[0].arrival < b.waiters[0].arrival
	}
	return a.virtualTime() < b.virtualTime()
}

// Waiting returns how many turns of a tenant wait for a slot.
func (q *Queue) Waiting(tenant string) int {
	q.mu.Lock()
	defer q.mu.Unlock()

	if s := q.shares[tenant]; s != nil {
		return len(s.waiters)
	}
	return 0
}

// Stats are the gauges and counters of a queue.
type Stats struct {
	Holding, Waiting int           // turns
	Waits            int64         // that have ended
	WaitTime         time.Duration // their sum
	Rejected         int64         // requests
	ReleasedAt       time.Time     // when a slot last became free
}

// Name returns [Config.Name].
func (q *Queue) Name() string { return string(q.cfg.Name) }

// Stats reads the counters.
func (q *Queue) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.stats
}
