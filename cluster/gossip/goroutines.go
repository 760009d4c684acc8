package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"time"
)

const (
	profileKey = "granary-gossip"
	pollFirst  = 10 * time.Millisecond
	pollMost   = 80 * time.Millisecond // each look lists all goroutines of the process
)

var errGoroutines = errors.New("gossip: memberlist goroutines are still running")

// goroutines finds those that a library has started and gives no handle on: a
// profiler label is inherited by every goroutine that one with it starts.
type goroutines struct{ label string }

// do runs f with the label.
func (g goroutines) do(ctx context.Context, f func()) {
	pprof.Do(ctx, pprof.Labels(profileKey, g.label), func(context.Context) { f() })
}

// wait returns when none is left, or with an error when its pauses add up to timeout. Time in
// which the whole process stood still does not count: nobody could end in it.
func (g goroutines) wait(timeout time.Duration) error {
	for pause := pollFirst; ; pause = min(2*pause, pollMost) {
		var all bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&all, 1); err != nil {
			return fmt.Errorf("gossip: goroutine profile: %w", err)
		}
		if !bytes.Contains(all.Bytes(), []byte(g.label)) {
			return nil
		}
		if timeout <= 0 {
			return errGoroutines
		}
		timeout -= pause
		<-time.After(pause)
	}
}
