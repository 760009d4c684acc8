package clusterops

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/cluster/scaling"
	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxReplicaSetsReported is for how many of its knowledge bases a node reports the replicas.
const maxReplicaSetsReported = 100

// selectReplicaSets returns the sets that have a problem, and then the others by name.
func selectReplicaSets(sets []*v1.ReplicaSet) []*v1.ReplicaSet {
	slices.SortFunc(sets, func(a, b *v1.ReplicaSet) int {
		return cmp.Or(
			cmp.Compare(countNotServing(b), countNotServing(a)),
			cmp.Compare(a.GetTenant(), b.GetTenant()),
			cmp.Compare(a.GetKnowledgeBase(), b.GetKnowledgeBase()),
		)
	})
	return sets[:min(len(sets), maxReplicaSetsReported)]
}

func countNotServing(set *v1.ReplicaSet) (n int) {
	for _, r := range set.GetReplicas() {
		if r.GetState() != v1.ReplicaState_REPLICA_STATE_SERVING {
			n++
		}
	}
	return n
}

// searchLoads returns what the searches of each reported knowledge base cost each host.
func searchLoads(hosts []*nodev1.NodeDescription) (loads []scaling.SearchLoad) {
	nameOf := func(tenant, kb string) string {
		return strings.TrimPrefix(tenant, rpc.TenantsPrefix) + "/" + strings.TrimPrefix(kb, rpc.KnowledgeBasesPrefix)
	}

	sets := make(map[string]*v1.ReplicaSet)
	for _, host := range hosts {
		for _, set := range host.GetResources().GetReplicaSets() {
			sets[nameOf(set.GetTenant(), set.GetKnowledgeBase())] = set
		}
	}

	for _, host := range hosts {
		bases, total := host.GetResources().GetKnowledgeBases(), 0.
		for _, k := range bases {
			total += k.GetCpuCores()
		}

		node, _, _ := strings.Cut(host.GetNode(), "#")
		for _, k := range bases {
			name := nameOf(k.GetTenant(), k.GetKnowledgeBase())
			loads = append(loads, scaling.SearchLoad{
				KnowledgeBase: name,
				Cores:         k.GetSearchCpuCores(),
				Replicas:      len(sets[name].GetReplicas()),
				NotServing:    countNotServing(sets[name]),
				Node:          node,
				NodeCores:     total,
				NodeLoad:      host.GetLoad(),
			})
		}
	}
	return loads
}
