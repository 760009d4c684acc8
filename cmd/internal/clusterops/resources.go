package clusterops

import (
	"cmp"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxLargestReported is how many knowledge bases a node reports for each resource.
const maxLargestReported = 20

// describeResources reports what this node's knowledge bases use.
func (s *Service) describeResources() *v1.NodeResources {
	stats := s.cfg.Grains.Stats()
	memory := stats.Indexes
	out := &v1.NodeResources{
		IndexLimitBytes: memory.Limit,
		IndexBytes:      memory.Held,
		RecentReloads:   memory.RecentReloads,
		Thrashing:       memory.IsThrashing(),
		ReplicaSets:     selectReplicaSets(stats.Replicas.Sets),
	}

	var all []*v1.KnowledgeBaseResources
	for base, u := range s.cfg.Grains.Usage() {
		place, _ := s.cfg.Cluster.Placement(cluster.Identity{Kind: grain.KindKB, Tenant: base.Tenant, ID: base.ID})
		if !place.Local { // a replica, or one that has just moved away
			u.Memory.WorkingSet = 0
		}

		out.WorkingSetBytes += u.Memory.WorkingSet
		all = append(all, &v1.KnowledgeBaseResources{
			Tenant:          rpc.TenantsPrefix + base.Tenant,
			KnowledgeBase:   rpc.KnowledgeBasesPrefix + base.ID,
			CpuCores:        u.Cores,
			SearchCpuCores:  u.SearchCores,
			IndexBytes:      u.Memory.Held,
			WorkingSetBytes: u.Memory.WorkingSet,
			RecentReloads:   u.Memory.RecentReloads,
		})
	}

	out.KnowledgeBases = selectLargest(all)
	return out
}

// selectLargest returns the knowledge bases that use the most CPU time, and of the others those with the most memory.
func selectLargest(all []*v1.KnowledgeBaseResources) []*v1.KnowledgeBaseResources {
	bytes := func(k *v1.KnowledgeBaseResources) int64 { return max(k.GetIndexBytes(), k.GetWorkingSetBytes()) }

	slices.SortFunc(all, func(a, b *v1.KnowledgeBaseResources) int {
		return cmp.Compare(b.GetCpuCores(), a.GetCpuCores())
	})
	others := all[min(len(all), maxLargestReported):]
	slices.SortFunc(others, func(a, b *v1.KnowledgeBaseResources) int { return cmp.Compare(bytes(b), bytes(a)) })

	return all[:min(len(all), 2*maxLargestReported)]
}

// addThrashing reports a node whose indexes do not fit its memory. Such a node is not unhealthy, or all its tenants
// would leave.
func (h healthReport) addThrashing(p *peer) {
	r := p.resources
	if !r.GetThrashing() {
		return
	}

	h.add(operator.HealthThrashing, degraded, p.name, r.GetRecentReloads(),
		"Node %s is thrashing: it had to reload %d search indexes in the last minute. "+
			"Those in use need %d MiB, and memory.indexes is %d MiB.",
		p.name, r.GetRecentReloads(), r.GetWorkingSetBytes()>>20, r.GetIndexLimitBytes()>>20)
}
