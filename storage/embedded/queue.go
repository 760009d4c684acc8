package embedded

import (
	"container/heap"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// sharedOps and sharedCost bound one transaction while several tenants are at
	// work, and with it how long one of them waits for the transaction of another.
	sharedOps  = 4
	sharedCost = 128 << 10
	// crowd is for how many waiting tenants a transaction grows by as much again. Each of
	// them waits for all the others anyway, and would else wait for their commits, too.
	crowdSize = 16
	// atWork is how long a tenant counts as being at work after its last operation:
	// between two of a document's lie milliseconds of parsing and embedding.
	activeWindow = 50 * time.Millisecond
	// expects is how long the writer waits for the next operation of a tenant that
	// is behind the others: the pipeline's next write follows the last within it,
	// and would else find the writer inside another's transaction each time.
	anticipationWindow = 1500 * time.Microsecond
	// credit is the writer's time a tenant may have saved up while it was idle: what
	// a few documents take. More would let who was idle for long hold up the others.
	maxIdleCredit = 20 * time.Millisecond
	// rides is how much more of the writer's time than the first another tenant may
	// have used whose operations go into the same transaction: those of many small
	// users share a commit, those of a great one do not make it longer for them.
	maxGroupSkew = 2 * time.Millisecond
	// lingers is how long an unhurried operation waits for others, unless lingerOps are there. A
	// commit costs as much processor time as two of them, and leaves a processor idle.
	lingerTime = 6 * time.Millisecond
	lingerOps  = 16
	// opWeight is the fixed part of an operation's cost, in bytes.
	opWeight = 2 << 10
)

// queue shares the writer between tenants by start-time fair queueing over the
// time its transactions take: whoever has used the least goes next. Inside a
// tenant, operations keep their order among the small and among the bulk ones.
type queue struct {
	mu             sync.Mutex
	tenants        map[string]*tenantQueue
	clock          time.Duration  // virtual time: what the line served last had used
	nanosPerWeight float64        // nanoseconds a unit of weight takes
	paused         time.Time      // when the writer began to wait for expected operations; zero since a transaction
	until          time.Time      // when that ends
	awaited        []*tenantQueue // whose they are
	closed         bool
	arrived        chan struct{} // capacity 1: an operation came
}

// line is one tenant's part of the queue; the store's own work is that of tenant "".
type tenantQueue struct {
	tenant      string
	used        time.Duration // virtual time it has reached
	small, bulk []*op
	last        time.Time // when an operation came or was answered
	lastUrgent  time.Time // the same, of those that may not wait
	expected    bool      // its operations were answered and no other came yet
}

func newQueue() *queue {
	return &queue{tenants: make(map[string]*tenantQueue), arrived: make(chan struct{}, 1)}
}

// put adds an operation; false when the queue is closed.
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

// close refuses what comes and returns what waits.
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

// next takes the operations of one transaction. Without any, it tells how long to
// wait for an expected one; 0 is until one comes.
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
	heap.Init(&waiting) // who was waited for has been charged, and may be among them by now
	if !q.isContended(first, now) {
		return q.gather(waiting, maxOps, groupCost, math.MaxInt64), 0
	}
	times := max(1, len(waiting)/crowdSize)
	return q.gather(waiting, min(maxOps, times*sharedOps), min(groupCost, times*sharedCost), first.used+maxGroupSkew), 0
}

// gather takes up to so many operations and bytes, of lines that have used no more than furthest.
func (q *queue) gather(waiting tenantHeap, ops, bytes int, maxUsed time.Duration) []*op {
	group := make([]*op, 0, 16) // not nil, also when all submitters gave up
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
		if o.state.CompareAndSwap(opWaiting, opTaken) { // else its submitter gave up
			group = append(group, o)
		}
	}
	return group
}

// waiting gives the lines that have operations.
func (q *queue) waiting() (t tenantHeap) {
	for _, l := range q.tenants {
		if l.busy() {
			t = append(t, l)
		}
	}
	heap.Init(&t)
	return t
}

// turns is a heap of lines: who has used the least comes first, and of equals who came first.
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

// lingering tells how long all that waits may wait for more.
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

// expecting tells how long to wait before first is served, because a tenant that
// has used less is about to ask. Such a wait is charged like work to whom it is for,
// and there is one between two transactions at most: the writer is never kept from
// the others' work for longer than their equal part.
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

// shared tells whether several tenants are at work, and not only at backlogs.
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

// hurries tells whether an operation that may not wait is there, or was a moment ago.
func (l *tenantQueue) hasUrgentWork(now time.Time) bool {
	urgent := func(o *op) bool { return o.due.IsZero() }
	return now.Sub(l.lastUrgent) < activeWindow || slices.ContainsFunc(l.small, urgent) ||
		slices.ContainsFunc(l.bulk, urgent)
}

func (q *queue) estimate(cost int) time.Duration {
	return time.Duration(q.nanosPerWeight * float64(cost+opWeight))
}

// done charges a transaction to those whose operations it held: the work by its
// weight, the commit in equal parts.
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
			continue // closed meanwhile
		}
		l.used += time.Duration(
			float64(work)*float64(o.cost+opWeight)/float64(weight),
		) + commit/time.Duration(
			len(group),
		) - q.estimate(
			o.cost,
		)
		if l.last = now; o.due.IsZero() {
			l.lastUrgent, l.expected = now, !l.busy() && o.tenant != ""
		}
	}
	q.nanosPerWeight += (float64(work)/float64(weight) - q.nanosPerWeight) / 8
	for tenant, l := range q.tenants {
		// Who is idle and owes nothing joins again as if it were new.
		if idle := now.Sub(
			l.last,
		); !l.busy() && idle > activeWindow &&
			(l.used <= q.clock-maxIdleCredit || idle > time.Second) {
			delete(q.tenants, tenant)
		}
	}
}
