package cluster

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"
)

// safeKey marks a context whose request is idempotent.
type safeKey struct{}

// WithSafe marks requests sent under ctx as idempotent: repeating them does no harm. Only then does Ask retry a
// call that a grain received and did not answer.
func WithSafe(ctx context.Context) context.Context {
	return context.WithValue(ctx, safeKey{}, true)
}

// Ask sends msg to the grain of id, activates the grain if needed, and returns its reply. It waits until ctx is done,
// or for Config.AskTimeout if ctx has no deadline. It then returns the context's error, and the call's outcome is
// unknown.
//
// A call that never reached a grain (its mailbox was full, or the grain stopped first) is retried at most twice, with
// jitter and within a retry budget of a tenth of all calls. A call that did reach it is retried only under [WithSafe].
// A call that found no owner, during a hand-off or before a failed owner is evicted, is retried until the deadline:
// waiting adds no load, and the caller sees a delay instead of an error. The same holds if the grain's error has a
// method NotApplied() bool that returns true.
//
// Errors of the cluster are [*Error] ([ErrBusy], [ErrUnavailable], [ErrDeadLetter], [ErrPanicked], [ErrStopped],
// [ErrUnknownKind]), [protocol.ErrInvalidIdentity], or the context's. A grain's own error is returned unchanged.
// Neither side may modify msg or the reply afterwards, because they are shared on one node. A grain must ask another
// grain from a goroutine or a child. In Receive it would block, and two grains that ask each other would deadlock until
// their deadlines.
func (n *Node) Ask(ctx context.Context, id Identity, msg proto.Message) (proto.Message, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.budget.earn()

	// The default timeout is a plain deadline, because a derived context would allocate on every call.
	var deadline time.Time
	var left time.Duration
	if _, has := ctx.Deadline(); !has {
		left = n.cfg.AskTimeout
		deadline = time.Now().Add(left)
	}

	hash := id.Hash()
	var retries, moves int
	for {
		s := n.snapshot.Load()
		got := n.attempt(ctx, s, &id, hash, msg, deadline, left)

		var delay time.Duration
		var viewChanged <-chan struct{}
		switch {
		case got.retry == retryElsewhere && n.membership != nil:
			// A new view probably names the owner, so it cuts the wait short.
			moves++
			delay = moveDelay(moves)
			viewChanged = s.replaced
		case n.mayRetry(ctx, got.retry, retries):
			retries++
			delay = retryDelay(retries)
		default:
			return got.reply, got.err
		}

		if !pause(ctx, delay, deadline, viewChanged) {
			return got.reply, got.err
		}
		if !deadline.IsZero() {
			left = time.Until(deadline)
		}
	}
}

// retry says whether a failed attempt may be retried.
type retry uint8

const (
	retryNever     retry = iota
	retryIfSafe          // a grain received it
	retryAlways          // no grain received it
	retryElsewhere       // its grain is moving or has moved, and nothing was applied
)

// attemptResult is the outcome of one attempt.
type attemptResult struct {
	reply proto.Message
	err   error
	retry retry
}

// mayRetry reports whether to retry after the given number of earlier retries. If so, it charges the budget.
func (n *Node) mayRetry(ctx context.Context, again retry, retries int) bool {
	if again == retryNever || retries >= maxRetries {
		return false
	}
	if again == retryIfSafe && !isSafe(ctx) {
		return false
	}
	return n.budget.spend()
}

func isSafe(ctx context.Context) bool { return ctx.Value(safeKey{}) != nil }

// attempt sends the call once and waits for the answer. A deadline and the time remaining are passed only if ctx has no
// deadline.
func (n *Node) attempt(
	ctx context.Context,
	s *snapshot,
	id *Identity,
	hash uint64,
	msg proto.Message,
	deadline time.Time,
	left time.Duration,
) attemptResult {
	isRemote := n.membership != nil && !s.local(hash, id.Tenant)
	if isRemote {
		return n.attemptRemote(ctx, s, id, hash, msg, deadline)
	}
	return n.attemptLocal(&Call{request: msg, caller: ctx, deadline: deadline}, id, hash, left)
}

// attemptLocal is [Node.attempt] for an actor on this node.
func (n *Node) attemptLocal(c *Call, id *Identity, hash uint64, left time.Duration) attemptResult {
	w := n.waiters.Get().(*waiter)
	c.wake = w.wake
	if again, err := n.send(c, id, hash); err != nil {
		n.waiters.Put(w)
		return attemptResult{err: err, retry: again}
	}

	err := w.wait(c.caller, c, left)
	n.waiters.Put(w) // reusable on every path, see waiter
	if err != nil {
		return attemptResult{err: err}
	}
	return c.result(id)
}

// send enqueues the call in its grain's mailbox.
func (n *Node) send(c *Call, id *Identity, hash uint64) (retry, error) {
	for {
		if !n.running() {
			return retryNever, n.notRunning(id)
		}
		if !n.mayHost(id, hash) {
			// The view has changed since the caller chose this node.
			return retryElsewhere, &Error{Reason: ReasonUnavailable, Identity: *id}
		}

		a := n.registry.find(id, hash)
		if a == nil {
			// Identities in the registry were validated when they were added.
			kind, err := n.check(id)
			if err != nil {
				return retryNever, err
			}
			if n.registry.activate(kind, id, hash, c) {
				return retryAlways, nil
			}
			continue // another caller activated it first, or the node is stopping
		}

		if taken, err := a.offer(c); taken {
			return retryAlways, err
		}
		// The grain has stopped. It leaves the registry under the same lock, so the next lookup finds a new activation
		// or none.
	}
}

// check validates an identity, and returns its kind.
func (n *Node) check(id *Identity) (*Kind, error) {
	if err := id.Validate(); err != nil {
		return nil, err
	}
	kind, ok := n.cfg.kinds[id.Kind]
	if !ok {
		return nil, &Error{Reason: ReasonUnknownKind, Identity: *id}
	}
	return kind, nil
}

// notRunning returns the error of a node that has not started yet, or has stopped.
func (n *Node) notRunning(id *Identity) error {
	if n.state.Load() == nodeNew {
		return &Error{Reason: ReasonUnavailable, Identity: *id}
	}
	return &Error{Reason: ReasonStopped, Identity: *id}
}

// result converts a call's outcome into the result of Ask.
func (c *Call) result(id *Identity) attemptResult {
	switch c.outcome {
	case byGrain:
		if c.err != nil && notApplied(c.err) {
			return attemptResult{err: c.err, retry: retryElsewhere}
		}
		return attemptResult{reply: c.reply, err: c.err}
	case byStop:
		return attemptResult{err: &Error{Reason: ReasonDeadLetter, Identity: *id}, retry: retryIfSafe}
	case byMove:
		if c.moved {
			return attemptResult{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: retryElsewhere}
		}
		return attemptResult{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: retryAlways}
	case byPanic:
		return attemptResult{err: &Error{Reason: ReasonPanicked, Identity: *id}}
	case byExpiry:
		return attemptResult{err: c.caller.Err()}
	default: // byNode
		return attemptResult{err: &Error{Reason: ReasonStopped, Identity: *id}}
	}
}

// notApplied reports whether a grain's error says that nothing was applied, so the call may be retried on the current
// owner.
func notApplied(err error) bool {
	var e interface{ NotApplied() bool }
	return errors.As(err, &e) && e.NotApplied()
}

// pause waits for d, or until replaced is closed by a view change. It reports false if no time is left for a retry.
func pause(ctx context.Context, d time.Duration, deadline time.Time, replaced <-chan struct{}) bool {
	if !deadline.IsZero() && time.Until(deadline) <= d {
		return false
	}
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= d {
		return false
	}

	select {
	case <-time.After(d):
	case <-replaced:
	case <-ctx.Done():
		return false
	}
	return true
}
