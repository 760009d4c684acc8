package sched

import "time"

// PermitStats counts this node's concurrency permits, over all tenants.
type PermitStats struct {
	Granted int64 // leased from tenants
	InUse   int64 // held by runs
	Waiting int64 // knowledge bases waiting for a permit
	// Backlog counts the documents that wait although their tenant is below its concurrency limit. More nodes cannot
	// help the others.
	Backlog int64
}

// SlotStats counts slots and the tasks that wait for one.
type SlotStats struct{ Total, InUse, Waiting int64 }

// Stats returns the current permit usage.
func (p *PermitPool) Stats() (s PermitStats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		s.Granted += t.granted
		s.InUse += int64(len(t.running))
		s.Waiting += int64(len(t.waiting))
		s.Backlog += t.backlog()
	}
	return s
}

func (t *tenantPermits) backlog() (documents int64) {
	if t.exhausted || t.demand() >= t.limit {
		return 0
	}
	for _, w := range t.waiting {
		documents += int64(w.demand.Sum())
	}
	return documents
}

// Count returns the current slot usage. Urgent tasks beyond the total are left out.
func (s *Slots) Count() SlotStats {
	stats, total := s.Stats(), int64(s.perTenant+1)
	return SlotStats{Total: total, InUse: min(int64(stats.Holding), total), Waiting: int64(stats.Waiting)}
}

// Idle reports whether no task is running and none has run recently.
func (s *Slots) Idle() bool {
	const idleAfter = time.Second // exceeds the gap between the tasks of consecutive documents

	stats := s.Stats()
	return stats.Holding == 0 && time.Since(stats.ReleasedAt) >= idleAfter
}
