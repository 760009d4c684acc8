package scaling

import "fmt"

// ReasonReplica is the code of the advice to give a knowledge base a replica, part of the API.
const ReasonReplica = "REPLICA_WOULD_HELP"

// minHotCores keeps a few searches from being blamed for a node that is busy with other work, such as forwarding.
const minHotCores = .2

// SearchLoad is what the searches of one knowledge base cost one node.
type SearchLoad struct {
	KnowledgeBase string // as TENANT/NAME
	Cores         float64
	Replicas      int // on all nodes
	NotServing    int // those of them that are loading or have a problem

	Node      string
	NodeCores float64 // that all its knowledge bases keep busy
	NodeLoad  float64 // its CPU utilization
}

// isHot reports whether the searches are most of the work of a busy node. Moving the knowledge base would then only move
// the load, and a new node would get none of it.
func (l *SearchLoad) isHot() bool {
	return l.NodeLoad > utilisation && l.Cores >= max(minHotCores, l.NodeCores/2)
}

// suggestReplicas names each hot knowledge base once. It leaves the target alone, because only a tenant adds replicas.
func (s *State) suggestReplicas(d *Decision) {
	named := make(map[string]bool)
	for _, l := range s.Searches {
		if !l.isHot() || l.NotServing > 0 || named[l.KnowledgeBase] {
			continue
		}
		named[l.KnowledgeBase] = true

		advice := fmt.Sprintf("raise its replicas to %d", l.Replicas+1)
		if isOnAllNodes := l.Replicas+1 >= s.Now.Instances; isOnAllNodes {
			advice = "add a node, and " + advice
		}
		d.because(ReasonReplica, "searches of %s keep %.1f cores of %s busy; %s",
			l.KnowledgeBase, l.Cores, l.Node, advice)
	}
}
