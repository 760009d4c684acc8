package search

import (
	"context"
	"slices"
)

// Replicas use only the memory that the node's own indexes leave. They are in no ledger, so no load waits for them, and
// their evictions are not thrashing.

func (x *Index) isReplica() bool {
	h := x.holder.Load()
	return h.isReplica != nil && h.isReplica()
}

// admitReplica admits the load of a replica if it fits without any eviction.
func (m *Memory) admitReplica(a *Admission) (*Admission, error) {
	s := &m.admissions
	s.mu.Lock()
	defer s.mu.Unlock()

	if !m.hasAmpleRoom(a) {
		return nil, ErrNoMemory
	}
	s.add(a)
	return a, nil
}

// reclaimReplicas spills the vectors of replicas, and then evicts as many of them as needed. It reports whether there are
// any, because other indexes are left alone until the last has closed.
func (m *Memory) reclaimReplicas(ctx context.Context, oldestFirst []resident) bool {
	replicas := slices.DeleteFunc(slices.Clone(oldestFirst), func(r resident) bool { return !r.isReplica() })
	for _, scanned := range []bool{false, true} {
		for _, r := range replicas {
			m.spill(ctx, r.Index, scanned, 0)
		}
	}

	// The newest goes first. Otherwise one whose size was underestimated would displace another at each of its retries.
	slices.SortFunc(replicas, func(a, b resident) int { return b.usage.created.Compare(a.usage.created) })

	excess := m.excess()
	for _, r := range replicas {
		if excess > 0 {
			excess -= r.usage.held.Load()
			r.holder.Load().evict(r.Index)
		}
	}
	return len(replicas) > 0
}
