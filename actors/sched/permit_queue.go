package sched

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Requester identifies who requests permits: a knowledge base for its documents, or a crashed run that
// restarts.
type Requester struct {
	KB  string
	run *Permit // nil: the knowledge base
}

// permitWaiter is a requester in a tenant's queue.
type permitWaiter struct {
	Requester
	maxRuns int // concurrency limit of its knowledge base
	demand  Demand
	wake    func()

	offered kb.PendingStage // a permit is reserved for a document with this need,
	until   time.Time       // until this time
}

// Demand counts the documents that wait for a permit, by the stage that they need next.
type Demand [kb.PendingReindex + 1]int

// Sum returns the number of waiting documents.
func (w Demand) Sum() (n int) {
	for _, more := range w {
		n += more
	}
	return n
}

// runCount counts the runs of a tenant or of a knowledge base on this node, by whether their documents
// need keyword indexing or only vectors.
type runCount struct{ keywords, vectors int }

func (l runCount) sum() int { return l.keywords + l.vectors }

func (l runCount) with(n kb.PendingStage) runCount {
	if n == kb.PendingKeywordIndex {
		l.keywords++
	} else {
		l.vectors++
	}
	return l
}

// runCounts holds the run counts of a tenant and of its knowledge bases. An offered permit counts as a
// run.
type runCounts struct {
	all            runCount
	maxRuns        int // the tenant's limit on this node
	byKB           map[string]runCount
	vectorsWaiting bool // a document is waiting to be embedded
}

func (t *tenantPermits) runCounts() runCounts {
	l := runCounts{maxRuns: t.maxRuns(), byKB: make(map[string]runCount)}
	add := func(id string, n kb.PendingStage) { l.byKB[id], l.all = l.byKB[id].with(n), l.all.with(n) }
	for permit := range t.running {
		add(permit.kb, permit.need)
	}
	for _, w := range t.waiting {
		if w.offered != kb.PendingNone {
			add(w.KB, w.offered)
		}
		l.vectorsWaiting = l.vectorsWaiting || w.demand[kb.PendingReplacement]+w.demand[kb.PendingVectors] > 0
	}
	return l
}

// canAdmit reports whether one more run may start in a knowledge base with the given limit.
func (l runCounts) canAdmit(id string, maxRuns int, n kb.PendingStage) bool {
	return l.hasRoom(l.all, l.maxRuns, n) && l.hasRoom(l.byKB[id], maxRuns, n)
}

// hasRoom reports whether one more run fits under a limit. Neither kind of run may take the last of
// several permits. Embedding leaves it to the next new document, so that keyword search finds that
// immediately. Keyword indexing leaves it to waiting embeddings, which a stream of slow downloads would
// otherwise starve.
func (l runCounts) hasRoom(at runCount, maxRuns int, n kb.PendingStage) bool {
	switch {
	case at.sum() >= maxRuns:
		return false
	case n == kb.PendingKeywordIndex:
		return !l.vectorsWaiting || at.keywords < max(1, maxRuns-1)
	}
	return at.vectors < max(1, maxRuns-1)
}

// maxRuns returns the tenant's limit on this node. While the tenant has permits left to grant, that is its
// whole limit.
func (t *tenantPermits) maxRuns() int {
	if t.exhausted {
		return int(min(t.granted, t.share))
	}
	return int(t.limit)
}

// next returns the waiter to serve next, and the need to serve. The most urgent need goes first, then the
// knowledge base with the fewest runs, then the longest wait.
func (t *tenantPermits) next() (first *permitWaiter, need kb.PendingStage) {
	l := t.runCounts()
	for _, w := range t.waiting {
		if w.offered != kb.PendingNone {
			continue
		}
		for n := kb.PendingKeywordIndex; n <= kb.PendingReindex && (first == nil || n <= need); n++ {
			if w.demand[n] == 0 || !l.canAdmit(w.KB, w.maxRuns, n) {
				continue
			}
			if first == nil || n < need || l.byKB[w.KB].sum() < l.byKB[first.KB].sum() {
				first, need = w, n
			}
			break
		}
	}
	return first, need
}

// find returns a requester's position in the queue, or -1.
func (t *tenantPermits) find(a Requester) int {
	return slices.IndexFunc(t.waiting, func(w *permitWaiter) bool { return w.Requester == a })
}

// offeredCount returns the number of permits that are reserved for waiters.
func (t *tenantPermits) offeredCount() (n int64) {
	for _, w := range t.waiting {
		if w.offered != kb.PendingNone {
			n++
		}
	}
	return n
}

// accept consumes a requester's offer for this need, and moves the requester to the end of the queue. It
// returns false if there is no such offer.
func (t *tenantPermits) accept(a Requester, n kb.PendingStage) bool {
	at := t.find(a)
	if at < 0 || t.waiting[at].offered != n {
		return false
	}
	w := t.waiting[at]
	t.waiting = slices.Delete(t.waiting, at, at+1)
	w.offered = kb.PendingNone
	w.demand[n]--
	if w.demand.Sum() > 0 {
		t.waiting = append(t.waiting, w)
	}
	return true
}

// isNext reports whether a requester would be served before all current waiters.
func (t *tenantPermits) isNext(a Requester, n kb.PendingStage, maxRuns int) bool {
	defer t.join(a, n, maxRuns)()
	first, _ := t.next()
	return first != nil && first.Requester == a
}

// join queues one document of a requester temporarily, until leave is called.
func (t *tenantPermits) join(a Requester, n kb.PendingStage, maxRuns int) (leave func()) {
	w := &permitWaiter{Requester: a, maxRuns: maxRuns}
	w.demand[n] = 1
	t.waiting = append(t.waiting, w)
	return func() { t.waiting = t.waiting[:len(t.waiting)-1] }
}

// Retain records the document's current need, and reports whether the run may keep its permit. If not, the
// run must yield to a more urgent document. Only one embedding run yields at a time, or all would yield to
// the same document.
func (permit *Permit) Retain(n kb.PendingStage) bool {
	p := permit.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	t, now := p.tenants[permit.key], time.Now()
	if t == nil || !permit.held || permit.need == n && t.yielding != nil {
		return true
	}
	permit.need = n
	if !t.wouldReadmit(permit, now) {
		t.yielding = permit
		return false
	}
	t.offer(now) // the less urgent need may admit another waiter
	return true
}

// wouldReadmit reports whether the run would get a permit if it asked now, after a more urgent waiter.
func (t *tenantPermits) wouldReadmit(permit *Permit, now time.Time) bool {
	delete(t.running, permit)
	defer func() { t.running[permit] = struct{}{} }()
	defer t.join(Requester{KB: permit.kb, run: permit}, permit.need, permit.maxRuns)()
	if w, need := t.next(); w != nil && need < permit.need {
		w.offered, w.until = need, now.Add(offerTimeout)
		defer func() { w.offered = kb.PendingNone }()
		if t.unoffered(now) <= 0 {
			return false
		}
	}
	return t.runCounts().canAdmit(permit.kb, permit.maxRuns, permit.need)
}
