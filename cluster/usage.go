package cluster

import (
	"runtime"
)

// Usage is what one grain uses of its node.
type Usage struct {
	Cores  float64 // that its own work keeps busy
	Memory int64   // its working set, in bytes
}

// maxOverhead is how many times its own work a grain is assumed to cause at most, with garbage collection and the
// encoding of its messages. The rest of a node's load stays when grains leave, such as the calls that it forwards.
const maxOverhead = 2

// grainLoad is the part of a node's load that moves with a grain.
type grainLoad struct {
	cpu    float64 // in the unit of [Shared.Load]
	memory int64
}

// measureGrains divides the CPU time of the process among the active grains, by their work. It also updates the node's
// working set.
func (s *membership) measureGrains() map[Identity]grainLoad {
	usage := s.cfg.Usage()

	var usedCores float64
	for _, u := range usage {
		usedCores += u.Cores
	}
	loadPerCore := maxOverhead / float64(runtime.GOMAXPROCS(0))
	if usedCores > 0 {
		loadPerCore = min(loadPerCore, s.load()/usedCores)
	}

	loads := make(map[Identity]grainLoad, len(usage))
	var workingSet int64
	for id, u := range usage {
		if s.node.registry.find(&id, id.Hash()) != nil { // otherwise it has left
			loads[id] = grainLoad{cpu: u.Cores * loadPerCore, memory: u.Memory}
			workingSet += u.Memory
		}
	}

	s.workingSet.Store(workingSet)
	return loads
}

// sumByTenant returns the load of each tenant that has an active grain.
func (s *membership) sumByTenant(grains map[Identity]grainLoad) map[string]grainLoad {
	tenants := make(map[string]grainLoad)
	s.node.registry.eachGrain(func(a *activation) {
		sum, own := tenants[a.id.Tenant], grains[a.id]
		tenants[a.id.Tenant] = grainLoad{cpu: sum.cpu + own.cpu, memory: sum.memory + own.memory}
	})
	return tenants
}
