package cluster

import (
	"context"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Successors returns the names of up to count nodes that would take over a grain, in that order. See
// [protocol.Successors].
func (n *Node) Successors(id Identity, count int) []string {
	if n.membership == nil {
		return nil
	}

	s := n.snapshot.Load()
	owner, _ := s.owner(id.Hash(), id.Tenant)
	return protocol.Successors(n.membership.cfg.Table, s.view, id, owner.Name, count)
}

// AskOn sends msg to the actor of a replica kind on the named node, and starts that actor if needed. It tries once,
// because the caller can turn to the owner. The errors are [ErrNoNode], if the node is neither this one nor a member,
// and those of [Node.Ask].
func (n *Node) AskOn(ctx context.Context, node string, id Identity, msg proto.Message) (proto.Message, error) {
	kind, err := n.check(&id)
	if err != nil {
		return nil, err
	}

	if _, has := ctx.Deadline(); !has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, n.cfg.AskTimeout)
		defer cancel()
	}

	var got attemptResult
	if node == n.cfg.Name {
		got = n.attemptLocal(&Call{request: msg, caller: ctx}, &id, id.Hash(), 0)
	} else {
		got = n.attemptOn(ctx, node, kind, &id, msg)
	}
	return got.reply, got.err
}

// attemptOn sends a call to another member, whether or not the view places the identity there.
func (n *Node) attemptOn(ctx context.Context, node string, kind *Kind, id *Identity, msg proto.Message) attemptResult {
	if !n.running() {
		return attemptResult{err: n.notRunning(id)}
	}

	view := n.snapshot.Load().view
	member, ok := view.Named(node)
	if !ok || !member.State.Active() {
		return attemptResult{err: ErrNoNode}
	}

	request, err := proto.Marshal(msg)
	if err != nil {
		return attemptResult{err: err}
	}

	ctx, span := startClientSpan(ctx, id, member.NodeID)
	reply, err := n.membership.client.Call(ctx, member.Addr, &nodev1.Call{
		Kind:    id.Kind,
		Tenant:  id.Tenant,
		Grain:   id.ID,
		Request: request,
		View:    view.Version,
		Trace:   tracing.Parent(ctx),
	})
	span.End(failureOf(reply, err))

	if err != nil {
		return n.classifyFailure(ctx, id, err)
	}
	return n.remoteResult(kind, id, reply)
}

// mayHost reports whether an actor may run on this node now. A replica may run on any node.
func (n *Node) mayHost(id *Identity, hash uint64) bool {
	if n.snapshot.Load().local(hash, id.Tenant) {
		return true
	}

	kind := n.cfg.kinds[id.Kind]
	return kind != nil && kind.IsReplica
}

// eachGrain is [registry.each] without the replicas, which the view does not place.
func (r *registry) eachGrain(f func(*activation)) {
	r.each(func(a *activation) {
		if !a.kind.IsReplica {
			f(a)
		}
	})
}
