package service

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
)

// Backoff between probes of an unavailable service.
const (
	firstProbeDelay = time.Second
	maxProbeDelay   = 15 * time.Second
)

// Outage is the availability of a service.
type Outage struct {
	Err         error     // cause of the outage; nil if available
	RetryAt     time.Time // time of the next probe during an outage
	RecoveredAt time.Time // time of the last recovery; zero if it never failed
}

// Watch tracks a service's availability. During an outage, one small periodic probe detects
// recovery, however much work is waiting, and callers fail fast.
type Watch struct {
	name, impact string                      // the service, and the impact of an outage on users
	probe        func(context.Context) error // must report its success to the watch
	breaker      *breaker.Breaker            // mirrors the state for operators
	log          *slog.Logger

	mu          sync.Mutex
	state       Outage
	lastSuccess time.Time // last successful response
	stop        context.CancelFunc
	closed      bool
	ended       sync.WaitGroup
}

// NewWatch returns a watch that assumes the service is available. probe sends a small request and
// must report a success to the watch. The circuit breaker is open during an outage.
func NewWatch(name, impact string, b *breaker.Breaker, probe func(context.Context) error, log *slog.Logger) *Watch {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Watch{name: name, impact: impact, probe: probe, breaker: b, log: log}
}

// State returns the service's availability.
func (w *Watch) State() Outage {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// RecordSuccess records a successful response.
func (w *Watch) RecordSuccess() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastSuccess = time.Now()
	if w.state.Err != nil {
		w.state = Outage{RecoveredAt: w.lastSuccess}
		w.breaker.ForceClose()
		w.stop()
		w.log.Info(w.name + " has recovered")
	}
}

// SucceededSince reports whether the service responded successfully after t.
func (w *Watch) SucceededSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastSuccess.After(t)
}

// MarkUnavailable marks the service as unavailable and starts probing it.
func (w *Watch) MarkUnavailable(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || w.state.Err != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	w.stop = stop
	pause := w.recordOutage(err, firstProbeDelay)
	w.ended.Go(func() { w.probeLoop(ctx, pause) })
}

// recordOutage records the cause and returns the delay until the next probe: delay, or the
// server's Retry-After if longer. The caller holds the lock.
func (w *Watch) recordOutage(err error, delay time.Duration) time.Duration {
	if w.state.Err == nil || pipeline.ReasonOf(w.state.Err) != pipeline.ReasonOf(err) {
		w.log.Warn(w.name+" is unavailable; "+w.impact, "error", err)
	}
	asked, _ := RetryAfter(err)
	pause := max(delay, asked)
	w.state.Err, w.state.RetryAt = err, time.Now().Add(pause)
	w.breaker.ForceOpen(pipeline.ReasonOf(err), w.state.RetryAt)
	return pause
}

// probeLoop probes until the service recovers.
func (w *Watch) probeLoop(ctx context.Context, pause time.Duration) {
	delays := backoff.Exponential{Initial: firstProbeDelay, Max: maxProbeDelay}
	for failures := 1; ; failures++ {
		if ctxtime.Sleep(ctx, pause) != nil {
			return
		}
		err := w.probe(ctx)
		w.mu.Lock()
		if ctx.Err() != nil { // recovered or closed
			w.mu.Unlock()
			return
		}
		pause = w.recordOutage(err, delays.Delay(failures))
		w.mu.Unlock()
	}
}

// Close stops probing.
func (w *Watch) Close() {
	w.mu.Lock()
	if w.closed = true; w.state.Err != nil {
		w.stop()
	}
	w.mu.Unlock()
	w.ended.Wait()
}
