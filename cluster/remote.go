package cluster

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// attemptRemote sends the call to the node that owns the grain and waits for the
// answer.
func (n *Node) attemptRemote(
	ctx context.Context,
	s *snapshot,
	id *Identity,
	hash uint64,
	msg proto.Message,
	deadline time.Time,
) attemptResult {
	if !n.running() {
		return attemptResult{err: n.notRunning(id)}
	}
	kind, err := n.check(id)
	if err != nil {
		return attemptResult{err: err}
	}

	owner, ok := s.owner(hash, id.Tenant)
	if !ok || owner == s.self {
		// The grain has no owner yet, or this node is leaving or rejoining.
		return attemptResult{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: retryElsewhere}
	}

	request, err := proto.Marshal(msg)
	if err != nil {
		return attemptResult{err: err}
	}
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}

	addr, relay := n.membership.routeTo(s, owner)
	ctx, span := startClientSpan(ctx, id, owner)
	reply, err := n.membership.client.Call(ctx, addr, &nodev1.Call{
		Kind:    id.Kind,
		Tenant:  id.Tenant,
		Grain:   id.ID,
		Request: request,
		View:    s.view.Version,
		Relay:   relay,
		Trace:   tracing.Parent(ctx),
	})
	span.End(failureOf(reply, err))

	// A relayed call says nothing about the direct link to the owner.
	if !relay {
		n.membership.dim.record(owner, err)
	}

	if !relay && kind.Preload != nil && errors.Is(err, transport.ErrNotSent) {
		n.membership.preloads.beforeFailover(s.view, owner, *id)
	}

	if err != nil {
		return n.classifyFailure(ctx, id, err)
	}
	return n.remoteResult(kind, id, reply)
}

// classifyFailure decides whether a call that got no response may be retried.
func (n *Node) classifyFailure(ctx context.Context, id *Identity, err error) attemptResult {
	switch {
	case errors.Is(err, transport.ErrNotSent):
		return attemptResult{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: retryElsewhere}
	case errors.Is(err, transport.ErrLost):
		return attemptResult{err: &Error{Reason: ReasonDeadLetter, Identity: *id}, retry: retryIfSafe}
	case errors.Is(err, transport.ErrFull):
		return attemptResult{
			err:   &Error{Reason: ReasonBusy, Identity: *id, RetryAfter: hintUnknown},
			retry: retryAlways,
		}
	case ctx.Err() != nil:
		return attemptResult{err: ctx.Err()}
	}
	return attemptResult{err: err}
}

// remoteResult converts another node's reply into the form of a local one.
func (n *Node) remoteResult(kind *Kind, id *Identity, r *nodev1.Reply) attemptResult {
	fail := func(reason string, again retry) attemptResult {
		return attemptResult{err: &Error{
			Reason:     reason,
			Identity:   *id,
			RetryAfter: time.Duration(r.GetRetryAfterMicros()) * time.Microsecond,
		}, retry: again}
	}

	switch r.GetOutcome() {
	case nodev1.Outcome_OUTCOME_REPLY:
		reply := kind.Reply()
		if err := proto.Unmarshal(r.GetReply(), reply); err != nil {
			return fail(ReasonMalformed, retryNever)
		}
		return attemptResult{reply: reply}
	case nodev1.Outcome_OUTCOME_ERROR:
		err := n.membership.cfg.Errors.Decode(r.GetError())
		if r.GetNotApplied() {
			return attemptResult{err: err, retry: retryElsewhere}
		}
		return attemptResult{err: err}
	case nodev1.Outcome_OUTCOME_MOVED, nodev1.Outcome_OUTCOME_STOPPED:
		return fail(ReasonUnavailable, retryElsewhere)
	case nodev1.Outcome_OUTCOME_BUSY:
		return fail(ReasonBusy, retryAlways)
	case nodev1.Outcome_OUTCOME_GONE:
		return fail(ReasonDeadLetter, retryIfSafe)
	case nodev1.Outcome_OUTCOME_PANICKED:
		return fail(ReasonPanicked, retryNever)
	case nodev1.Outcome_OUTCOME_UNKNOWN_KIND:
		return fail(ReasonUnknownKind, retryNever)
	case nodev1.Outcome_OUTCOME_EXPIRED:
		return attemptResult{err: context.DeadlineExceeded}
	}
	return fail(ReasonMalformed, retryNever)
}

// ping returns a node's id and, if back is set, whether it can reach that address.
func (s *membership) ping(
	ctx context.Context,
	addr, from string,
	view int64,
	back string,
) (*nodev1.PingResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timing.CallTimeout)
	defer cancel()
	r, err := s.client.Ping(ctx, addr, &nodev1.PingRequest{From: from, View: view, Back: back})
	if err == nil {
		s.observeVersion(r.GetView())
	}
	return r, err
}
