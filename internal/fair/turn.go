package fair

import (
	"context"
	"sync/atomic"
	"time"
)

type turnState uint8

const (
	idle turnState = iota
	waiting
	holding
	ended
)

// Turn is one request in a [Queue]. It is also the request's context, so that the code which is about to wait for
// something else can find it with [TurnOf] and release its slot. The methods that take or release a slot do nothing on
// a nil Turn.
type Turn struct {
	context.Context
	queue *Queue
	share *share

	waitCount atomic.Int32
	untraced  atomic.Int64 // nanoseconds, see maxWaitSpans

	// The queue's mutex guards the rest.
	order    Order
	group    *group // nil without an order
	state    turnState
	since    time.Time     // when it began to wait or to hold
	dequeued chan struct{} // closed when the wait ends
	arrival  int64         // the number of its wait
	hasBegun bool
	used     time.Duration
}

type (
	turnKey   struct{}
	tenantKey struct{}
)

// Value implements [context.Context].
func (t *Turn) Value(key any) any {
	switch key.(type) {
	case turnKey:
		return t
	case tenantKey:
		return t.share.tenant
	}
	return t.Context.Value(key)
}

// TurnOf returns the turn that a context is derived from, or nil.
func TurnOf(ctx context.Context) *Turn {
	t, _ := ctx.Value(turnKey{}).(*Turn)
	return t
}

// WithTenant names the tenant of a request that has no turn.
func WithTenant(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant)
}

// TenantOf returns the tenant to charge for a request, or "" for the server's own work. It proves no identity.
func TenantOf(ctx context.Context) string {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return tenant
}

// TryAcquire takes a slot if it need not wait for one, and reports whether the turn holds one.
func (t *Turn) TryAcquire() bool {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	return t.state == holding || t.state == idle && t.queue.tryGrant(t)
}

// Acquire waits for a slot until ctx ends. It does nothing if the turn holds one already.
func (t *Turn) Acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil || t == nil {
		return err
	}

	dequeued := t.Join()
	if dequeued == nil {
		return nil
	}

	defer t.recordWait(ctx, time.Now())

	select {
	case <-dequeued:
		return nil
	case <-ctx.Done():
		t.Release() // the slot may have been granted meanwhile
		return ctx.Err()
	}
}

// maxWaitSpans is how many waits of a turn get a span each. Background work waits hundreds of times a second, so the
// rest are summed up in one.
const maxWaitSpans = 4

func (t *Turn) recordWait(ctx context.Context, began time.Time) {
	resource, took := t.queue.cfg.Name, time.Since(began)
	resource.Count(took)

	if t.waitCount.Add(1) <= maxWaitSpans {
		resource.Trace(ctx, took)
	} else {
		t.untraced.Add(int64(took))
	}
}

// Join begins the wait for a slot, and returns a channel that is closed when it ends. It returns nil if there is
// nothing to wait for.
func (t *Turn) Join() <-chan struct{} {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	if t.state != idle || q.tryGrant(t) {
		return nil
	}

	// It may still go before those who wait.
	q.enqueue(t)
	q.dispatch()
	if t.state == holding {
		return nil
	}
	return t.dequeued
}

// Position returns the turn's place among the waiters in order of arrival, from 1. It is 0 if the turn does not wait.
func (t *Turn) Position() (position int) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()

	if t.state != waiting {
		return 0
	}

	for _, s := range t.queue.backlogged {
		for _, other := range s.waiters {
			if other.arrival <= t.arrival {
				position++
			}
		}
	}
	return position
}

// Release gives up the turn's slot or its wait, and reports whether it held a slot.
func (t *Turn) Release() (held bool) {
	if t == nil {
		return false
	}

	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	return t.stop()
}

func (t *Turn) stop() (held bool) {
	held = t.state == holding
	if held {
		t.queue.release(t)
		t.queue.dispatch()
	} else if t.state == waiting {
		t.queue.dequeue(t)
	}
	return held
}

// Yield lets others go first, also the tenant's new requests. Long work calls it between its steps.
func (t *Turn) Yield(ctx context.Context) error {
	if !t.Release() {
		return ctx.Err()
	}

	t.queue.mu.Lock()
	t.hasBegun = false
	t.queue.mu.Unlock()
	return t.Acquire(ctx)
}

// AddUse adds the time that the request has computed in another queue to the result of [Turn.End].
func (t *Turn) AddUse(d time.Duration) {
	if t == nil {
		return
	}

	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.used += d
}

func (t *Turn) usedSoFar() time.Duration {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	return t.used
}

// End leaves the queue, and returns for how long the turn has held a slot. It is idempotent.
func (t *Turn) End() (used time.Duration) {
	if rest := t.untraced.Swap(0); rest > 0 {
		t.queue.cfg.Name.Trace(t.Context, time.Duration(rest))
	}

	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()

	if t.state != ended {
		t.stop()
		t.state = ended
		t.share.turns--
		if t.group != nil {
			t.group.turns--
		}
	}
	return t.used
}

// Paused is a request that has given up its slot for the time of a wait.
type Paused struct{ turn *Turn }

// Pause releases the slot of a request, if it holds one:
//
//	defer fair.Pause(ctx).Resume()
func Pause(ctx context.Context) Paused {
	if t := TurnOf(ctx); t.Release() {
		return Paused{t}
	}
	return Paused{}
}

// Resume waits for the slot again. The caller must hold no lock that others wait for with their slots. A request that
// is canceled goes on without a slot, and ends when it next checks its context.
func (p Paused) Resume() {
	if p.turn != nil {
		_ = p.turn.Acquire(p.turn)
	}
}
