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
) answer {
	if !n.running() {
		return answer{err: n.notRunning(id)}
	}
	kind, err := n.check(id)
	if err != nil {
		return answer{err: err}
	}
	owner, ok := s.owner(hash, id.Tenant)
	if !ok || owner == s.self {
		// The grain has no owner yet, or this node is leaving or rejoining.
		return answer{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: elsewhere}
	}
	request, err := proto.Marshal(msg)
	if err != nil {
		return answer{err: err}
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
	if !relay {
		n.membership.dim.record(owner, err)
	}
	if err != nil {
		return n.classifyFailure(ctx, id, err)
	}
	return n.remoteAnswer(kind, id, reply)
}

// classifyFailure decides whether a call that got no response may be retried.
func (n *Node) classifyFailure(ctx context.Context, id *Identity, err error) answer {
	switch {
	case errors.Is(err, transport.ErrNotSent):
		return answer{err: &Error{Reason: ReasonUnavailable, Identity: *id}, retry: elsewhere}
	case errors.Is(err, transport.ErrLost):
		return answer{err: &Error{Reason: ReasonDeadLetter, Identity: *id}, retry: ifSafe}
	case errors.Is(err, transport.ErrFull):
		return answer{err: &Error{Reason: ReasonBusy, Identity: *id, RetryAfter: hintUnknown}, retry: always}
	case ctx.Err() != nil:
		return answer{err: ctx.Err()}
	}
	return answer{err: err}
}

// remoteAnswer converts another node's reply into the form of a local one.
func (n *Node) remoteAnswer(kind *Kind, id *Identity, r *nodev1.Reply) answer {
	fail := func(reason string, again retry) answer {
		return answer{err: &Error{
			Reason:     reason,
			Identity:   *id,
			RetryAfter: time.Duration(r.GetRetryAfterMicros()) * time.Microsecond,
		}, retry: again}
	}
	switch r.GetOutcome() {
	case nodev1.Outcome_OUTCOME_REPLY:
		reply := kind.Reply()
		if err := proto.Unmarshal(r.GetReply(), reply); err != nil {
			return fail(ReasonMalformed, never)
		}
		return answer{reply: reply}
	case nodev1.Outcome_OUTCOME_ERROR:
		err := n.membership.cfg.Errors.Decode(r.GetError())
		if r.GetNotApplied() {
			return answer{err: err, retry: elsewhere}
		}
		return answer{err: err}
	case nodev1.Outcome_OUTCOME_MOVED, nodev1.Outcome_OUTCOME_STOPPED:
		return fail(ReasonUnavailable, elsewhere)
	case nodev1.Outcome_OUTCOME_BUSY:
		return fail(ReasonBusy, always)
	case nodev1.Outcome_OUTCOME_GONE:
		return fail(ReasonDeadLetter, ifSafe)
	case nodev1.Outcome_OUTCOME_PANICKED:
		return fail(ReasonPanicked, never)
	case nodev1.Outcome_OUTCOME_UNKNOWN_KIND:
		return fail(ReasonUnknownKind, never)
	case nodev1.Outcome_OUTCOME_EXPIRED:
		return answer{err: context.DeadlineExceeded}
	}
	return fail(ReasonMalformed, never)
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
