package actors_test

import (
	"context"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Successors implements replication.Network.
func (p *peer) Successors(id storeapi.Identity, n int) (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.view.Members {
		if m.State.Active() && m.Name != p.view.owner(id) && len(names) < n {
			names = append(names, m.Name)
		}
	}
	return names
}

// AskReplica implements replication.Network. A call to another node is the faulty operation "AskReplica".
func (p *peer) AskReplica(
	ctx context.Context,
	node string,
	id storeapi.Identity,
	m *nodev1.KnowledgeBaseCall,
) (reply *nodev1.KnowledgeBaseReply, err error) {
	id.Kind = grain.KindReplica
	to := p.peerByName(node)
	send := func() error {
		to.mu.Lock()
		isClosing := to.closing
		to.mu.Unlock()
		if isClosing {
			return replication.ErrNodeGone
		}

		out, err := to.host.ask(ctx, id, m)
		reply, _ = out.(*nodev1.KnowledgeBaseReply)
		return err
	}

	p.mu.Lock()
	member, _ := p.view.Named(node)
	p.mu.Unlock()

	switch {
	case to == p:
		err = send()
	case !member.State.Active():
		err = replication.ErrNodeGone
	default:
		err = p.faults.run(op{ctx: ctx, name: "AskReplica"}, send)
	}
	return reply, err
}

// grainAsker is how the grains of a peer call others. A replica's revision check is the faulty operation "ReadIndex".
type grainAsker struct{ p *peer }

func (a grainAsker) Ask(
	ctx context.Context,
	kind, tenant, id string,
	m proto.Message,
) (reply proto.Message, err error) {
	p := a.p
	if call, _ := m.(*nodev1.KnowledgeBaseCall); call.GetReadIndex() == nil {
		return p.Ask(ctx, kind, tenant, id, m)
	}

	p.mu.Lock()
	reply = p.lastReadIndex[id]
	p.mu.Unlock()
	if reply != nil {
		return reply, nil
	}

	err = p.faults.run(op{ctx: ctx, name: "ReadIndex"}, func() (err error) {
		reply, err = p.Ask(ctx, kind, tenant, id, m)
		return err
	})

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastReadIndex != nil {
		p.lastReadIndex[id] = reply
	}
	return reply, err
}

// Successors implements replication.Network for a single node.
func (*nodeAsker) Successors(storeapi.Identity, int) []string { return nil }

// AskReplica implements replication.Network for a single node, whose only replicas are preloads.
func (a *nodeAsker) AskReplica(
	ctx context.Context,
	node string,
	id storeapi.Identity,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	out, err := a.node.AskOn(ctx, node, cluster.Identity{Kind: grain.KindReplica, Tenant: id.Tenant, ID: id.ID}, m)
	reply, _ := out.(*nodev1.KnowledgeBaseReply)
	return reply, err
}
