package embedded

import (
	"container/heap"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// sharedOps and sharedCost bound one transaction while several tenants are active, and so how long one
	// tenant waits for another's transaction.
	sharedOps  = 4
	sharedCost = 128 << 10
	// crowdSize scales those bounds: they are multiplied by the number of waiting tenants divided by crowdSize.
	// With many tenants, each waits for all the others anyway, and small transactions would only add commits to
	// that wait.
	crowdSize = 16
	// activeWindow is how long a tenant counts as active after its last operation. It spans the milliseconds of
	// parsing and embedding between two writes of one document.
	activeWindow = 50 * time.Millisecond
	// anticipationWindow is how long the writer idles for the next operation of a tenant that has used less
	// than the others (anticipatory scheduling). The pipeline's next write usually arrives within it, and would
	// otherwise always find the writer busy with another tenant's transaction.
	anticipationWindow = 1500 * time.Microsecond
	// maxIdleCredit is the writer time that a tenant can save up while idle, about what a few documents take.
	// More would let a long-idle tenant delay the others.
	maxIdleCredit = 20 * time.Millisecond
	// maxGroupSkew is how far ahead of the first tenant, in virtual time, another may be and still join its
	// transaction. Many light users thus share a commit, and a heavy user does not lengthen it.
	maxGroupSkew = 2 * time.Millisecond
	// lingerTime is how long a batchable operation waits for others, unless lingerOps are queued. A commit
	// costs as much CPU time as two operations, and leaves a processor idle.
	lingerTime = 6 * time.Millisecond
	lingerOps  = 16
	// opWeight is the fixed part of an operation's cost, in bytes.
	opWeight = 2 << 10
)

// queue shares the writer between tenants by start-time fair queueing. Tenants are charged for the time that
// their transactions take, and the one that has used least goes next. Within a tenant, small operations keep
// their order, and so do bulk ones.
type queue struct {
	mu             sync.Mutex
	tenants        map[string]*tenantQueue
	clock          time.Duration  // virtual time: the usage of the tenant that was served last
	nanosPerWeight float64        // moving average of the writer's speed
	paused         time.Time      // when the writer began to idle in anticipation; reset by each transaction
	until          time.Time      // when the anticipation ends
	awaited        []*tenantQueue // the tenants that it waits for
	closed         bool
	arrived        chan struct{} // capacity 1: signals a new operation
}

// tenantQueue is one tenant's part of the queue. The store's own work belongs to the tenant "".
type tenantQueue struct {
	tenant      string
	used        time.Duration // the tenant's virtual time
	small, bulk []*op
	last        time.Time // when an operation last arrived or completed
	lastUrgent  time.Time // the same, for operations that are not batchable
	expected    bool      // its operations have completed, and the next is anticipated
}

func newQueue() *queue {
	return &queue{tenants: make(map[string]*tenantQueue), arrived: make(chan struct{}, 1)}
}

// put adds an operation. It returns false if the queue is closed.
func (q *queue) put(o *op) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	l := q.tenants[o.tenant]
	if l == nil {
		l = &tenantQueue{tenant: o.tenant}
		q.tenants[o.tenant] = l
	}
	if !l.busy() {
		l.used = max(l.used, q.clock-maxIdleCredit)
	}
	if l.last, l.expected = time.Now(), false; o.due.IsZero() {
		l.lastUrgent = l.last
	}
	if o.cost > smallCost {
		l.bulk = append(l.bulk, o)
	} else {
		l.small = append(l.small, o)
	}
	select {
	case q.arrived <- struct{}{}:
	default:
	}
	return true
}

func (l *tenantQueue) busy() bool { return len(l.small)+len(l.bulk) > 0 }

// close rejects new operations and returns the queued ones.
func (q *queue) close() (rest []*op) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, l := range q.tenants {
		rest = append(append(rest, l.small...), l.bulk...)
	}
	clear(q.tenants)
	return rest
}

// next takes the operations of one transaction. If it returns nil, wait is how long to wait before the next
// call; 0 means until an operation arrives.
func (q *queue) next(maxOps int) (group []*op, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := q.waiting()
	if len(waiting) == 0 {
		return nil, 0
	}
	first, now := waiting[0], time.Now()
	if wait := waiting.lingerDelay(now); wait > 0 {
		return nil, wait
	}
	if wait := q.anticipationDelay(first, now); wait > 0 {
		return nil, wait
	}
	q.paused = time.Time{}
	q.clock = max(q.clock, first.used)
	heap.Init(&waiting) // anticipationDelay may have charged one of the waiting tenants
	if !q.isContended(first, now) {
		return q.gather(waiting, maxOps, groupCost, math.MaxInt64), 0
	}
	times := max(1, len(waiting)/crowdSize)
	return q.gather(waiting, min(maxOps, times*sharedOps), min(groupCost, times*sharedCost), first.used+maxGroupSkew), 0
}

// gather takes operations in fair order, up to the given count and bytes, from tenants that have used at most
// maxUsed.
func (q *queue) gather(waiting tenantHeap, ops, bytes int, maxUsed time.Duration) []*op {
	group := make([]*op, 0, 16) // non-nil even if all operations were canceled
	for taken, cost, bulk := 0, 0, 0; taken < ops && cost < bytes && len(waiting) > 0 && waiting[0].used <= maxUsed; {
		l := waiting[0]
		o := l.take(bulk < bulkCost)
		if o == nil {
			heap.Pop(&waiting)
			continue
		}
		taken++
		l.used += q.estimate(o.cost)
		heap.Fix(&waiting, 0)
		if o.cost > smallCost {
			bulk += o.cost
		} else {
			cost += o.cost
		}
		if o.state.CompareAndSwap(opWaiting, opTaken) { // fails if it was canceled
			o.taken = time.Now()
			group = append(group, o)
		}
	}
	return group
}

// waiting returns the tenants that have queued operations.
func (q *queue) waiting() (t tenantHeap) {
	for _, l := range q.tenants {
		if l.busy() {
			t = append(t, l)
		}
	}
	heap.Init(&t)
	return t
}

// tenantHeap orders tenants by virtual time, and then by arrival.
type tenantHeap []*tenantQueue

func (t tenantHeap) Len() int      { return len(t) }
func (t tenantHeap) Swap(i, j int) { t[i], t[j] = t[j], t[i] }

func (t tenantHeap) Less(i, j int) bool {
	return t[i].used < t[j].used || t[i].used == t[j].used && t[i].last.Before(t[j].last)
}

func (t *tenantHeap) Push(l any) { *t = append(*t, l.(*tenantQueue)) }

func (t *tenantHeap) Pop() any {
	last := (*t)[len(*t)-1]
	*t = (*t)[:len(*t)-1]
	return last
}

// lingerDelay returns how long the queued operations can still wait for more to batch with.
func (t tenantHeap) lingerDelay(now time.Time) time.Duration {
	wait, ops := lingerTime, 0
	for _, l := range t {
		ops += len(l.small)
		if ops >= lingerOps || len(l.bulk) > 0 {
			return 0
		}
		for _, o := range l.small {
			if !o.due.After(now) {
				return 0
			}
			wait = min(wait, o.due.Sub(now))
		}
	}
	return wait
}

func (l *tenantQueue) take(bulk bool) (o *op) {
	if len(l.small) > 0 {
		o, l.small = l.small[0], l.small[1:]
	} else if bulk && len(l.bulk) > 0 {
		o, l.bulk = l.bulk[0], l.bulk[1:]
	}
	return o
}

// anticipationDelay returns how long to idle before serving first, because a tenant that has used less is about
// to submit. The idle time is charged to that tenant like work, and there is at most one such wait between two
// transactions. Anticipation therefore never takes more than the tenant's fair share.
func (q *queue) anticipationDelay(first *tenantQueue, now time.Time) time.Duration {
	if q.paused.IsZero() {
		for _, l := range q.tenants {
			if l.expected && l.used < first.used && now.Sub(l.last) < anticipationWindow {
				q.awaited = append(q.awaited, l)
				q.paused, q.until = now, maxTime(q.until, l.last.Add(anticipationWindow))
			}
		}
	}
	for _, l := range q.awaited {
		if l.expected && now.Before(q.until) {
			return q.until.Sub(now)
		}
	}
	for _, l := range q.awaited {
		l.used += now.Sub(q.paused)
	}
	q.awaited = q.awaited[:0]
	return 0
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// isContended reports whether several tenants are active, and at least one of them has urgent work.
func (q *queue) isContended(first *tenantQueue, now time.Time) bool {
	others, urgent := false, first.hasUrgentWork(now)
	for tenant, l := range q.tenants {
		if l != first && tenant != "" && (l.busy() || now.Sub(l.last) < activeWindow) {
			if others, urgent = true, urgent || l.hasUrgentWork(now); urgent {
				break
			}
		}
	}
	return others && urgent
}

// hasUrgentWork reports whether the tenant has, or recently had, an operation that is not batchable.
func (l *tenantQueue) hasUrgentWork(now time.Time) bool {
	urgent := func(o *op) bool { return o.due.IsZero() }
	return now.Sub(l.lastUrgent) < activeWindow || slices.ContainsFunc(l.small, urgent) ||
		slices.ContainsFunc(l.bulk, urgent)
}

func (q *queue) estimate(cost int) time.Duration {
	return time.Duration(q.nanosPerWeight * float64(cost+opWeight))
}

// charge bills a finished transaction to its tenants, replacing the estimates of gather. The work is divided by
// weight, and the commit equally.
func (q *queue) charge(group []*op, work, commit time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	weight := 0
	for _, o := range group {
		weight += o.cost + opWeight
	}
	now := time.Now()
	for _, o := range group {
		l := q.tenants[o.tenant]
		if l == nil {
			continue // the queue was closed
		}
		ownWork := time.Duration(float64(work) * float64(o.cost+opWeight) / float64(weight))
		ownCommit := commit / time.Duration(len(group))
		l.used += ownWork + ownCommit - q.estimate(o.cost)
		if l.last = now; o.due.IsZero() {
			l.lastUrgent, l.expected = now, !l.busy() && o.tenant != ""
		}
	}
	q.nanosPerWeight += (float64(work)/float64(weight) - q.nanosPerWeight) / 8
	for tenant, l := range q.tenants {
		// Forget idle tenants that owe nothing, or have been idle for long. They rejoin as new ones.
		if idle := now.Sub(l.last); !l.busy() && idle > activeWindow &&
			(l.used <= q.clock-maxIdleCredit || idle > time.Second) {
			delete(q.tenants, tenant)
		}
	}
}
