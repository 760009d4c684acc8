package embed

import (
	"context"
	"math"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	// quotaWindow is the period over which services count requests and tokens.
	quotaWindow = time.Minute
	// passageShare is the part of their rate that passages keep when they have crowded out a query.
	passageShare = 0.8
	// The paced rate rises with the cube of time, as in TCP CUBIC: it stays below the service's limit for long, and
	// has doubled after paceDoubling. Pacing ends after paceLifetime.
	paceDoubling = 4 * time.Minute
	paceLifetime = 10 * time.Minute
	// maxYield bounds a pause of passages and the interval between them, so that queries cannot stop ingestion.
	maxYield = 5 * time.Second
)

// quota divides a service's rate limit, whose size is unknown, so that queries go first. Passages are not paced until
// a query is refused. The zero value is ready for use.
type quota struct {
	mu          sync.Mutex
	embedded    []time.Time // when requests for passages succeeded, in the last quotaWindow
	lastRefusal time.Time   // of passages
	lastQuery   time.Time
	pausedUntil time.Time

	interval  time.Duration // between requests for passages, as of pacedAt
	pacedAt   time.Time
	settledAt time.Time // until then, a refusal does not show that the pace is still too high
	nextSend  time.Time
}

// awaitTurn waits until a request for passages may be sent.
func (q *quota) awaitTurn(ctx context.Context) error {
	if err := ctxtime.Sleep(ctx, q.schedule()); err != nil {
		return err
	}

	for end := time.Now().Add(maxYield); ; {
		q.mu.Lock()
		pause := min(time.Until(q.pausedUntil), time.Until(end))
		q.mu.Unlock()

		if pause <= 0 {
			return nil
		}
		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// schedule takes the next time at which the pace allows a request, and returns the delay until then.
func (q *quota) schedule() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	interval := q.currentInterval()
	if interval == 0 {
		return 0
	}

	delay := max(0, time.Until(q.nextSend))
	q.nextSend = time.Now().Add(delay + interval)
	return delay
}

func (q *quota) currentInterval() time.Duration {
	age := time.Since(q.pacedAt)
	if age > paceLifetime || time.Since(q.lastQuery) > 2*quotaWindow {
		return 0
	}
	return time.Duration(float64(q.interval) / (1 + math.Pow(age.Seconds()/paceDoubling.Seconds(), 3)))
}

// pausePassages holds back all of them, which lets the service's allowance build up, also for other nodes' queries.
func (q *quota) pausePassages(d time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if d > time.Until(q.pausedUntil) {
		q.pausedUntil = time.Now().Add(d)
	}
}

// recordPassages records the result of a request for passages.
func (q *quota) recordPassages(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for len(q.embedded) > 0 && time.Since(q.embedded[0]) > quotaWindow {
		q.embedded = q.embedded[1:]
	}

	if err == nil {
		q.embedded = append(q.embedded, time.Now())
	} else if isRateLimited(err) {
		q.lastRefusal = time.Now()
	}
}

// recordQuery records the result of a query, and slows passages down if they have used up the limit.
func (q *quota) recordQuery(err error, retryAfter time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := time.Now()
	q.lastQuery = now

	isCrowdedOut := isRateLimited(err) && len(q.embedded) > 0 && now.Sub(q.lastRefusal) < quotaWindow
	if !isCrowdedOut || now.Before(q.settledAt) {
		return
	}

	period := min(now.Sub(q.embedded[0])+retryAfter, quotaWindow)
	measured := period / time.Duration(len(q.embedded))
	q.interval = min(time.Duration(float64(measured)/passageShare), maxYield)
	q.pacedAt = now
	q.settledAt = now.Add(max(retryAfter, maxYield))
}
