package cluster

import (
	"context"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A call between nodes has two spans: the caller's, which includes the network, and the owner's. Nodes without tracing
// ignore a call's trace context.

// startClientSpan begins the span of a call to the owner of a grain.
func startClientSpan(ctx context.Context, id *Identity, owner protocol.NodeID) (context.Context, tracing.Span) {
	if !tracing.FromContext(ctx).Recorded() {
		return ctx, tracing.Span{}
	}
	ctx, span := tracing.Call(ctx, "ask "+id.Kind)
	span.SetString("grain", id.String())
	span.SetString("node.called", owner.String())
	return ctx, span
}

// startServerSpan begins the span of a call that came from another node. It ends with the answer.
func (n *Node) startServerSpan(
	ctx context.Context,
	c *nodev1.Call,
	id *Identity,
	reply func(*nodev1.Reply),
) (context.Context, func(*nodev1.Reply)) {
	if c.GetTrace() == "" {
		return ctx, reply
	}
	ctx, span := n.cfg.Tracer.Serve(ctx, c.GetTrace(), "answer "+id.Kind)
	span.SetString("grain", id.String())
	return ctx, func(r *nodev1.Reply) {
		span.End(failureOf(r, nil))
		reply(r)
	}
}

// failureOf returns the span's error for an answer, or "" if the grain replied.
func failureOf(r *nodev1.Reply, err error) string {
	switch {
	case err != nil:
		return "NOT_ANSWERED"
	case r.GetOutcome() == nodev1.Outcome_OUTCOME_REPLY, r.GetOutcome() == nodev1.Outcome_OUTCOME_ERROR:
		return ""
	}
	return r.GetOutcome().String()
}
