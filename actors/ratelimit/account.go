package ratelimit

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/tenant"
)

// An Account holds this node's tokens for one meter of one tenant. It is all that the fast path reads, and
// fits in one cache line; the rest is allocated separately, so the accounts of many tenants stay dense. A
// frequent caller may keep an account until [Account.Ended], which saves the lookup. Times are those of
// Holder.now. An Account is safe for concurrent use.
type Account struct {
	left      atomic.Int64 // unspent tokens; increased only under bucket.mu
	ends      atomic.Int64 // end of their window; 0 before the first lease; or ended
	seen      atomic.Int64 // time of the last request, accurate to seenStep
	low       atomic.Int64 // prefetch threshold; -1: no prefetch
	base      atomic.Int64 // the limit, as of the last lease
	remaining atomic.Int64 // the tenant's remaining tokens, as of the last lease
	h         *Holder
	bucket    *bucket
}

// ended is the value of Account.ends after eviction.
const ended = -1

// seenStep is the resolution of Account.seen, so that most requests need not write it.
const seenStep = 10 * time.Millisecond

func newAccount(h *Holder, tenant string, m tenant.Meter) *Account {
	a := &Account{h: h}
	a.bucket = &bucket{Account: a, tenant: tenant, meter: m}
	a.low.Store(-1)
	return a
}

// Take spends a token, see [Holder.Take].
func (a *Account) Take(ctx context.Context) (tenant.TokenState, error) {
	return a.takeAs(ctx, priorityFull)
}

// TakeForEndUser spends a token, see [Holder.TakeForEndUser].
func (a *Account) TakeForEndUser(ctx context.Context) (tenant.TokenState, error) {
	return a.takeAs(ctx, priorityEndUser)
}

func (a *Account) takeAs(ctx context.Context, p priority) (tenant.TokenState, error) {
	now := a.h.now()
	a.touch(now)
	if a.hasHeadroom(p) {
		if left, ok := a.spend(now); ok {
			return a.state(now, left), nil
		}
	}
	return a.h.takeSlow(ctx, a.bucket, p)
}

// Ended reports whether the account was evicted for being idle. It still works by forwarding to its
// successor, but [Holder.Account] is faster.
func (a *Account) Ended() bool { return a.ends.Load() == ended }

// spend is the fast path of a request. It returns the tokens left.
func (a *Account) spend(now int64) (left int64, ok bool) {
	if left, ok = a.take(now); ok && left <= a.low.Load() {
		a.h.prefetch(a.bucket)
	}
	return left, ok
}

func (a *Account) touch(now int64) {
	if now-a.seen.Load() >= int64(seenStep) {
		a.seen.Store(now)
	}
}

// take spends a token if there is one, and returns the tokens left.
func (a *Account) take(now int64) (left int64, ok bool) {
	if now >= a.ends.Load() {
		return 0, false
	}
	for {
		n := a.left.Load()
		if n <= 0 {
			return 0, false
		}
		if a.left.CompareAndSwap(n, n-1) {
			return n - 1, true
		}
	}
}

// state returns the rate limit state to report, given the local tokens left.
func (a *Account) state(now, left int64) tenant.TokenState {
	return tenant.TokenState{
		Base:      a.base.Load(),
		Remaining: a.remaining.Load() + max(0, left),
		Reset:     time.Duration(max(0, a.ends.Load()-now)),
	}
}
