package ratelimit

import (
	"math"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
)

// bucket is the slow-path state of an account.
type bucket struct {
	*Account

	tenant string
	meter  tenant.Meter

	mu      sync.Mutex
	flight  *flight // the lease request in flight, or nil
	waiting int64   // requests that wait for it

	lessor       string
	window, held int64 // the current window, and the tokens leased in it
	block        int64 // size of the last lease
	leasedAt     int64
	rejected     [priorities]rejection // cached rejections

	unreachable  bool  // the last lease request failed
	retryAt      int64 // when to retry it
	credit       int64 // total tokens spent on credit
	charged      int64 // the part of credit that the tenant has charged
	windowCredit int64 // the part of credit in the window that ends at creditEnds
	creditEnds   int64
}

// A rejection is a cached "limit reached" answer.
type rejection struct {
	until int64 // valid until this time
	retry int64 // when the client should retry
}

func newRejection(now int64, retryAfter time.Duration) rejection {
	return rejection{until: now + int64(min(retryAfter, rejectionTTL)), retry: now + int64(retryAfter)}
}

// request builds the next lease request. The caller holds mu.
func (b *bucket) request(id string, seq, want int64, background bool) tenant.TokenRequest {
	return tenant.TokenRequest{
		Holder:     id,
		Seq:        seq,
		Window:     b.window,
		Held:       b.held,
		Used:       b.held - b.left.Load(),
		Want:       want,
		Background: background,
		Credit:     b.credit,
		Charged:    b.charged,
	}
}

// dropUnspent gives up the unspent tokens. The caller holds mu.
func (b *bucket) dropUnspent() {
	b.held -= max(0, b.left.Swap(0))
	b.low.Store(-1)
}

// nextBlockSize returns how many tokens to request. The size doubles while blocks are spent quickly, and
// shrinks when requests are rare. The caller holds mu.
func (b *bucket) nextBlockSize(now int64) int64 {
	n := max(1, b.block/4)
	switch since := time.Duration(now - b.leasedAt); {
	case b.block == 0:
		n = 1
	case since < time.Second:
		n = 2 * b.block
	case since < idleReturn:
		n = b.block
	}
	return max(n, b.waiting)
}

// applyLease applies the answer to a lease request that was sent at time sent. The caller holds mu.
func (b *bucket) applyLease(a tenant.TokenLease, lessor string, sent, now int64) (granted int64) {
	b.lessor, b.unreachable, b.charged = lessor, false, max(b.charged, a.Charged)
	// Store these first, so that a request which finds a token also sees its limit.
	b.base.Store(a.Base)
	b.remaining.Store(a.Remaining)
	if a.Window != b.window {
		b.window, granted = a.Window, a.Held
		b.left.Store(granted)
	} else {
		granted = max(0, a.Held-b.held)
		b.left.Add(granted)
	}
	b.held = a.Held
	b.ends.Store(sent + int64(a.Left))
	if granted > 0 {
		b.block, b.leasedAt = granted, now
		b.low.Store(-1)
		if granted >= minPrefetchBlock {
			b.low.Store(granted / 2)
		}
		b.rejected = [priorities]rejection{}
	}
	return granted
}

// minPrefetchBlock is the smallest block that enables prefetching. Smaller blocks mean few requests or few
// remaining tokens.
const minPrefetchBlock = 4

// spendOnCredit admits a request without a token if credit is left. The caller holds mu.
func (b *bucket) spendOnCredit(now int64) bool {
	base, remaining := b.base.Load(), b.remaining.Load()
	if now >= b.ends.Load() { // no lease was received for this window
		remaining = base
	}
	if now >= b.creditEnds { // a new window
		b.windowCredit, b.creditEnds = 0, max(now, b.ends.Load())
		if b.creditEnds == now {
			b.creditEnds = now + int64(b.meter.Period())
		}
	}
	if b.windowCredit >= min((base+creditShare-1)/creditShare, remaining/creditRoom) {
		return false
	}
	b.windowCredit++
	b.credit++
	return true
}

// limitError returns the error of a request that exceeds the rate limit.
func (b *bucket) limitError(p priority, now int64) *apierror.Error {
	l, base, what := b.rejected[p], b.base.Load(), "API calls an hour"
	switch b.meter.Kind() {
	case tenant.MeterVectors:
		what = "vector operations a minute"
	case tenant.MeterCredential:
		what = "API calls a minute for this credential"
	case tenant.MeterUserCalls, tenant.MeterVisitorCalls:
		what = "API calls an hour for one end user"
	case tenant.MeterUserVectors:
		what = "vector operations a minute for one end user"
	}
	format := "The limit of %d %s is reached."
	if p == priorityEndUser {
		format = "The limit of %d %s is reached for end users. What is left is reserved for editors and admins."
	}
	return apierror.Errorf(apierror.CodeResourceExhausted, b.meter.Reason(), format, base, what).
		With("limit", itoa(base)).With("window_seconds", itoa(int64(b.meter.Period()/time.Second))).
		After(max(time.Second, time.Duration(math.Ceil(time.Duration(l.retry-now).Seconds()))*time.Second))
}

func unavailableError() *apierror.Error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"The tenant's rate limits are unavailable; try again.").After(time.Second)
}
