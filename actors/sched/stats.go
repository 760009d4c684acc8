package sched

// PermitStats counts this node's concurrency permits, over all tenants.
type PermitStats struct {
	Granted int64 // leased from tenants
	InUse   int64 // held by runs
	Waiting int64 // knowledge bases waiting for a permit
	// Backlog counts the documents that wait although their tenant is below its concurrency limit. More nodes cannot
	// help the others.
	Backlog int64
}

// SlotStats counts a scheduler's slots and the tasks that wait for one.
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

// Stats returns the current slot usage.
func (s *Scheduler) Stats() SlotStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := SlotStats{Total: int64(s.slots), InUse: int64(s.slots - s.free)}
	for _, t := range s.tenants {
		for _, q := range t.queues {
			for _, k := range q.kbs {
				out.Waiting += int64(len(k.waiters))
			}
		}
	}
	return out
}
