package cluster

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// An Ask is retried at most twice, with a random backoff whose bound grows from 5 ms to 200 ms.
const (
	maxRetries   = 2
	retryInitial = 5 * time.Millisecond
	retryMost    = 200 * time.Millisecond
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

// backoff returns the delay before retry n, counted from 1: full jitter, uniform in [0, min(200 ms, 5 ms × 8ⁿ⁻¹)). The
// factor is large so that the few retries reach the bound.
func backoff(n int) time.Duration {
	most := retryInitial
	for range n - 1 {
		most = min(most*8, retryMost)
	}
	return rand.N(most)
}

// moveBackoff returns the delay before retry n of a call that found no owner: jitter in [½, 1) of min(200 ms, 5 ms ×
// 2ⁿ⁻¹).
func moveBackoff(n int) time.Duration {
	most := retryMost
	if n < 7 {
		most = min(most, retryInitial<<(n-1))
	}
	return most/2 + rand.N(most/2)
}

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
