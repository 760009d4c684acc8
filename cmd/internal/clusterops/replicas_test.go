package clusterops

import (
	"slices"
	"testing"

	"granary.dev/granary/cluster/scaling"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestTheScalingPlanSaysWhenAReplicaWouldHelp_A11(t *testing.T) {
	const hot = "searches of acme/shop keep 1.5 cores of n1 busy; "
	serving := &v1.Replica{State: v1.ReplicaState_REPLICA_STATE_SERVING}
	loading := &v1.Replica{State: v1.ReplicaState_REPLICA_STATE_LOADING}

	for name, c := range map[string]struct {
		load, searches, others float64
		replicas               []*v1.Replica
		want                   []string
	}{
		"hot":             {.9, 1.5, .1, nil, []string{hot + "raise its replicas to 1"}},
		"on all nodes":    {.9, 1.5, .1, []*v1.Replica{serving}, []string{hot + "add a node, and raise its replicas to 2"}},
		"one is starting": {.9, 1.5, .1, []*v1.Replica{loading}, nil},
		"a large node":    {.3, 1.5, .1, nil, nil},
		"ingesting":       {.9, .3, .1, nil, nil},
		"one of many":     {.9, 1.5, 6, nil, nil},
	} {
		const tenant, kb = "tenants/acme", "knowledgeBases/shop"
		host := &nodev1.NodeDescription{Node: "n1#a", Load: c.load, Resources: &v1.NodeResources{
			ReplicaSets: []*v1.ReplicaSet{{Tenant: tenant, KnowledgeBase: kb, Replicas: c.replicas}},
			KnowledgeBases: []*v1.KnowledgeBaseResources{
				{Tenant: tenant, KnowledgeBase: kb, CpuCores: 1.6, SearchCpuCores: c.searches},
				{Tenant: tenant, KnowledgeBase: "knowledgeBases/other", CpuCores: c.others},
			},
		}}
		d := scaling.Decide(scaling.State{
			Group:     scaling.Processing,
			Instances: 2,
			Now:       scaling.Reading{Instances: 2},
			Searches:  searchLoads([]*nodev1.NodeDescription{host, host}),
		})

		var got []string
		for _, r := range d.Reasons {
			if r.Code == scaling.ReasonReplica {
				got = append(got, r.Message)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
