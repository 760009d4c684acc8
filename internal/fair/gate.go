package fair

import (
	"math"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/waits"
)

// MaxRequests is how many requests a tenant may have in one of a gate's queues for clients, waiting or running.
const MaxRequests = 512

const (
	// searchGap is for how long a search limits its own tenant's background work. It covers a user's typing.
	searchGap = 300 * time.Millisecond
	// backlogGap is for how long after a background task its tenant counts as having a backlog.
	backlogGap = time.Second
	// maxGrant is when a [Task] loses its core. One that reaches no checkpoint for so long is probably waiting for I/O.
	maxGrant = 200 * time.Millisecond
)

// Gate hands out a node's cores. Its queues order the work by tenant, and the rules in this file say what runs next.
// There are two classes:
//
//   - Requests share the cores, and never wait for background work. See [Gate.admitsRequest].
//   - Background work runs freely while nobody else needs the node. Otherwise all of it takes turns within one share,
//     which [Gate.Regulate] sizes. See [Gate.admitsBackground].
type Gate struct {
	// Requests of very different length have separate queues, so that a tenant's searches do not wait behind its scans.
	Search *Queue // searches, results pages, facets and suggestions, and embedding their queries
	Read   *Queue // texts, chunks, history and other reads of the store
	Rerank *Queue // a reranker in this process
	Scan   *Queue // lists over many documents, tables and images
	Load   *Queue // loads of indexes, and of overlays for past revisions

	upload     *Queue   // tasks that count as requests
	background *Queue   // all other tasks
	requests   []*Queue // in order of priority
	cores      int

	mu         sync.Mutex    // of all its queues too
	callers    recentTenants // those whose latency matters, see [Gate.Notice]
	searchedAt time.Time
	tasks      []*Turn // that hold a core, the oldest first
	share      backgroundShare
	timer      *time.Timer // dispatches when only time has to pass
}

// NewGate returns the gate of a node with so many cores.
func NewGate(cores int) *Gate {
	g := &Gate{cores: cores, share: newBackgroundShare(cores)}
	add := func(name waits.Resource, maxTurns int) *Queue {
		q := New(Config{Name: name, MaxTurns: maxTurns})
		q.gate, q.mu = g, &g.mu
		return q
	}

	g.Search = add(waits.Search, MaxRequests)
	g.Read = add(waits.Read, MaxRequests)
	g.Rerank = add(waits.Rerank, 0)
	g.Scan = add(waits.Scan, MaxRequests)
	g.Load = add(waits.Load, 0) // all requests for an index share its load
	g.upload = add(waits.Upload, 0)
	g.background = add(waits.Background, 0)

	g.requests = []*Queue{g.Search, g.Read, g.Rerank, g.upload, g.Scan, g.Load}
	return g
}

// admits reports whether a tenant may take a core for the work of a queue.
func (g *Gate) admits(q *Queue, s *share) bool {
	if q == g.background {
		return g.admitsBackground(s.tenant)
	}
	return g.admitsRequest(q, s)
}

func (g *Gate) admitsRequest(q *Queue, s *share) bool {
	free := g.cores - g.countRequests().Holding

	switch {
	case q.stats.Holding == 0:
		// No kind of request starves, also if another one waits for it with a core, as a search does for a load.
		return true
	case s.holding == 0:
		// Requests cannot be interrupted, so a newcomer may exceed the cores by one. For its search only other
		// searches count, because the rest can take long.
		return free >= 0 || q == g.Search && q.stats.Holding <= g.cores
	case g.callers.hasNeighbor(s.tenant):
		// When Go's processors are all busy, each step of a neighbor's request waits 10 ms or more for one.
		return free > 1
	}
	return free > 0
}

func (g *Gate) admitsBackground(tenant string) bool {
	if !g.mustYield(tenant) {
		return true
	}
	return g.background.stats.Holding < int(math.Ceil(g.share.cores)) && !time.Now().Before(g.share.resumeAt)
}

// mustYield reports whether a tenant's background work is held to the share.
func (g *Gate) mustYield(tenant string) bool {
	return g.callers.hasNeighbor(tenant) || g.isSearching()
}

func (g *Gate) isSearching() bool {
	return g.Search.stats.Holding+g.Rerank.stats.Holding > 0 || time.Since(g.searchedAt) < searchGap
}

// Notice records a call of a tenant, whose neighbors then make room. Of a tenant with a backlog only searches count,
// or two imports would slow each other down by polling for their progress.
func (g *Gate) Notice(tenant string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	s := g.background.shares[tenant]
	hasBacklog := s != nil && (s.turns > 0 || time.Since(s.releasedAt) < backlogGap)
	if !hasBacklog {
		g.callers.add(tenant)
	}
}

// HasNeighbor reports whether another tenant is making calls. Steps that cannot be interrupted should then be short.
func (g *Gate) HasNeighbor(tenant string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.callers.hasNeighbor(tenant)
}

// granted and released keep the gate's accounts when a turn takes a core, and when it gives it back.
func (g *Gate) granted(t *Turn) {
	switch t.queue {
	case g.Search:
		g.callers.add(t.share.tenant)
	case g.upload, g.background:
		g.tasks = append(g.tasks, t)
	}
}

func (g *Gate) released(t *Turn, took time.Duration) {
	g.tasks = slices.DeleteFunc(g.tasks, func(other *Turn) bool { return other == t })

	switch {
	case t.queue == g.Search:
		g.searchedAt = time.Now()
	case t.queue == g.background && g.mustYield(t.share.tenant):
		g.share.resumeAt = g.share.charge(min(took, maxGrant))
		g.noteUse(t.share.tenant)
	}
}

// dispatch starts all that may run.
func (g *Gate) dispatch() {
	for len(g.tasks) > 0 && time.Since(g.tasks[0].since) >= maxGrant {
		g.tasks[0].queue.release(g.tasks[0])
	}

	for _, q := range g.requests {
		q.grantWaiters()
	}
	g.background.grantWaiters()

	// Those who still wait may be waiting for a pause or a grant to run out.
	pause := time.Until(g.share.resumeAt)
	switch isWaiting := g.background.stats.Waiting > 0; {
	case isWaiting && pause > 0:
		g.dispatchAfter(min(pause, maxGrant))
	case len(g.tasks) > 0 && (isWaiting || g.countRequests().Waiting > 0):
		g.dispatchAfter(maxGrant - time.Since(g.tasks[0].since))
	case isWaiting:
		g.dispatchAfter(0) // the pause has ended just now
	}
}

func (g *Gate) dispatchAfter(d time.Duration) {
	if g.timer != nil {
		g.timer.Reset(d)
		return
	}

	g.timer = time.AfterFunc(d, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.dispatch()
	})
}

func (g *Gate) countRequests() (sum Stats) {
	for _, q := range g.requests {
		sum.Holding += q.stats.Holding
		sum.Waiting += q.stats.Waiting
	}
	return sum
}
