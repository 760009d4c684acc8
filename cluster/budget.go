package cluster

import (
	"sync/atomic"
	"time"

	"granary.dev/granary/client/backoff"
)

// maxRetries limits the retries of an Ask that count against the retry budget.
const maxRetries = 2

var (
	// retryBackoff has a large factor, so that the few retries reach its maximum.
	retryBackoff = backoff.Exponential{Initial: 5 * time.Millisecond, Max: 200 * time.Millisecond, Factor: 8}
	// moveBackoff is for calls that found no owner.
	moveBackoff = backoff.Exponential{Initial: 5 * time.Millisecond, Max: 200 * time.Millisecond}
)

// The retry budget limits retries to a tenth of the load. Each Ask earns a tenth of a retry, up to a burst of ten.
const (
	retryCost = 10
	retrySave = 10 * retryCost
)

// retryBudget is a token bucket of tenths of a retry.
type retryBudget struct {
	tenths atomic.Int64
}

func newRetryBudget() *retryBudget {
	b := &retryBudget{}
	b.tenths.Store(retrySave)
	return b
}

// earn adds a tenth of a retry. A full bucket is only read, so cores do not contend for its cache line.
func (b *retryBudget) earn() {
	if b.tenths.Load() < retrySave {
		b.tenths.Add(1)
	}
}

// spend takes one retry from the budget, if available.
func (b *retryBudget) spend() bool {
	for {
		t := b.tenths.Load()
		if t < retryCost {
			return false
		}
		if b.tenths.CompareAndSwap(t, t-retryCost) {
			return true
		}
	}
}

// retryDelay returns the delay before retry n, counted from 1.
func retryDelay(n int) time.Duration { return backoff.FullJitter(retryBackoff.Delay(n - 1)) }

// moveDelay returns the delay before retry n, counted from 1, of a call that found no owner.
func moveDelay(n int) time.Duration { return backoff.EqualJitter(moveBackoff.Delay(n - 1)) }

// Bounds of a rejection's retry-after hint.
const (
	hintLeast   = 10 * time.Millisecond
	hintUnknown = 100 * time.Millisecond
	hintMost    = 2 * time.Second
)

// retryAfter estimates how long half of the queue will take, from the throughput since an earlier rejection. It reads
// the clock only when a call is rejected. a.mu is held.
func (a *activation) retryAfter(queued int, now int64) time.Duration {
	elapsed := now - a.refusedAt
	done := a.served - a.servedAt
	if a.refusedAt == 0 || elapsed > int64(time.Minute) {
		a.refusedAt, a.servedAt = now, a.served
		return hintUnknown
	}
	if elapsed > int64(time.Second) {
		a.refusedAt, a.servedAt = now, a.served
	}
	return retryAfterHint(queued, done, time.Duration(elapsed))
}

// retryAfterHint computes that estimate from the queue length, the calls handled and the time they took.
func retryAfterHint(queued int, done uint32, took time.Duration) time.Duration {
	if done == 0 || took <= 0 {
		return min(max(hintUnknown, took), hintMost)
	}
	half := took.Seconds() / float64(done) * float64(queued) / 2
	if half >= hintMost.Seconds() {
		return hintMost
	}
	return max(hintLeast, time.Duration(half*float64(time.Second)))
}
