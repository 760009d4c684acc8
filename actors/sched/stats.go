package sched

// PermitStats are the places of processing that this node has of its tenants' limits.
type PermitStats struct {
	Granted int64 // by tenants
	InUse   int64 // by runs
	Waiting int64 // knowledge bases that could use one
}

// SlotStats are the node's own slots, which units of work of runs take in turn.
type SlotStats struct{ Total, InUse, Waiting int64 }

func (p *PermitPool) Stats() (s PermitStats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		s.Granted += t.granted
		s.InUse += int64(len(t.running))
		s.Waiting += int64(len(t.waiting))
	}
	return s
}

// Stats tells how the slots are used now.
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
