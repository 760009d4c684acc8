package clusterops

import (
	"cmp"
	"time"

	"granary.dev/granary/cluster/scaling"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// sumBacklogs adds up the waiting documents of all hosts. offloadable are those that any node could speed up, and
// movable those that only further hosts could.
func sumBacklogs(hosts []*nodev1.NodeDescription) (offloadable, movable int, limited scaling.Limited) {
	for _, d := range hosts {
		b := d.GetWork().GetBacklog()
		if b == nil { // an earlier release, which does all its work itself
			movable += int(d.GetWork().GetQueue())
		}

		offloadable += int(b.GetNodes())
		movable += int(b.GetHosts())
		limited.ByTenant += int(b.GetTenant())
		limited.ByService += int(b.GetService())
		limited.ByOwner += int(b.GetOwner())
		limited.ByMismatch += int(b.GetMismatch())
	}
	return offloadable, movable, limited
}

// workerState returns the input of the decision on workers. size may be nil.
func (s survey) workerState(size *v1.ScalingSize, now time.Time) scaling.State {
	state := scaling.State{
		Group:     scaling.Workers,
		Instances: cmp.Or(int(size.GetInstances()), len(s.workers)),
		Least:     int(size.GetMinInstances()),
		Most:      int(size.GetMaxInstances()),
		Now:       sumReadings(s.workers, nil, nil),
	}
	state.Now.Queue = s.offloadable

	// A node's CPU time lacks that of its parsers and OCR, which may be nearly all of a worker's.
	busy := 0.
	for _, d := range s.workers {
		busy += d.GetWork().GetSlotUse()
	}
	state.Now.Load = max(state.Now.Load, busy)

	state.Since = now.Sub(state.Now.Newest)
	if size.GetUnchangedFor() != nil {
		state.Since = size.GetUnchangedFor().AsDuration()
	}
	return state
}

// findSize returns what the autoscaler reports about a group, or nil.
func findSize(sizes []*v1.ScalingSize, g scaling.Group) *v1.ScalingSize {
	for _, size := range sizes {
		if size.GetGroup() == scalingGroups[g] {
			return size
		}
	}
	return nil
}
