package embed

import (
	"sync"
	"time"
)

// Bounds of requests. A request for passages is to take some seconds, so that questions do
// not wait long behind it and little is lost with it.
const (
	goodTime     = 5 * time.Second
	firstTimeout = time.Minute // while nothing is known of the service: it may be loading its model
	minTimeout   = 30 * time.Second
	queryTimeout = 5 * time.Second
	patience     = 4 // times the expected time are waited
	sizeHolds    = time.Hour
)

// pace is how fast a service turned out to be, and what it takes at a time.
type pace struct {
	mu      sync.Mutex
	perText time.Duration // 0: not known
	most    int           // texts that it takes in a request; 0: not known
	until   time.Time     // when more are tried again
	longest int           // words or so that it takes in a text; 0: not known
}

// batch returns how many texts a request should have, at most limit.
func (p *pace) batch(limit int, now time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.most > 0 && now.Before(p.until) {
		limit = min(limit, p.most)
	}
	if p.perText > 0 {
		limit = min(limit, int(goodTime/p.perText))
	}
	return max(limit, 1)
}

// timeout returns how long to wait for n texts.
func (p *pace) timeout(n int, as role, limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	least := minTimeout
	switch {
	case as == query:
		least = queryTimeout
	case p.perText == 0:
		least = firstTimeout
	}
	return min(max(least, patience*p.perText*time.Duration(n)), limit)
}

// took learns from n texts that were embedded.
func (p *pace) took(n int, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	each := d / time.Duration(n)
	if p.perText > 0 {
		each = (each + p.perText) / 2
	}
	p.perText = max(each, 1)
}

// tookTooLong learns from n texts that were waited for in vain.
func (p *pace) tookTooLong(n int, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.perText = max(p.perText, 2*d/time.Duration(n))
}

// takes learns that a request of more than n texts is refused. It may be their length that
// is, so more are tried after a while.
func (p *pace) takes(n int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.most == 0 || n < p.most || now.After(p.until) {
		p.most, p.until = n, now.Add(sizeHolds)
	}
}

// tooLong learns that a text of this length is refused.
func (p *pace) tooLong(length int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if most := length * 3 / 4; p.longest == 0 || most < p.longest {
		p.longest = most
	}
}

// parts returns in how many a text of this length is to be cut.
func (p *pace) parts(length int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.longest == 0 || length <= p.longest {
		return 1
	}
	return (length + p.longest - 1) / p.longest
}
