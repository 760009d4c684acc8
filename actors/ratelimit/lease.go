package ratelimit

import (
	"context"
	"errors"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
)

// A flight is one lease request, shared by all waiting callers.
type flight struct {
	done chan struct{}
	err  error // valid when done is closed
}

// takeSlow is the slow path of a request that found no local token.
func (h *Holder) takeSlow(ctx context.Context, b *bucket, p priority) (tenant.TokenState, error) {
	var failed *flight // a flight that failed
	for {
		f, done, err := h.tryTake(b, p, failed)
		if done {
			return b.state(h.now(), b.left.Load()), err
		}
		if f == nil { // the account was evicted meanwhile
			b = h.Account(b.tenant, b.meter).bucket
			b.touch(h.now())
			continue
		}
		select {
		case <-f.done:
			if f.err != nil {
				failed = f
			}
		case <-ctx.Done():
			h.stopWaiting(b, f)
			return b.state(h.now(), b.left.Load()), ctx.Err()
		}
	}
}

// tryTake makes one attempt under the bucket's lock. It returns an outcome, or a flight to wait for.
func (h *Holder) tryTake(b *bucket, p priority, failed *flight) (f *flight, done bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Ended() {
		return nil, false, nil
	}
	now := h.now()
	if b.hasHeadroom(p) {
		if _, ok := b.take(now); ok {
			return nil, true, nil
		}
	}
	if now < b.rejected[p].until {
		return nil, true, b.limitError(p, now)
	}
	want, reserved := b.nextBlockSize(now), b.isReserved(p, now)
	if reserved {
		want = 0 // only check for a raised limit or returned tokens: a block would deprive other nodes
	}
	if b.unreachable {
		// The tenant is unavailable. Requests continue on credit while the lease is retried; background
		// work waits.
		if b.flight == nil && now >= b.retryAt {
			h.startLease(b, want, p)
		}
		switch {
		case p != priorityBackground && !reserved && b.spendOnCredit(now):
			h.credit.Add(1)
			return nil, true, nil
		case b.flight == nil || failed != nil:
			return nil, true, unavailableError()
		}
	}
	if b.flight == nil {
		h.startLease(b, want, p)
	}
	b.waiting++
	return b.flight, false, nil
}

// stopWaiting removes a canceled request from a flight.
func (h *Holder) stopWaiting(b *bucket, f *flight) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flight == f {
		b.waiting--
	}
}

// prefetch requests the next block before the tokens run out.
func (h *Holder) prefetch(b *bucket) {
	low := b.low.Load()
	if low < 0 || !b.low.CompareAndSwap(low, -1) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flight == nil && !b.Ended() && !b.unreachable {
		h.startLease(b, b.nextBlockSize(h.now()), priorityFull)
	}
}

// startLease sends a lease request in the background. The caller holds the bucket's lock. Only one request
// is in flight at a time, so answers are applied in order.
func (h *Holder) startLease(b *bucket, want int64, p priority) {
	f := &flight{done: make(chan struct{})}
	b.flight, b.waiting = f, 0
	q, lessor, sent := b.request(h.id, h.seq.Add(1), want, p == priorityBackground), b.lessor, h.now()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), leaseTimeout)
		defer cancel()
		a, from, err := h.lessor.Lease(ctx, b.tenant, b.meter, lessor, q)
		h.finishLease(b, f, q, a, from, sent, err)
	}()
}

// finishLease applies the result of a flight.
func (h *Holder) finishLease(
	b *bucket,
	f *flight,
	q tenant.TokenRequest,
	a tenant.TokenLease,
	from string,
	sent int64,
	err error,
) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := h.now()
	b.flight = nil
	if f.err = err; err != nil {
		b.unreachable, b.retryAt = true, now+int64(retryDelay)
		close(f.done)
		return
	}
	if granted := b.applyLease(a, from, sent, now); granted == 0 && q.Want > 0 {
		l := newRejection(now, a.RetryAfter)
		b.rejected[priorityBackground] = l
		if !q.Background {
			b.rejected[priorityFull], b.rejected[priorityEndUser] = l, l
		}
	}
	if !b.hasHeadroom(priorityEndUser) {
		b.rejected[priorityEndUser] = newRejection(now, a.Left)
	}
	close(f.done)
}

// retryAfter returns the delay that an error asks for, or retryDelay.
func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*apierror.Error](err); ok && e.RetryAfter > 0 {
		return e.RetryAfter
	}
	return retryDelay
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
