package supervise

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/client/backoff"
)

// Backoff is a protoactor supervisor strategy with exponential backoff. The delay before restart n is
// Initial × Factorⁿ⁻¹, capped at Max, minus a random fraction of up to Jitter. Do not change the fields
// after the first use. A Backoff serves one parent, as the HandleFailure of the actor or of its props.
type Backoff struct {
	Initial    time.Duration // delay before the first restart, without jitter
	Max        time.Duration // longest delay
	Factor     float64       // growth per failure, at least 1
	Jitter     float64       // random fraction of the delay, from 0 (none) to 1 (full jitter)
	ResetAfter time.Duration // time without a failure that resets the count
	MaxRetries int           // restarts before the child is stopped; 0 stops it at its first failure

	// OnRetry is called on the parent's goroutine for a failure that will be retried. Failures are
	// numbered from 1.
	OnRetry func(child *actor.PID, failure int, delay time.Duration, reason any)
	// OnGiveUp is called on the parent's goroutine when a child is stopped permanently. The parent also
	// receives *actor.Terminated once the child has ended.
	OnGiveUp func(child *actor.PID, reason any)

	mu      sync.Mutex
	closed  bool
	pending map[string]*time.Timer // by child ID
}

var _ actor.SupervisorStrategy = (*Backoff)(nil)

// HandleFailure implements actor.SupervisorStrategy. The child's mailbox is suspended when it is called.
func (b *Backoff) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID,
	rs *actor.RestartStatistics, reason, _ any,
) {
	// The child's own statistics count the failures, so no state remains here when it ends.
	if last := rs.FailureCount(); last > 0 && rs.NumberOfFailures(b.ResetAfter+b.delay(last)) == 0 {
		rs.Reset()
	}
	rs.Fail()
	failure := rs.FailureCount()
	if failure > b.MaxRetries {
		b.giveUp(supervisor, child, reason)
		return
	}
	delay := b.jittered(b.delay(failure))
	if !b.scheduleRestart(delay, supervisor, child) {
		supervisor.StopChildren(child) // closed: the parent is stopping
		return
	}
	if b.OnRetry != nil {
		b.OnRetry(child, failure, delay, reason)
	}
}

// Close cancels all pending restarts. Children that fail afterwards are stopped. The parent calls Close
// when it stops; it is idempotent.
func (b *Backoff) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for _, t := range b.pending {
		t.Stop()
	}
	b.pending = nil
}

func (b *Backoff) giveUp(supervisor actor.Supervisor, child *actor.PID, reason any) {
	supervisor.StopChildren(child)
	if b.OnGiveUp != nil {
		b.OnGiveUp(child, reason)
	}
}

// scheduleRestart restarts the child after delay. It returns false after Close.
func (b *Backoff) scheduleRestart(delay time.Duration, supervisor actor.Supervisor, child *actor.PID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return false
	}
	if b.pending == nil {
		b.pending = make(map[string]*time.Timer)
	}
	id := child.GetId()
	var t *time.Timer
	t = time.AfterFunc(delay, func() {
		b.mu.Lock()
		due := b.pending[id] == t // false if canceled while the timer fired
		if due {
			delete(b.pending, id)
		}
		b.mu.Unlock()
		if due {
			supervisor.RestartChildren(child) // only sends a message, so any goroutine may call it
		}
	})
	b.pending[id] = t
	return true
}

// delay returns the delay after the nth failure, without jitter.
func (b *Backoff) delay(failure int) time.Duration {
	return backoff.Exponential{Initial: b.Initial, Max: b.Max, Factor: b.Factor}.Delay(failure - 1)
}

func (b *Backoff) jittered(d time.Duration) time.Duration {
	share := min(max(b.Jitter, 0), 1) * rand.Float64()
	return d - time.Duration(share*float64(d))
}
