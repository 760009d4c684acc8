package clusterops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// describeTimeout bounds the wait for one node's status.
const describeTimeout = time.Second

// peer combines what the view and gossip know about a node with the status that it reports.
type peer struct {
	*v1.Node
	name   string
	format int // the newest format of journals that it knows

	namesakes []string // gossip addresses of workers that run under this node's name

	breakers      []*nodev1.NodeBreaker // circuit breakers that are not closed
	queue         int64                 // documents that wait to be processed
	builds        []*v1.GenerationBuild
	resources     *v1.NodeResources
	failingGrains []string // kind/tenant/id of grains that recently failed to load or commit

	lostVectorScopes int64 // knowledge bases that it has found to have lost their vectors
}

func (s *Service) newPeer(id protocol.NodeID, state v1.NodeState) *peer {
	return &peer{
		name: id.Name,
		Node: &v1.Node{
			Name:    rpc.NodesPrefix + id.Name,
			Id:      id.String(),
			State:   state,
			Healthy: true,
			Self:    id.Name == s.cfg.Node,
		},
	}
}

func (p *peer) setProblems(problems ...string) { p.Problems, p.Healthy = problems, len(problems) == 0 }

// mayBeRunning reports whether the view or gossip considers the node alive.
func (p *peer) mayBeRunning() bool {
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
func (s *Service) Nodes(ctx context.Context) (nodes []*v1.Node, err error) {
	for _, p := range s.describeAll(ctx) {
		nodes = append(nodes, p.Node)
	}
	return nodes, ctx.Err()
}

// describeAll requests the status of every node that may be running, concurrently.
func (s *Service) describeAll(ctx context.Context) []*peer {
	if !s.isCluster() {
		return []*peer{s.describeSingleNode(ctx)}
	}
	peers := s.knownPeers()
	var all sync.WaitGroup
	for _, p := range peers {
		if p.mayBeRunning() {
			all.Go(func() { s.describe(ctx, p) })
		}
	}
	all.Wait()
	return peers
}

// knownPeers merges the view and gossip by node name. A node that left the view may be back under the same
// name as a gateway without partitions, which only gossip knows.
func (s *Service) knownPeers() []*peer {
	view, shares := s.cfg.Cluster.View(), s.cfg.Cluster.Shares()
	byName := make(map[string]*peer)
	for i := range view.Members {
		m := &view.Members[i]
		p := s.newPeer(m.NodeID, nodeStates[m.State])
		p.ActorsAddress, p.Zone, p.Partitions = m.Addr, m.Zone, int32(shares[m.NodeID])
		byName[m.Name] = p
	}
	for _, g := range workersLast(s.cfg.Cluster.Gossip()) {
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
			p = s.newPeer(id, v1.NodeState_NODE_STATE_ABSENT)
			byName[id.Name] = p
		case gone && (p.Id != id.String() || p.Gossip == v1.GossipState_GOSSIP_STATE_ALIVE):
			continue // an earlier incarnation
		case isOnlyWorker(g.Meta.Roles) && p.Gossip == v1.GossipState_GOSSIP_STATE_ALIVE && p.GossipAddress != g.Addr:
			if g.State == gossip.Alive {
				p.namesakes = append(p.namesakes, g.Addr)
			}
			continue
		}
		p.Gossip, p.ApiAddress, p.GossipAddress = gossipStates[g.State], g.Meta.API, g.Addr
		p.Roles, p.Version, p.Load, p.format = g.Meta.Roles, g.Meta.Version, g.Meta.Load, g.Meta.Format

		// The view knows nothing of a worker, but may remember a host that had its name.
		if !gone && isOnlyWorker(p.Roles) && p.Partitions == 0 {
			p.Id, p.State = id.String(), v1.NodeState_NODE_STATE_ABSENT
			p.ActorsAddress, p.Zone = g.Meta.Actors, g.Meta.Zone
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *peer) int { return strings.Compare(a.name, b.name) })
}

func isOnlyWorker(roles []string) bool { return slices.Equal(roles, []string{RoleWorker}) }

// workersLast orders members so that a worker cannot hide a host or a gateway whose name it was given.
func workersLast(members []gossip.Member) []gossip.Member {
	var others, workers []gossip.Member
	for _, m := range members {
		if isOnlyWorker(m.Meta.Roles) {
			workers = append(workers, m)
		} else {
			others = append(others, m)
		}
	}
	return append(others, workers...)
}

// runningNames returns the names of the nodes that may be running.
func (s *Service) runningNames() (names []string) {
	if !s.isCluster() {
		return []string{s.cfg.Node}
	}
	for _, p := range s.knownPeers() {
		if p.mayBeRunning() {
			names = append(names, p.name)
		}
	}
	return names
}

// describe fills in a peer's status, or marks it as not responding.
func (s *Service) describe(ctx context.Context, p *peer) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	d, err := s.cfg.Cluster.Describe(ctx, p.name)
	if err != nil {
		p.setProblems(notResponding)
		return
	}

	problems := d.GetProblems()
	for _, addr := range p.namesakes {
		problems = append(problems, "shares its name with the worker at "+addr+"; restart that with another --node")
	}

	p.setProblems(problems...)
	p.Version = cmp.Or(d.GetVersion(), p.Version)
	p.StartTime = rpc.Timestamp(d.GetStarted().AsTime())
	p.Load = d.GetLoad()
	p.Activations = d.GetActivations()
	p.PendingHandovers = d.GetPending()
	p.breakers = d.GetBreakers()
	p.queue = d.GetWork().GetQueue()
	p.builds = d.GetBuilds()
	p.resources = d.GetResources()
	p.failingGrains = d.GetFailingGrains()
	p.lostVectorScopes = d.GetLostVectorScopes()

	// A node's CPU time lacks that of its parsers and OCR, which may be nearly all of a worker's.
	if isOnlyWorker(p.Roles) {
		p.Load = max(p.Load, d.GetWork().GetSlotUse())
	}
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

// PeerInfo identifies a node that may be running.
type PeerInfo struct {
	Name          string
	Version       string // empty if gossip has not reported it
	GossipAddress string
	Self          bool
}

// RunningPeers lists this node, and the other nodes of the cluster that may be running.
func (s *Service) RunningPeers() []PeerInfo {
	if !s.isCluster() {
		return []PeerInfo{{Name: s.cfg.Node, Version: s.cfg.Version, Self: true}}
	}

	var peers []PeerInfo
	for _, p := range s.knownPeers() {
		if p.Self || p.mayBeRunning() {
			peers = append(peers, PeerInfo{
				Name:          p.name,
				Version:       p.Version,
				GossipAddress: p.GossipAddress,
				Self:          p.Self,
			})
		}
	}
	return peers
}

// AllNodesRespond reports whether every node that may be running answers a status request.
func (s *Service) AllNodesRespond(ctx context.Context) bool {
	return !slices.ContainsFunc(s.describeAll(ctx), (*peer).isUnreachable)
}
