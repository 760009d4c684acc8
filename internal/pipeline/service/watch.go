package service

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
)

// A service that is away is asked this often whether it is back.
const (
	firstLook = time.Second
	maxLook   = 15 * time.Second
)

// Outage tells whether a service can be asked.
type Outage struct {
	Err   error     // why it is away; nil: it is not
	Again time.Time // when it is asked again, while it is away
	Back  time.Time // when it came back last; zero: it never was away
}

// Watch knows whether a service is away. While it is, one small request now and then finds
// out when that is over, however many texts wait, and nobody else waits for it in vain.
type Watch struct {
	name, meanwhile string                      // what is away, and what that means to users
	probe           func(context.Context) error // without an error it has called Works
	breaker         *breaker.Breaker            // shows to operators what the watch knows
	log             *slog.Logger

	mu     sync.Mutex
	now    Outage
	worked time.Time // when the service embedded something last
	stop   context.CancelFunc
	closed bool
	ended  sync.WaitGroup
}

// NewWatch makes a watch over a service that is taken to be there. Probe asks it for something
// small, and calls Works when it gets that. The breaker is open while the service is away.
func NewWatch(name, meanwhile string, b *breaker.Breaker, probe func(context.Context) error, log *slog.Logger) *Watch {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Watch{name: name, meanwhile: meanwhile, probe: probe, breaker: b, log: log}
}

// State tells whether the service can be asked.
func (w *Watch) State() Outage {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

// Works is told of each good answer.
func (w *Watch) Works() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.worked = time.Now()
	if w.now.Err != nil {
		w.now = Outage{Back: w.worked}
		w.breaker.Back()
		w.stop()
		w.log.Info(w.name + " has recovered")
	}
}

// WorkedSince reports whether the service gave a good answer after t.
func (w *Watch) WorkedSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.worked.After(t)
}

// Away is told why the service cannot be asked.
func (w *Watch) Away(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || w.now.Err != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	w.stop = stop
	pause := w.note(err, firstLook)
	w.ended.Go(func() { w.look(ctx, pause) })
}

// note takes down why the service is away, and returns when it is asked again: after usual,
// or when it wants to be. Whoever calls it holds the lock.
func (w *Watch) note(err error, usual time.Duration) time.Duration {
	if w.now.Err == nil || pipeline.ReasonOf(w.now.Err) != pipeline.ReasonOf(err) {
		w.log.Warn(w.name+" is unavailable; "+w.meanwhile, "error", err)
	}
	asked, _ := RetryAfter(err)
	pause := max(usual, asked)
	w.now.Err, w.now.Again = err, time.Now().Add(pause)
	w.breaker.Away(pipeline.ReasonOf(err), w.now.Again)
	return pause
}

// look asks until the service is back.
func (w *Watch) look(ctx context.Context, pause time.Duration) {
	for usual := firstLook; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		err := w.probe(ctx)
		usual = min(2*usual, maxLook)
		w.mu.Lock()
		if ctx.Err() != nil { // it is back, or nobody wants to know
			w.mu.Unlock()
			return
		}
		pause = w.note(err, usual)
		w.mu.Unlock()
	}
}

// Close ends the looking.
func (w *Watch) Close() {
	w.mu.Lock()
	if w.closed = true; w.now.Err != nil {
		w.stop()
	}
	w.mu.Unlock()
	w.ended.Wait()
}
