package cluster

import (
	"strconv"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestAShrunkRegistryKeepsItsProcesses(t *testing.T) {
	const processes = 200
	system := actor.NewActorSystem()
	for i := range processes {
		system.ProcessRegistry.Add(system.DeadLetter, strconv.Itoa(i))
	}

	shrinkRegistry(system)

	for i := range processes {
		if _, found := system.ProcessRegistry.GetLocal(strconv.Itoa(i)); !found {
			t.Errorf("process %d is lost", i)
		}
	}
	distinct := map[any]bool{}
	for _, bucket := range system.ProcessRegistry.LocalPIDs.LocalPIDs {
		distinct[bucket[0]] = true
	}
	if len(distinct) != registryBuckets {
		t.Errorf("the registry has %d maps", len(distinct))
	}
}
