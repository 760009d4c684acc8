package cluster

import (
	"context"
	"time"
)

// waiter is a pooled channel and timer on which a caller waits.
//
// Reuse is safe because the goroutine that moves a call to phaseDone decides whether wake gets a token. The finisher
// sends exactly one. A caller that cancels first sends none, and no other goroutine can. So after wait the channel is
// empty and has no pending sender.
type waiter struct {
	wake  chan struct{}
	timer *time.Timer // stopped between uses
}

func newWaiter() *waiter {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return &waiter{wake: make(chan struct{}, 1), timer: t}
}

// wait returns nil when the call is answered. It returns the context's error if ctx or the call's own deadline, which
// is left from now, comes first.
func (w *waiter) wait(ctx context.Context, c *Call, left time.Duration) error {
	if c.deadline.IsZero() {
		select {
		case <-w.wake:
			return nil
		case <-ctx.Done():
			return w.giveUp(c, ctx.Err())
		}
	}
	w.timer.Reset(left)
	defer w.timer.Stop()
	select {
	case <-w.wake:
		return nil
	case <-ctx.Done():
		return w.giveUp(c, ctx.Err())
	case <-w.timer.C:
		return w.giveUp(c, context.DeadlineExceeded)
	}
}

// giveUp cancels the call, or accepts its answer if that is already being delivered.
func (w *waiter) giveUp(c *Call, err error) error {
	if c.abandon() {
		return err
	}
	<-w.wake
	return nil
}
