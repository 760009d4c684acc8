package kbgrain

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
)

// deadlineMargin is how long before its deadline a call stops waiting, so that the caller learns the reason.
const deadlineMargin = 100 * time.Millisecond

// waiters holds the calls that wait for a later commit: searches for their min_revision, and additions for the erasure
// that frees their id.
type waiters struct{ waiting []*waiter }

// waiter is one such call. It is also the message that its time is up. Either resume or giveUp is called, once.
type waiter struct {
	call    grain.Call
	limit   time.Duration // of the wait, besides the call's deadline; 0: none
	isReady func() bool
	resume  func(error)
	giveUp  func()

	stop func() // stops the timers
}

func (ws *waiters) idle() bool { return len(ws.waiting) == 0 }

// add keeps a call until it is ready or its time is up. tell sends a message to the grain.
func (ws *waiters) add(tell func(any), w *waiter) {
	ctx, cancel := w.waitingTime()
	stopTelling := context.AfterFunc(ctx, func() { tell(w) })
	w.stop = func() {
		stopTelling()
		cancel()
	}

	ws.waiting = append(ws.waiting, w)
}

// waitingTime returns a context that ends when the call should stop waiting.
func (w *waiter) waitingTime() (context.Context, context.CancelFunc) {
	ctx := w.call.Context()
	deadline, hasDeadline := ctx.Deadline()
	left := time.Until(deadline) - deadlineMargin

	switch {
	case w.limit > 0 && (!hasDeadline || w.limit < left):
		return context.WithTimeout(ctx, w.limit)
	case hasDeadline:
		return context.WithTimeout(ctx, left)
	}
	return context.WithCancel(ctx)
}

// resumeReady resumes the calls that are ready, oldest first. One that has to wait again is added again.
func (ws *waiters) resumeReady() {
	waiting := ws.waiting
	ws.waiting = nil

	for _, w := range waiting {
		if !w.isReady() {
			ws.waiting = append(ws.waiting, w)
			continue
		}
		w.stop()
		w.resume(nil)
	}
}

// expire ends the wait of a call whose time is up, unless it has ended already.
func (ws *waiters) expire(w *waiter) {
	i := slices.Index(ws.waiting, w)
	if i < 0 {
		return
	}

	ws.waiting = slices.Delete(ws.waiting, i, i+1)
	w.stop()
	w.giveUp()
}

func (ws *waiters) failAll(err error) {
	waiting := ws.waiting
	ws.waiting = nil

	for _, w := range waiting {
		w.stop()
		w.resume(err)
	}
}
