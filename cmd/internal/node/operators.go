package node

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// operators is the cluster as operators see and steer it.
type operators struct{ n *Node }

// operators gives nil on a node that is alone: the gateway says so then.
func (n *Node) operators() operator.Cluster {
	if !n.cfg.shared() {
		return nil
	}
	return &operators{n}
}

// describeTime bounds how long one node may take to tell how it is.
const describeTime = time.Second

// peer is a node as the view and gossip know it, and as it describes itself once asked.
type peer struct {
	*v1.Node
	name   string
	format int // the newest format of journals that it knows

	breakers      []*nodev1.NodeBreaker // that are not closed
	queue         int64                 // documents that wait to be processed
	builds        []*v1.GenerationBuild
	failingGrains []string // kind/tenant/id of grains that recently failed to load or commit
}

func (o *operators) newPeer(id protocol.NodeID, state v1.NodeState) *peer {
	return &peer{
		name: id.Name,
		Node: &v1.Node{
			Name:    rpc.NodesPrefix + id.Name,
			Id:      id.String(),
			State:   state,
			Healthy: true,
			Self:    id.Name == o.n.cfg.Node,
		},
	}
}

func (p *peer) setProblems(problems ...string) { p.Problems, p.Healthy = problems, len(problems) == 0 }

// mayServe tells whether a node still runs, as far as anybody knows.
func (p *peer) mayServe() bool {
	return p.State != v1.NodeState_NODE_STATE_DEAD && p.State != v1.NodeState_NODE_STATE_LEFT ||
		p.Gossip == v1.GossipState_GOSSIP_STATE_ALIVE
}

var (
	nodeStates = map[protocol.MemberState]v1.NodeState{
		protocol.Joining:  v1.NodeState_NODE_STATE_JOINING,
		protocol.Live:     v1.NodeState_NODE_STATE_LIVE,
		protocol.Draining: v1.NodeState_NODE_STATE_DRAINING,
		protocol.Left:     v1.NodeState_NODE_STATE_LEFT,
		protocol.Dead:     v1.NodeState_NODE_STATE_DEAD,
	}
	gossipStates = map[gossip.State]v1.GossipState{
		gossip.Alive: v1.GossipState_GOSSIP_STATE_ALIVE, gossip.Suspect: v1.GossipState_GOSSIP_STATE_SUSPECT,
		gossip.Dead: v1.GossipState_GOSSIP_STATE_GONE, gossip.Left: v1.GossipState_GOSSIP_STATE_GONE,
	}
)

// Nodes implements operator.Cluster.
func (o *operators) Nodes(ctx context.Context) (nodes []*v1.Node, err error) {
	for _, p := range o.describeAll(ctx) {
		nodes = append(nodes, p.Node)
	}
	return nodes, ctx.Err()
}

// describeAll asks each node that may run how it is.
func (o *operators) describeAll(ctx context.Context) []*peer {
	if !o.n.cfg.shared() {
		return []*peer{o.lone(ctx)}
	}
	peers := o.known()
	var all sync.WaitGroup
	for _, p := range peers {
		if p.mayServe() {
			all.Go(func() { o.describe(ctx, p) })
		}
	}
	all.Wait()
	return peers
}

// known merges the view and gossip, by name. A node that left may be back under the same
// name as one that only sends calls on: gossip knows it then.
func (o *operators) known() []*peer {
	view, shares := o.n.cluster.View(), o.n.cluster.Shares()
	byName := make(map[string]*peer)
	for i := range view.Members {
		m := &view.Members[i]
		p := o.newPeer(m.NodeID, nodeStates[m.State])
		p.ActorsAddress, p.Zone, p.Partitions = m.Addr, m.Zone, int32(shares[m.NodeID])
		byName[m.Name] = p
	}
	for _, g := range o.n.cluster.Gossip() {
		id, err := protocol.ParseNodeID(g.ID)
		if err != nil {
			continue
		}
		p, there := byName[id.Name]
		gone := g.State.Gone()
		switch {
		case !there && gone:
			continue
		case !there:
			p = o.newPeer(id, v1.NodeState_NODE_STATE_ABSENT)
			byName[id.Name] = p
		case gone && (p.Id != id.String() || p.Gossip == v1.GossipState_GOSSIP_STATE_ALIVE):
			continue // an earlier incarnation
		}
		p.Gossip, p.ApiAddress, p.GossipAddress = gossipStates[g.State], g.Meta.API, g.Addr
		p.Roles, p.Version, p.Load, p.format = g.Meta.Roles, g.Meta.Version, g.Meta.Load, g.Meta.Format
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *peer) int { return strings.Compare(a.name, b.name) })
}

// running returns the names of the nodes that may run.
func (o *operators) running() (names []string) {
	if !o.n.cfg.shared() {
		return []string{o.n.cfg.Node}
	}
	for _, p := range o.known() {
		if p.mayServe() {
			names = append(names, p.name)
		}
	}
	return names
}

// describe asks a node how it is.
func (o *operators) describe(ctx context.Context, p *peer) {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()
	d, err := o.n.cluster.Describe(ctx, p.name)
	if err != nil {
		p.setProblems(notAnswering)
		return
	}
	p.setProblems(d.GetProblems()...)
	p.Load, p.Activations, p.PendingHandovers = d.GetLoad(), d.GetActivations(), d.GetPending()
	p.Version, p.StartTime = cmp.Or(d.GetVersion(), p.Version), rpc.Timestamp(d.GetStarted().AsTime())
	p.breakers, p.queue, p.builds, p.failingGrains = d.GetBreakers(), d.GetWork().GetQueue(), d.GetBuilds(), d.GetFailingGrains()
	if age := d.GetLeaseAgeMillis(); age != 0 {
		p.LeaseAge = durationpb.New(time.Duration(age) * time.Millisecond)
	}
}

// nodeNames returns the resource names of nodes.
func nodeNames(nodes []string) (names []string) {
	for _, node := range nodes {
		names = append(names, rpc.NodesPrefix+node)
	}
	return names
}

// View implements operator.Cluster.
func (o *operators) View(context.Context) (*v1.ClusterView, error) {
	v := o.n.cluster.View()
	out := &v1.ClusterView{
		Version:     v.Version,
		Round:       int32(v.Round),
		RoundCount:  protocol.Rounds,
		Fingerprint: v.Fingerprint,
		CommitTime:  rpc.Timestamp(v.CommittedAt),
	}
	for i := range v.Members {
		m := &v.Members[i]
		out.Members = append(out.Members, &v1.ViewMember{
			Node:    rpc.NodesPrefix + m.Name,
			Id:      m.String(),
			Address: m.Addr,
			Zone:    m.Zone,
			State:   nodeStates[m.State],
		})
	}
	for _, x := range v.Overrides {
		out.Overrides = append(out.Overrides, &v1.ViewOverride{
			Tenant:    rpc.TenantsPrefix + x.Tenant,
			Node:      rpc.NodesPrefix + x.Node,
			Automatic: x.Auto,
		})
	}
	return out, nil
}

// Placement implements operator.Cluster.
func (o *operators) Placement(ctx context.Context, tenant, name string) (*v1.Placement, error) {
	id := cluster.Identity{Kind: grain.KindKB, Tenant: tenant, ID: name}
	if name == "" {
		id = cluster.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant}
	}
	p, err := o.n.cluster.Placement(id)
	if err != nil {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"The name is not valid.")
	}
	if p.Owner == "" {
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable,
			"The cluster has no active nodes.").After(time.Second)
	}
	out := &v1.Placement{
		Tenant:         rpc.TenantsPrefix + tenant,
		KnowledgeBase:  rpc.Name(rpc.KnowledgeBasesPrefix, name),
		Partition:      int32(p.Partition),
		PartitionCount: int32(o.n.cluster.Partitions()),
		Node:           rpc.NodesPrefix + p.Owner,
		TableNode:      rpc.Name(rpc.NodesPrefix, p.TableOwner),
		Overridden:     p.Override,
		Active:         o.active(ctx, p.Owner, id),
		ViewVersion:    p.View,
		SinceVersion:   p.Tenure.Version,
		SinceTime:      rpc.Timestamp(p.Tenure.CommittedAt),
	}
	row, err := o.n.store.Owner(ctx, storeapi.Identity{Kind: id.Kind, Tenant: id.Tenant, ID: id.ID})
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
	case err != nil:
		return nil, err
	default:
		if out.Epoch = row.Epoch; !row.Released {
			out.Holder = row.Node
		}
	}
	return out, nil
}

// active tells whether a grain is in memory where it belongs; nil if nobody knows.
func (o *operators) active(ctx context.Context, node string, id cluster.Identity) *bool {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()
	key := id.String()
	r, err := o.n.cluster.ActivationsOn(ctx, node, &nodev1.ListNodeActivations{
		After:  justBefore(key),
		Tenant: id.Tenant,
		Limit:  1,
	})
	if err != nil {
		return nil
	}
	is := len(r.GetActivations()) == 1 && activationKey(r.GetActivations()[0]) == key
	return &is
}

// justBefore gives a text that sorts before key and after everything shorter.
func justBefore(key string) string { return key[:len(key)-1] + string(key[len(key)-1]-1) + "\x7f" }

func activationKey(a *nodev1.NodeActivation) string {
	return a.GetKind() + "/" + a.GetTenant() + "/" + a.GetGrain()
}

// Activations implements operator.Cluster. A position is a node and a key on it;
// nodes come in the order of their names.
func (o *operators) Activations(ctx context.Context, q operator.ActivationQuery) (*v1.ListActivationsResponse, error) {
	node, after, _ := strings.Cut(q.After, "|")
	out := &v1.ListActivationsResponse{}
	for _, name := range o.hosts(q.Node) {
		if name < node {
			continue
		}
		from := ""
		if name == node {
			from = after
		}
		r, err := o.n.cluster.ActivationsOn(ctx, name,
			&nodev1.ListNodeActivations{
				After:      from,
				Tenant:     q.Tenant,
				Limit:      int32(q.Limit - len(out.Activations)),
				SkipVacant: q.SkipVacant,
			})
		if err != nil {
			if q.Node != "" {
				return out, nodeError(err, q.Node)
			}
			out.UnreachableNodes = append(out.UnreachableNodes, rpc.NodesPrefix+name)
			continue
		}
		last := from
		for _, a := range r.GetActivations() {
			last = activationKey(a)
			out.Activations = append(out.Activations, &v1.Activation{
				Node:      rpc.NodesPrefix + name,
				Kind:      a.GetKind(),
				Tenant:    rpc.TenantsPrefix + a.GetTenant(),
				Id:        a.GetGrain(),
				StartTime: rpc.Timestamp(a.GetSince().AsTime()),
				Idle:      durationpb.New(time.Duration(a.GetIdleMillis()) * time.Millisecond),
				Queued:    a.GetQueued(),
				Pending:   a.GetPending(),
				Served:    int64(a.GetServed()),
				Stopping:  a.GetStopping(),
			})
		}
		if r.GetMore() || len(out.Activations) >= q.Limit {
			out.NextPageToken = name + "|" + last
			return out, nil
		}
	}
	return out, nil
}

// hosts are the names of the nodes that may have grains: one, or all active members.
func (o *operators) hosts(only string) []string {
	if only != "" {
		return []string{only}
	}
	var names []string
	v := o.n.cluster.View()
	for i := range v.Members {
		if v.Members[i].State.Active() {
			names = append(names, v.Members[i].Name)
		}
	}
	return names
}

func noNode(name string) error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonNodeNotFound, "Node %s does not exist.", name)
}

// Drain implements operator.Cluster.
func (o *operators) Drain(ctx context.Context, node string) error {
	v := o.n.cluster.View()
	m, ok := v.Named(node)
	switch {
	case ok && (m.State == protocol.Left || m.State == protocol.Draining):
		return nil
	case ok && m.State != protocol.Live:
		return nodeState("The node is %s. Only a live node can be drained.", m.State)
	case ok && len(o.hosts("")) == 1:
		return nodeState(
			"The last node cannot be drained, because no other node can take over its partitions. Stop it instead.",
		)
	case v.Moving():
		return apierror.Errorf(apierror.CodeAborted, apierror.ReasonClusterMoving,
			"Partitions are rebalancing. Retry when rebalancing has finished.").After(time.Second)
	}
	return nodeError(o.n.cluster.Drain(ctx, node), node)
}

func nodeState(format string, args ...any) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNodeState, format, args...)
}

func unreachable(node string) error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable, "Node %s is not responding.",
		node).After(time.Second)
}

// Relocate implements operator.Cluster.
func (o *operators) Relocate(ctx context.Context, tenant, node string) error {
	return nodeError(o.n.cluster.Relocate(ctx, tenant, node), node)
}

func nodeError(err error, node string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrNoNode):
		return noNode(node)
	case errors.Is(err, cluster.ErrNodeState):
		return nodeState("The node's state does not allow this operation. Check granary cluster nodes.")
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return err
	}
	return unreachable(node)
}

// Rebalance implements operator.Cluster.
func (o *operators) Rebalance(ctx context.Context, dryRun bool) ([]*v1.TenantMove, error) {
	moves, err := o.n.cluster.Rebalance(ctx, dryRun)
	if err != nil {
		return nil, nodeError(err, "")
	}
	out := make([]*v1.TenantMove, 0, len(moves))
	for _, m := range moves {
		out = append(out, clusterMove(m))
	}
	return out, nil
}

// letterPosition is a place in the list of dead letters.
type letterPosition struct{ T, K, I, D string }

// DeadLetters implements operator.Cluster.
func (o *operators) DeadLetters(ctx context.Context, after string, limit int) ([]*v1.DeadLetter, string, error) {
	var from storeapi.DeadLetterRow
	if after != "" {
		var p letterPosition
		raw, err := base64.RawURLEncoding.DecodeString(after)
		if err != nil || json.Unmarshal(raw, &p) != nil {
			return nil, "", apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
				"The page token is invalid for this list. Start again without a page token.")
		}
		from = storeapi.DeadLetterRow{
			Identity:   storeapi.Identity{Tenant: p.T, Kind: p.K, ID: p.I},
			DeadLetter: storeapi.DeadLetter{Key: p.D},
		}
	}
	rows, err := o.n.store.DeadLetters(ctx, from, limit)
	if err != nil {
		return nil, "", err
	}
	var out []*v1.DeadLetter
	for _, r := range rows {
		out = append(out, &v1.DeadLetter{
			Tenant:      rpc.TenantsPrefix + r.Identity.Tenant,
			Document:    rpc.KnowledgeBasesPrefix + r.Identity.ID + rpc.DocumentsInfix + r.Key,
			DisplayName: r.Name,
			Reason:      r.Reason,
			Time:        rpc.Timestamp(r.Since),
		})
	}
	if len(rows) < limit {
		return out, "", nil
	}
	last := rows[len(rows)-1]
	raw, err := json.Marshal(letterPosition{last.Identity.Tenant, last.Identity.Kind, last.Identity.ID, last.Key})
	return out, base64.RawURLEncoding.EncodeToString(raw), err
}

// DeadLetter implements operator.Cluster: an operator must not process a document
// again that is well.
func (o *operators) DeadLetter(ctx context.Context, tenant, name, document string) error {
	id := storeapi.Identity{Tenant: tenant, Kind: grain.KindKB, ID: name}
	before := storeapi.DeadLetterRow{Identity: id, DeadLetter: storeapi.DeadLetter{Key: justBefore(document)}}
	rows, err := o.n.store.DeadLetters(ctx, before, 1)
	switch {
	case err != nil:
		return err
	case len(rows) == 0 || rows[0].Identity != id || rows[0].Key != document:
		return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDeadLetterNotFound,
			"No dead letter exists for this document.")
	}
	return nil
}

func clusterMove(m *nodev1.NodeMove) *v1.TenantMove {
	out := &v1.TenantMove{
		Tenant: rpc.TenantsPrefix + m.GetTenant(),
		From:   rpc.Name(rpc.NodesPrefix, m.GetFrom()),
		To:     rpc.Name(rpc.NodesPrefix, m.GetTo()),
	}
	switch m.GetWhy() {
	case "overloaded":
		out.Reason = operator.MoveOverloaded
	case "sick":
		out.Reason = operator.MoveSick
	default:
		out.Reason = operator.MoveHome
	}
	score := func(s *nodev1.NodeScore) *v1.PlacementScore {
		if s == nil {
			return nil
		}
		return &v1.PlacementScore{
			Total:    s.GetTotal(),
			Locality: s.GetLocality(),
			Headroom: s.GetHeadroom(),
			Nearness: s.GetNearness(),
		}
	}
	out.FromScore, out.ToScore = score(m.GetFromScore()), score(m.GetToScore())
	return out
}
