package gossip

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"time"

	"granary.dev/granary/client/backoff"
)

const profileKey = "granary-gossip"

var errGoroutines = errors.New("gossip: memberlist goroutines are still running")

// goroutines tracks the goroutines of a library that offers no way to wait for them. It uses a profiler label, which
// child goroutines inherit.
type goroutines struct{ label string }

// do runs f with the label.
func (g goroutines) do(ctx context.Context, f func()) {
	pprof.Do(ctx, pprof.Labels(profileKey, g.label), func(context.Context) { f() })
}

// pollBackoff spaces out the polls, because each lists all goroutines of the process.
var pollBackoff = backoff.Exponential{Initial: 10 * time.Millisecond, Max: 80 * time.Millisecond}

// wait returns when none is left, or fails when its sleeps add up to timeout. Time in which the whole process was
// paused does not count, because no goroutine could exit in it.
func (g goroutines) wait(timeout time.Duration) error {
	for polls := 0; ; polls++ {
		pause := pollBackoff.Delay(polls)
		<-time.After(pause) // sleep first: the library has only just told them to exit
		switch running, err := g.anyRunning(); {
		case err != nil:
			return fmt.Errorf("gossip: goroutine profile: %w", err)
		case !running:
			return nil
		}
		timeout -= pause
		if timeout <= 0 {
			return errGoroutines
		}
	}
}

// anyRunning looks for the label in a binary profile. The text format would symbolize each stack separately.
func (g goroutines) anyRunning() (bool, error) {
	var compressed bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&compressed, 0); err != nil {
		return false, err
	}
	r, err := gzip.NewReader(&compressed)
	if err != nil {
		return false, err
	}
	profile, err := io.ReadAll(r)
	return bytes.Contains(profile, []byte(g.label)), err
}
