// Package outage holds requests through a short outage, such as a restart of PostgreSQL or the failover of a node, so
// that their callers see a delay instead of an error.
//
// The gateway puts a [Holder] into the context of a request. Each step that needs the database or another node runs in
// [Hold], and only that step is repeated. So a request is counted and audited once.
//
// Invariants:
//   - A step is repeated only if it says that this is safe.
//   - A held request has a place in the gateway's memory budget.
//   - A step that needs the database is not repeated while that is known to be down.
//   - Once an outage has lasted for [Config.Wait], requests fail at once.
package outage

import (
	"context"
	"maps"
	"sync"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/waits"
)

// quietTime is how long a tenant must go without failures before its long outage counts as over. It exceeds the pauses
// between a client's retries.
const quietTime = 30 * time.Second

var retryBackoff = backoff.Exponential{Initial: 100 * time.Millisecond, Max: 500 * time.Millisecond}

// Config says how long requests are held. The zero value holds none.
type Config struct {
	// Wait is the length of the longest outage that counts as short.
	Wait time.Duration
	// DatabaseDownFor returns how long this node has been without its database, or 0 if it has it.
	DatabaseDownFor func() time.Duration
}

// Admit takes a place for a request that is about to wait, unless there is none.
type Admit func(ctx context.Context, tenant string) (release func(), ok bool)

// Holder tells short outages from long ones. It is safe for concurrent use.
type Holder struct {
	cfg   Config
	admit Admit

	mu sync.Mutex
	// longOutages has the time of the last failure of each tenant for which a request has waited in vain. Such an
	// outage, as of a node that only this one cannot reach, says nothing about other tenants.
	longOutages map[string]time.Time
}

// New returns a holder.
func New(cfg Config, admit Admit) *Holder {
	return &Holder{cfg: cfg, admit: admit, longOutages: map[string]time.Time{}}
}

// request is what a context carries. It has its own deadline, because some steps detach from that of their context.
type request struct {
	*Holder
	holdUntil time.Time // zero if the request has no deadline
}

type requestKey struct{}

// In returns a context whose steps are held, for the request that begins with ctx.
func (h *Holder) In(ctx context.Context) context.Context {
	if h.cfg.Wait <= 0 {
		return ctx
	}

	// Clients retry UNAVAILABLE, but not a deadline that has passed. Half of the time is left for that, or for the work.
	r := &request{Holder: h}
	if deadline, ok := ctx.Deadline(); ok {
		r.holdUntil = deadline.Add(-time.Until(deadline) / 2)
	}
	return context.WithValue(ctx, requestKey{}, r)
}

// FailFast returns a context whose steps are not held.
func FailFast(ctx context.Context) context.Context {
	if !MayHold(ctx) {
		return ctx
	}
	return context.WithValue(ctx, requestKey{}, nil)
}

func requestOf(ctx context.Context) *request {
	r, _ := ctx.Value(requestKey{}).(*request)
	return r
}

// MayHold reports whether the steps of ctx are held at all.
func MayHold(ctx context.Context) bool { return requestOf(ctx) != nil }

// Hold runs a step of a tenant's request, and repeats it for as long as it asks for that and the request may wait. The
// step keeps its own result, so a request that waits in vain fails with the original error (E4).
func Hold(ctx context.Context, tenant string, step func() (again bool)) {
	if step() {
		repeat(ctx, tenant, func() bool { return requestOf(ctx).cfg.DatabaseDownFor() > 0 || step() })
	}
}

// Poll is [Hold] for a step that can succeed without the database, and is therefore repeated while that is down.
func Poll(ctx context.Context, tenant string, step func() (again bool)) {
	if step() {
		repeat(ctx, tenant, step)
	}
}

func repeat(ctx context.Context, tenant string, step func() bool) {
	r, began := requestOf(ctx), time.Now()
	if r == nil || r.isLong(tenant, began) {
		return
	}

	if !r.holdUntil.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.holdUntil)
		defer cancel()
	}

	release, ok := r.admit(ctx, tenant)
	if !ok {
		return
	}
	defer release()
	defer waits.Outage.Record(ctx, began)

	for attempt := 0; !r.isLong(tenant, began); attempt++ {
		if ctxtime.Sleep(ctx, backoff.EqualJitter(retryBackoff.Delay(attempt))) != nil || !step() {
			return
		}
	}
}

// isLong reports whether a request that has been failing since a time is part of a long outage, and remembers it if so.
func (h *Holder) isLong(tenant string, since time.Time) bool {
	if h.cfg.DatabaseDownFor() >= h.cfg.Wait {
		return true
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	isOver := func(_ string, lastFailure time.Time) bool { return time.Since(lastFailure) > quietTime }
	if isOver(tenant, h.longOutages[tenant]) {
		if time.Since(since) < h.cfg.Wait {
			return false
		}
		maps.DeleteFunc(h.longOutages, isOver) // the map grows only here
	}

	h.longOutages[tenant] = time.Now()
	return true
}
