package sandbox

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// workerLimit bounds the jobs that run at a time. If there are several workers, one tenant gets at
// most all but one, so that its slow files do not block other tenants.
//
// Jobs of one class are otherwise served in order of arrival. Fairness is the caller's concern: a server's jobs
// each hold a processing slot while they wait for another tenant's.
//
// A scan may take an hour, so it also needs a turn, of which there are as many as workers. While scans with turns have
// all workers, there is one spare worker. Only those scans give up their slots while they have a worker, so a job that
// waits with its slot always waits for one that can proceed.
type workerLimit struct {
	size            int
	waitingRequests atomic.Int32 // for a worker or a call of OCR

	mu        sync.Mutex
	tenants   map[string]*tenantLimit // only tenants with running or waiting jobs
	workers   []*claim                // that have one
	turns     int                     // in use
	forWorker []*claim                // waiters, in order of arrival
	forTurn   []*claim
}

type tenantLimit struct {
	tokens chan struct{} // one token for each job that is running, or waiting for a worker or a turn

	// workerLimit.mu guards the rest.
	jobs  int // reference count
	turns int
}

// claim is what one job holds of a [workerLimit], or waits for. It belongs to one goroutine.
type claim struct {
	limit    *workerLimit
	name     string // of the tenant
	tenant   *tenantLimit
	yield    func(wait func() error) error
	task     *fair.Task // nil for a request
	paused   fair.Paused
	granted  chan struct{} // ends a wait for a worker or a turn
	hasToken bool
	hasTurn  bool // guarded by workerLimit.mu
}

func newWorkerLimit(workers int) *workerLimit {
	return &workerLimit{size: workers, tenants: make(map[string]*tenantLimit)}
}

// acquire waits for a worker until ctx is done. Release the claim once when the job ends. A job that waits for its
// tenant's other jobs does so within yield, unless that is nil.
func (l *workerLimit) acquire(ctx context.Context, tenant string, yield func(wait func() error) error) (*claim, error) {
	yieldSlot := func(wait func() error) error {
		if yield == nil {
			return wait()
		}
		defer fair.Pause(ctx) // the slot comes back with a core
		return yield(wait)
	}

	c := &claim{
		limit:   l,
		name:    tenant,
		tenant:  l.addJob(tenant),
		yield:   yieldSlot,
		task:    fair.TaskOf(ctx),
		paused:  fair.Pause(ctx), // a request needs no core of the server while another process works for it
		granted: make(chan struct{}, 1),
	}

	err := c.takeToken(ctx)
	if err == nil {
		err = c.await(ctx, &l.forWorker)
	}
	if err != nil {
		c.release()
		return nil, err
	}
	return c, nil
}

func (l *workerLimit) addJob(tenant string) *tenantLimit {
	l.mu.Lock()
	defer l.mu.Unlock()

	t := l.tenants[tenant]
	if t == nil {
		t = &tenantLimit{tokens: make(chan struct{}, max(1, l.size-1))}
		l.tenants[tenant] = t
	}
	t.jobs++
	return t
}

// update makes a change under the lock, and then gives whatever is free to the waiters.
func (l *workerLimit) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()

	for len(l.forTurn) > 0 && l.turns < l.size {
		next := l.nextForTurn()
		l.forTurn = without(l.forTurn, next)
		next.beginTurn()
		next.granted <- struct{}{}
	}

	for next := l.nextForWorker(); next != nil; next = l.nextForWorker() {
		l.forWorker = without(l.forWorker, next)
		l.workers = append(l.workers, next)
		next.granted <- struct{}{}
	}
}

// nextForWorker returns the first waiter that may have a worker now, or nil.
func (l *workerLimit) nextForWorker() *claim {
	if len(l.workers) > l.size {
		return nil
	}

	endsSoon := func(c *claim) bool { return !c.hasTurn }
	isFree := len(l.workers) < l.size || !slices.ContainsFunc(l.workers, endsSoon)

	// Previews and small uploads go before background jobs.
	if at := slices.IndexFunc(l.forWorker, (*claim).isRequest); isFree && at >= 0 {
		return l.forWorker[at]
	}

	for _, c := range l.forWorker {
		// A scan takes over the worker of the one whose turn it has got, even if the spare worker is busy.
		if isFree || c.hasTurn {
			return c
		}
	}
	return nil
}

// nextForTurn returns the first waiter among the tenants with the fewest turns. There must be one.
func (l *workerLimit) nextForTurn() *claim {
	return slices.MinFunc(l.forTurn, func(a, b *claim) int { return a.tenant.turns - b.tenant.turns })
}

// isContended reports whether a job waits for a worker.
func (l *workerLimit) isContended() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.forWorker) > 0
}

// beginWait records a wait for the process of another job. While a request waits, no process is paused.
func (c *claim) beginWait(ctx context.Context, isRequest bool) (end func()) {
	began := time.Now()
	if isRequest {
		c.limit.waitingRequests.Add(1)
	}

	return func() {
		if isRequest {
			c.limit.waitingRequests.Add(-1)
		}
		c.task.AddWait(time.Since(began))
		waits.Parser.Record(ctx, began)
	}
}

func (c *claim) isRequest() bool { return !c.task.IsBackground() }

func without(claims []*claim, c *claim) []*claim {
	return slices.DeleteFunc(claims, func(other *claim) bool { return other == c })
}

func (c *claim) takeToken(ctx context.Context) error {
	select {
	case c.tenant.tokens <- struct{}{}:
		c.hasToken = true
		return nil
	default:
	}

	return c.yield(func() error {
		defer waits.Parser.Record(ctx, time.Now())

		select {
		case c.tenant.tokens <- struct{}{}:
			c.hasToken = true
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// await waits in one of the limit's queues. After an error, the claim can only be released.
func (c *claim) await(ctx context.Context, queue *[]*claim) error {
	c.limit.update(func() { *queue = append(*queue, c) })
	if len(c.granted) == 0 {
		// The wait for a turn can last as long as a scan, which must not run unpaused for all that time.
		defer c.beginWait(ctx, c.isRequest() && queue != &c.limit.forTurn)()
	}

	select {
	case <-c.granted:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *claim) release() {
	l := c.limit
	l.update(func() {
		c.endTurn()
		l.workers = without(l.workers, c)
		l.forWorker = without(l.forWorker, c)
		l.forTurn = without(l.forTurn, c)

		if c.tenant.jobs--; c.tenant.jobs == 0 {
			delete(l.tenants, c.name)
		}
	})

	if c.hasToken {
		<-c.tenant.tokens
	}
	c.paused.Resume()
}

// tryTurn takes a turn if one is free, and reports whether the job has one.
func (c *claim) tryTurn() (hasTurn bool) {
	c.limit.update(func() {
		if !c.hasTurn && c.limit.turns < c.limit.size {
			c.beginTurn()
		}
		hasTurn = c.hasTurn
	})
	return hasTurn
}

// offerTurn passes the job's turn on if a waiting tenant has none, or if that evens out their numbers.
func (c *claim) offerTurn() (isTaken bool) {
	l := c.limit
	l.update(func() {
		if len(l.forTurn) == 0 {
			return
		}

		theirs := l.nextForTurn().tenant.turns
		if isTaken = theirs == 0 || theirs+1 < c.tenant.turns; isTaken {
			c.endTurn()
		}
	})
	return isTaken
}

// awaitTurn gives up the job's worker, whose process must have ended, and waits for a turn and another worker.
func (c *claim) awaitTurn(ctx context.Context) error {
	l := c.limit
	l.update(func() { l.workers = without(l.workers, c) })

	if err := c.yield(func() error { return c.await(ctx, &l.forTurn) }); err != nil {
		return err
	}
	return c.await(ctx, &l.forWorker)
}

// tenantHasScans reports whether a job of the same tenant has a turn, or waits for one.
func (c *claim) tenantHasScans() bool {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()

	isSibling := func(other *claim) bool { return other.tenant == c.tenant }
	return c.tenant.turns > 0 || slices.ContainsFunc(c.limit.forTurn, isSibling)
}

// beginTurn and endTurn need the limit's lock.
func (c *claim) beginTurn() {
	c.hasTurn = true
	c.tenant.turns++
	c.limit.turns++
}

func (c *claim) endTurn() {
	if c.hasTurn {
		c.hasTurn = false
		c.tenant.turns--
		c.limit.turns--
	}
}
