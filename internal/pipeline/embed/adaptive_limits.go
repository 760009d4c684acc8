package embed

import (
	"sync"
	"time"
)

// Request limits. A passage request should take a few seconds, so that queries do not wait long
// behind it and a failure loses little work.
const (
	targetLatency = 5 * time.Second
	firstTimeout  = time.Minute // before any measurement; the service may be loading its model
	minTimeout    = 30 * time.Second
	queryTimeout  = 5 * time.Second
	timeoutFactor = 4 // timeout as a multiple of the expected time
	batchLimitTTL = time.Hour
	// A batch size that is rate limited for this long is assumed to exceed the limit by itself.
	starvationTime = 2 * time.Minute
)

// adaptiveLimits holds the observed speed and size limits of a service.
type adaptiveLimits struct {
	mu            sync.Mutex
	perText       time.Duration // 0 if unknown
	maxBatch      int           // texts accepted per request; 0 if unknown
	until         time.Time     // when larger batches are tried again
	maxTextLength int           // approximate tokens accepted per text; 0 if unknown

	limitedBatch int       // size of a rate-limited request, until one as large succeeds; 0 if none
	limitedSince time.Time // when it was first rate limited
}

// batch returns how many texts a request should have, at most limit.
func (p *adaptiveLimits) batch(limit int, now time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.maxBatch > 0 && now.Before(p.until) {
		limit = min(limit, p.maxBatch)
	}
	if p.perText > 0 {
		limit = min(limit, int(targetLatency/p.perText))
	}
	return max(limit, 1)
}

// timeout returns how long to wait for n texts.
func (p *adaptiveLimits) timeout(n int, as role, limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	least := minTimeout
	switch {
	case as == query:
		least = queryTimeout
	case p.perText == 0:
		least = firstTimeout
	}
	return min(max(least, timeoutFactor*p.perText*time.Duration(n)), limit)
}

// recordLatency records the time that n texts took.
func (p *adaptiveLimits) recordLatency(n int, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	each := d / time.Duration(n)
	if p.perText > 0 {
		each = (each + p.perText) / 2
	}
	p.perText = max(each, 1)
	if n >= p.limitedBatch {
		p.limitedBatch = 0
	}
}

// recordRateLimited records that a request of n texts gave up waiting for a rate limit. Not every
// service says when a request can never pass, so batches that keep failing are halved.
func (p *adaptiveLimits) recordRateLimited(n int, now time.Time) {
	p.mu.Lock()
	if p.limitedBatch == 0 || now.Sub(p.limitedSince) > batchLimitTTL {
		p.limitedBatch, p.limitedSince = n, now
	}
	p.limitedBatch = min(p.limitedBatch, n)
	starved := now.Sub(p.limitedSince) >= starvationTime
	if starved {
		p.limitedBatch = 0
	}
	p.mu.Unlock()
	if starved {
		p.recordBatchLimit((n+1)/2, now)
	}
}

// recordTimeout records that a request of n texts timed out.
func (p *adaptiveLimits) recordTimeout(n int, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.perText = max(p.perText, 2*d/time.Duration(n))
}

// recordBatchLimit records that requests of more than n texts are rejected. The cause may be their
// total length, so the limit expires.
func (p *adaptiveLimits) recordBatchLimit(n int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.maxBatch == 0 || n < p.maxBatch || now.After(p.until) {
		p.maxBatch, p.until = n, now.Add(batchLimitTTL)
	}
}

// recordTooLong records that a text of this length was rejected.
func (p *adaptiveLimits) recordTooLong(length int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if most := length * 3 / 4; p.maxTextLength == 0 || most < p.maxTextLength {
		p.maxTextLength = most
	}
}

// parts returns the number of parts to split a text of this length into.
func (p *adaptiveLimits) parts(length int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.maxTextLength == 0 || length <= p.maxTextLength {
		return 1
	}
	return (length + p.maxTextLength - 1) / p.maxTextLength
}
