package sched

import (
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/cores"
)

// Scheduler shares a node's processing slots between tenants, and each tenant's share between its
// knowledge bases. It uses start-time fair queueing weighted by cost: whoever has used the least slot time
// goes next. A task is charged an estimate from its size when it starts, and its actual time when it ends.
// Tasks are short (one parse, one page of OCR, one batch), so a long document does not hold a slot. Within a
// tenant, embedding goes after parsing, because keyword search already finds those documents.
//
// An idle tenant rejoins near the current virtual time: it is served immediately, but cannot bank more
// than maxCredit. One slot is reserved for the next tenant to arrive. Active tenants get at most an equal
// share of the rest, and one slot less while another tenant has used less. A single document next to a
// bulk load therefore finds an idle CPU, not only a free slot.
type Scheduler struct {
	mu          sync.Mutex
	slots       int
	recent      map[string]time.Time // when each tenant last released a slot
	free        int
	heldFor     *share        // the least served tenant, while another is held back for it
	heldAt      time.Time     // start of that holdback
	recheck     *time.Timer   // retries tenants that were held back; nil if there are none
	clock       time.Duration // virtual time of the last grant
	lastRelease time.Time
	contendedAt time.Time // when a task last ended beside another tenant's requests
	tenants     map[string]*share
	requests    *Queues         // nil unless the slots stand for cores
	costPerByte [stages]float64 // in nanoseconds, by stage; 0 if not known yet
}

// Work describes a task.
type Work struct {
	Stage       Stage
	Bytes       int64 // size of the source or of the texts
	LowPriority bool  // background work, which runs after all other tasks of the tenant
}

// Resumed describes a task that takes a slot again. The rest of a parse has no known size, and no low priority, because
// others may be waiting for its parser.
func (w Work) Resumed() Work {
	if w.Stage == StageParse {
		return Work{Stage: StageParse}
	}
	return w
}

// Stage is a kind of task with its own cost per byte.
type Stage uint8

// Stages of the pipeline that take slots.
const (
	StageParse Stage = iota
	StageAnalyze
	StageEmbed
	stages
)

// DefaultSlots returns the number of CPUs plus one.
func DefaultSlots() int { return cores.Count() + 1 }

// NewScheduler returns a scheduler with this many slots. 0 means [DefaultSlots].
func NewScheduler(slots int) *Scheduler {
	if slots == 0 {
		slots = DefaultSlots()
	}
	return &Scheduler{free: slots, slots: slots, recent: make(map[string]time.Time), tenants: make(map[string]*share)}
}

// ShareCoresWith tells the scheduler that its tasks compete with requests. Their time then counts in [Queues.Usage],
// and a tenant's tasks leave a core free while other tenants send requests.
func (s *Scheduler) ShareCoresWith(requests *Queues) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = requests
}

// IsContended reports whether one tenant's tasks have recently run beside another's requests.
func (s *Scheduler) IsContended() bool {
	const recently = 10 * time.Second // covers the gaps between the batches of an import

	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.contendedAt) < recently
}

// mustLeaveCore reports whether a further task of a tenant would take the last core from its neighbors' requests.
func (s *Scheduler) mustLeaveCore(tenant string, t *share) bool {
	const lastCore = 2 // free slots: its own, and the one for a newcomer
	return s.requests != nil && t.running > 0 && s.free <= lastCore && s.requests.Presence.HasNeighbor(tenant)
}

// Acquire waits for a slot. limit bounds the tenant's concurrent tasks on this node. The caller must call
// release when the task ends.
func (s *Scheduler) Acquire(ctx context.Context, tenant, kb string, limit int, work Work) (release func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w := &waiter{ready: make(chan struct{}), limit: max(limit, 1), work: work}
	s.mu.Lock()
	s.enqueue(tenant, kb, w)
	s.grant()
	s.mu.Unlock()
	select {
	case <-w.ready:
	case <-ctx.Done():
		if s.cancelWaiter(tenant, kb, w) {
			return nil, ctx.Err()
		}
		// The slot was granted concurrently: pass it on.
		s.release(tenant, kb, w, 0)
		return nil, ctx.Err()
	}
	start := time.Now()
	var once sync.Once
	return func() { once.Do(func() { s.release(tenant, kb, w, time.Since(start)) }) }, nil
}

// Idle reports whether no task is running and none has run recently.
func (s *Scheduler) Idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.free == s.slots && time.Since(s.lastRelease) >= idleAfter
}

// idleAfter exceeds the gap between the tasks of consecutive documents.
const idleAfter = time.Second

func (s *Scheduler) enqueue(tenant, kb string, w *waiter) {
	t := s.tenants[tenant]
	if t == nil {
		t = &share{}
		s.tenants[tenant] = t
	}
	q := t.queue(w.work)
	k := q.kbs[kb]
	if k == nil {
		if q.kbs == nil {
			q.kbs = make(map[string]*share)
		}
		k = &share{used: q.clock}
		q.kbs[kb] = k
	}
	// An idle share keeps its debt, but banks only limited credit.
	if t.running == 0 && !t.hasWaiters() {
		t.used = max(t.used, s.clock-maxCredit)
	}
	if k.running == 0 && len(k.waiters) == 0 {
		k.used = max(k.used, q.clock)
	}
	if len(k.waiters) == 0 {
		q.waiting = append(q.waiting, k)
	}
	k.waiters = append(k.waiters, w)
}

// grant gives free slots to the least served tenants.
func (s *Scheduler) grant() {
	s.chargeHoldback(time.Now())
	for s.free > 0 {
		t := s.nextTenant()
		if t == nil {
			return
		}
		q, k := t.next()
		w := k.waiters[0]
		q.remove(k, 0)
		s.clock, q.clock = max(s.clock, t.used), max(q.clock, k.used)
		s.free--
		t.granted = time.Now()
		t.running++
		k.running++
		w.estimate = s.estimateCost(w.work)
		t.pending += w.estimate
		k.pending += w.estimate
		close(w.ready)
	}
}

func (s *Scheduler) nextTenant() *share {
	var best *share
	now := time.Now()
	fairShare := max(1, (s.slots-1)/max(1, s.countActive(now)))
	least := s.leastServed()
	for id, t := range s.tenants {
		_, k := t.next()
		if k == nil || t.running >= min(k.waiters[0].limit, fairShare) || s.mustLeaveCore(id, t) {
			continue
		}
		if ahead := t.virtualTime() - least.virtualTime(); t.running == fairShare-1 && ahead > 0 &&
			now.Sub(t.granted) < maxHoldback {
			s.heldFor, s.heldAt = least, now
			s.scheduleRecheck(ahead)
			continue
		}
		// Running tasks count with their estimate. Otherwise one tenant would take every slot before its
		// first task is charged.
		if best == nil || t.virtualTime() < best.virtualTime() {
			best = t
		}
	}
	return best
}

// activeGrace is how long a tenant counts as active after a task. It covers the store writes between two
// tasks of a run, which take milliseconds.
const activeGrace = 50 * time.Millisecond

// maxCredit is the slot time that an idle tenant can bank. The built-in embedder takes about this long for
// a document of a few pages on one CPU.
const maxCredit = time.Second

// maxHoldback bounds how long a tenant is denied a slot of its share because another has used less.
// Otherwise a succession of small tenants could starve it.
const maxHoldback = 500 * time.Millisecond

// leastServed returns the active tenant with the lowest virtual time. A tenant between two tasks counts as
// active.
func (s *Scheduler) leastServed() *share {
	var least *share
	for id, t := range s.tenants {
		if _, recent := s.recent[id]; (recent || t.running > 0 || t.hasWaiters()) &&
			(least == nil || t.virtualTime() < least.virtualTime()) {
			least = t
		}
	}
	return least
}

// chargeHoldback charges the time of a holdback to the tenant that benefited. A constantly active tenant
// with little usage therefore cannot keep a CPU idle forever.
func (s *Scheduler) chargeHoldback(now time.Time) {
	if s.heldFor != nil {
		s.heldFor.used += now.Sub(s.heldAt)
		s.heldFor = nil
	}
}

// scheduleRecheck runs grant again soon. A holdback can end without any release, when the other tenant
// stops being active.
func (s *Scheduler) scheduleRecheck(soon time.Duration) {
	if s.recheck == nil {
		s.recheck = time.AfterFunc(min(max(soon, time.Millisecond), activeGrace), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.recheck = nil
			s.grant()
		})
	}
}

// countActive counts the active tenants. A tenant that waits at its fair share is reconsidered when one of
// its own tasks ends.
func (s *Scheduler) countActive(now time.Time) int {
	n := 0
	for _, t := range s.tenants {
		if t.running > 0 || t.hasWaiters() {
			n++
		}
	}
	for id, at := range s.recent {
		if t := s.tenants[id]; now.Sub(at) > activeGrace {
			delete(s.recent, id)
			if t != nil {
				s.pruneTenant(id, t)
			}
		} else if t == nil || t.running == 0 && !t.hasWaiters() {
			n++
		}
	}
	return n
}

// defaultCost is the estimate for a task of unknown size, or of a stage without measurements.
const defaultCost = 10 * time.Millisecond

// estimateCost returns the expected duration of a task.
func (s *Scheduler) estimateCost(w Work) time.Duration {
	costPerByte := s.costPerByte[w.Stage]
	if costPerByte == 0 || w.Bytes == 0 {
		return defaultCost
	}
	return min(time.Duration(costPerByte*float64(w.Bytes)), maxEstimate)
}

// maxEstimate bounds an estimate. The actual duration is always charged in full.
const maxEstimate = time.Minute

// recordCost updates the moving average of a stage's cost per byte.
func (s *Scheduler) recordCost(w Work, took time.Duration) {
	if w.Bytes == 0 || took == 0 {
		return
	}
	costPerByte, observed := &s.costPerByte[w.Stage], float64(took)/float64(w.Bytes)
	if *costPerByte == 0 {
		*costPerByte = observed
	}
	*costPerByte += (observed - *costPerByte) / 16
}

func (s *Scheduler) release(tenant, kb string, w *waiter, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tenants[tenant]
	q := t.queue(w.work)
	k := q.kbs[kb]
	s.free++
	t.running--
	k.running--
	t.pending -= w.estimate
	k.pending -= w.estimate
	t.used += took
	k.used += took
	s.recordCost(w.work, took)
	if s.requests != nil {
		s.requests.Usage.Add(tenant, kb, took)
		if s.requests.Presence.HasNeighbor(tenant) {
			s.contendedAt = time.Now()
		}
	}
	s.lastRelease = time.Now()
	s.recent[tenant] = s.lastRelease
	s.prune(tenant, t, q, kb)
	s.grant()
}

// prune drops idle shares without debt. They rejoin at the current virtual time.
func (s *Scheduler) prune(tenant string, t *share, q *slotQueue, kb string) {
	if k := q.kbs[kb]; k.running == 0 && len(k.waiters) == 0 && (k.used <= q.clock || len(q.kbs) > maxShares) {
		delete(q.kbs, kb)
	}
	if _, recent := s.recent[tenant]; !recent || len(s.tenants) > maxShares {
		s.pruneTenant(tenant, t)
	}
}

func (s *Scheduler) pruneTenant(tenant string, t *share) {
	if t.running == 0 && !t.hasWaiters() && (t.used <= s.clock-maxCredit || len(s.tenants) > maxShares) {
		delete(s.tenants, tenant)
	}
}

// maxShares is the number of shares above which idle ones are dropped despite their debt.
const maxShares = 1024

// cancelWaiter removes a waiter. It returns false if the waiter has been granted a slot.
func (s *Scheduler) cancelWaiter(tenant, kb string, w *waiter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tenants[tenant]
	if t == nil || t.queue(w.work).kbs[kb] == nil {
		return false
	}
	q := t.queue(w.work)
	k := q.kbs[kb]
	i := slices.Index(k.waiters, w)
	if i >= 0 {
		q.remove(k, i)
		s.prune(tenant, t, q, kb)
	}
	return i >= 0
}

// TenantSlots returns how many tasks of one tenant can run at a time.
func (s *Scheduler) TenantSlots() int { return max(1, s.slots-1) }
