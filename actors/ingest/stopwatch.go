package ingest

import (
	"sync"
	"time"
)

// sharedClock divides elapsed time evenly between the stopwatches that are running.
type sharedClock struct {
	mu      sync.Mutex
	running int
	last    time.Time
	elapsed time.Duration
}

// advance returns the clock's time, and then changes the number of running stopwatches by delta.
func (c *sharedClock) advance(delta int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.running > 0 {
		c.elapsed += now.Sub(c.last) / time.Duration(c.running)
	}
	c.last, c.running = now, c.running+delta
	return c.elapsed
}

// sample is one measurement: the wall time, and the stopwatch's share of it on the shared clock.
type sample struct{ wall, share time.Duration }

// isConcurrent reports whether other work ran during most of the sample.
func (s sample) isConcurrent() bool { return 2*s.wall > 3*s.share }

// cost returns the time that the work would take on a dedicated CPU. If more than parallelism tasks
// were active, the wall time includes waiting for each other.
func (s sample) cost(parallelism int) time.Duration {
	return min(s.wall, s.share*time.Duration(parallelism))
}

// stopwatch takes samples of one goroutine's work. Its owner stops it while waiting for a slot.
// A nil stopwatch measures nothing.
type stopwatch struct {
	clock      *sharedClock
	running    bool
	wallStart  time.Time
	clockStart time.Duration
	current    sample
}

func (m *costModel) newStopwatch() *stopwatch { return &stopwatch{clock: &m.clock} }

func (w *stopwatch) start() {
	if w != nil && !w.running {
		w.running, w.wallStart, w.clockStart = true, time.Now(), w.clock.advance(1)
	}
}

func (w *stopwatch) stop() {
	if w != nil && w.running {
		w.running = false
		w.current.share += w.clock.advance(-1) - w.clockStart
		w.current.wall += time.Since(w.wallStart)
	}
}

// takeSample returns the current sample and begins the next one.
func (w *stopwatch) takeSample() (s sample) {
	if w == nil {
		return sample{}
	}
	if w.running {
		w.stop()
		defer w.start()
	}
	s, w.current = w.current, sample{}
	return s
}
