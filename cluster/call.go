package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Phases of a call. The phase only advances, by compare-and-swap. The goroutine that sets phaseDone owns the answer.
const (
	phaseQueued  uint32 = iota // waits in a mailbox
	phaseRunning               // in the grain's Receive
	phaseParked                // Receive returned without an answer; the grain answers later
	phaseDone                  // answered, or canceled by its caller
)

// errGaveUp is the cause of a call's context once its caller no longer waits.
var errGaveUp = errors.New("cluster: the caller stopped waiting")

// outcome tells Ask the origin of an answer, so that an error that a grain passes on from another Ask is not mistaken
// for this Ask's own.
type outcome uint8

const (
	byGrain  outcome = iota // Reply: reply and err are the grain's
	byStop                  // the grain stopped after delivery
	byMove                  // the grain stopped before delivery; safe to retry
	byPanic                 // the grain panicked on it
	byNode                  // the node abandoned a grain that never returned
	byExpiry                // the caller's context ended before delivery
)

// Call is one request to a grain, and the means to reply to it. A grain receives it as ctx.Message() and needs three
// methods: Request, Context and Reply.
//
// A grain may keep a Call indefinitely and reply from any goroutine. Calls are therefore not pooled, because a late
// second Reply would answer another caller. Only the channel that wakes the caller is reused, see [Node.Ask].
type Call struct {
	request  proto.Message
	caller   context.Context
	deadline time.Time // zero when the caller's context has its own
	wake     chan struct{}
	then     func(*Call) // for remote callers: called by the replying goroutine instead of a wake-up

	phase   atomic.Uint32
	outcome outcome // written by the goroutine that set phaseDone, read after wake
	reply   proto.Message
	err     error
	moved   bool // with byMove: this node no longer owns the grain

	lazy atomic.Pointer[cancelContext]

	// Guarded by the activation's mutex.
	owner      *activation // set while parked
	prev, next *Call       // links of the parked list
}

// cancelContext is made only for calls whose caller has no deadline.
type cancelContext struct {
	context.Context
	cancel context.CancelCauseFunc
	stop   context.CancelFunc
}

// Request returns the request message. It is shared with a local caller, so it must not be modified.
func (c *Call) Request() proto.Message { return c.request }

// Context returns the caller's context. If that has no deadline, it gets the node's AskTimeout, and is also canceled
// once the call is answered. Work that must outlive the caller runs on context.WithoutCancel.
func (c *Call) Context() context.Context {
	if c.deadline.IsZero() {
		return c.caller
	}
	if l := c.lazy.Load(); l != nil {
		return l
	}
	inner, cancel := context.WithCancelCause(c.caller)
	ctx, stop := context.WithDeadline(inner, c.deadline)
	l := &cancelContext{Context: ctx, cancel: cancel, stop: stop}
	if !c.lazy.CompareAndSwap(nil, l) {
		stop()
		cancel(nil)
		return c.lazy.Load()
	}
	if c.phase.Load() == phaseDone {
		c.release()
	}
	return l
}

// Reply answers the call. Only the first reply counts. It may be called from any goroutine, even after the grain has
// stopped. The reply is shared with a local caller, so it must not be modified afterwards. A nil reply without an error
// becomes an empty message, as it would from a remote node.
func (c *Call) Reply(reply proto.Message, err error) {
	if reply == nil && err == nil {
		reply = &emptypb.Empty{}
	}
	c.finish(byGrain, reply, err)
}

// finish answers the call and wakes the caller. It reports whether this was the first answer.
func (c *Call) finish(o outcome, reply proto.Message, err error) bool {
	if !c.close() {
		return false
	}
	c.outcome, c.reply, c.err = o, reply, err
	if c.then != nil {
		c.then(c)
		return true
	}
	c.wake <- struct{}{} // never blocks: capacity 1, and one finisher per call
	return true
}

// abandon cancels a call for its caller. If it reports false, the call is being answered and the caller must receive
// from wake.
func (c *Call) abandon() bool { return c.close() }

// close moves the call to phaseDone, unless it is already there.
func (c *Call) close() bool {
	for {
		p := c.phase.Load()
		if p == phaseDone {
			return false
		}
		if !c.phase.CompareAndSwap(p, phaseDone) {
			continue
		}
		if p == phaseParked {
			c.owner.unpark(c)
		}
		c.release()
		return true
	}
}

func (c *Call) release() {
	if l := c.lazy.Load(); l != nil {
		l.cancel(errGaveUp)
		l.stop()
	}
}

// start delivers the call to the grain. It reports false if the caller has canceled it.
func (c *Call) start() bool {
	if !c.phase.CompareAndSwap(phaseQueued, phaseRunning) {
		return false
	}
	if c.caller.Err() != nil {
		c.finish(byExpiry, nil, nil)
		return false
	}
	return true
}
