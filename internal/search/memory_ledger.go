package search

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// smallTenantShare: a tenant whose indexes need at most an eighth of the limit may overdraw it.
	smallTenantShare = 8

	// An index is evicted after it has been idle for one of these times: the shorter one if a load waits for it.
	evictionGrace = time.Second
	graceForLoad  = 250 * time.Millisecond
	// minResidence is how long an index that is never idle serves, before it has to make room for another.
	minResidence = 2 * time.Second
)

// maxCharge is the most that one knowledge base counts for. So one that is larger than the limit can be loaded, and
// leaves a quarter of the limit to its neighbors. Two such knowledge bases never fit together.
func (m *Memory) maxCharge() int64 { return m.limit - m.limit/4 }

// overdraftLimit is how far small tenants and growing indexes may exceed the limit, while no index is idle.
func (m *Memory) overdraftLimit() int64 { return m.limit + m.limit/4 }

// ledger has what each knowledge base needs at one moment. What can be spilled or unloaded does not count.
type ledger struct {
	accounts map[Owner]*ownerAccount
	byTenant map[string]int64
	total    int64
}

// ownerAccount is the entry of one knowledge base.
type ownerAccount struct {
	tenant    string
	held      int64
	charge    int64
	isLoading bool
	newest    resident // its most recently used index that can be evicted, which takes the others with it
}

// newLedger counts the indexes, the admitted loads and some more. The caller holds the lock of the admissions.
func (m *Memory) newLedger(more ...*Admission) *ledger {
	l := &ledger{accounts: make(map[Owner]*ownerAccount), byTenant: make(map[string]int64)}

	canSpill := !m.disk.FailedRecently()
	for _, r := range m.residents() {
		if r.isReplica() {
			continue
		}

		a := l.ensureAccount(r.usage.owner)
		a.held += r.usage.held.Load()
		a.charge += r.usage.needed.Load()
		if !canSpill && !r.residency.canUnload.Load() {
			a.charge = a.held
		}

		if r.holder.Load().evict != nil && (a.newest.Index == nil || r.idle < a.newest.idle) {
			a.newest = r
		}
	}

	// What a load has read so far is part of its reservation.
	for _, load := range slices.AppendSeq(more, maps.Keys(m.admissions.loads)) {
		if load.demand.IsReplica {
			continue
		}

		a := l.ensureAccount(load.demand.Owner)
		a.charge = max(a.charge, load.bytes)
		a.isLoading = true
	}

	for owner, a := range l.accounts {
		a.charge = min(a.charge, m.maxCharge())
		l.byTenant[owner.Tenant] += a.charge
		l.total += a.charge
	}
	return l
}

func (l *ledger) ensureAccount(owner Owner) *ownerAccount {
	if l.accounts[owner] == nil {
		l.accounts[owner] = &ownerAccount{tenant: owner.Tenant}
	}
	return l.accounts[owner]
}

// chooseVictims takes indexes out of the ledger until its total is within a ceiling, and returns them. They may include
// some that are still loading: it is better to wait for those than to evict the indexes of a smaller tenant.
func (l *ledger) chooseVictims(ceiling int64, except *ownerAccount) (victims []*ownerAccount) {
	var candidates []*ownerAccount
	for _, a := range l.accounts {
		if a != except && (a.isLoading || a.newest.Index != nil && !a.newest.hasDeclined()) {
			candidates = append(candidates, a)
		}
	}

	for l.total > ceiling && len(candidates) > 0 {
		next := slices.MaxFunc(candidates, l.compareVictims)
		candidates = slices.DeleteFunc(candidates, func(a *ownerAccount) bool { return a == next })
		victims = append(victims, next)

		l.byTenant[next.tenant] -= next.charge
		l.total -= next.charge
	}
	return victims
}

// lastUsed returns the account that was used most recently, or nil.
func (l *ledger) lastUsed() (last *ownerAccount) {
	for _, a := range l.accounts {
		if last == nil || a.newest.idle < last.newest.idle {
			last = a
		}
	}
	return last
}

// compareVictims orders indexes so that the greatest is evicted first: one that is leaving anyway, a cold one, and then
// the least recently used one of the tenant that has the most. A tenant with too many indexes thus evicts its own.
func (l *ledger) compareVictims(a, b *ownerAccount) int {
	urgency := func(a *ownerAccount) int {
		switch r := a.newest; {
		case a.isLoading:
			return 0
		case r.sinceEvictRequest() < evictionTimeout:
			return 2
		case r.idle >= coldAfter:
			return 1
		}
		return 0
	}

	return cmp.Or(
		cmp.Compare(urgency(a), urgency(b)),
		cmp.Compare(l.byTenant[a.tenant], l.byTenant[b.tenant]),
		cmp.Compare(a.newest.idle, b.newest.idle),
	)
}

// hasDeclined reports whether the index was recently asked to close, and is still there.
func (r resident) hasDeclined() bool {
	since := r.sinceEvictRequest()
	return since >= evictionTimeout && since < evictionRetry
}

// evictOverLimit evicts indexes that are not cold, after they have grown beyond the limit or overdrawn it.
func (m *Memory) evictOverLimit() {
	m.admissions.mu.Lock()
	defer m.admissions.mu.Unlock()

	l := m.newLedger()
	isUrgent := l.total > m.overdraftLimit()
	m.evict(l.chooseVictims(m.limit, l.lastUsed()), evictionGrace, isUrgent)
}

// evict asks those victims to close that have been idle for a grace period. If it is urgent, busy ones must go too.
func (m *Memory) evict(victims []*ownerAccount, grace time.Duration, isUrgent bool) {
	for _, a := range victims {
		if a.isLoading {
			continue
		}

		r := a.newest
		isLeaving := r.sinceEvictRequest() < evictionTimeout
		isDue := r.idle >= grace || isUrgent && m.history.sinceLoaded(r.usage.owner) >= minResidence

		if isDue && !isLeaving {
			r.usage.evictRequested.Store(time.Now().UnixNano())
		}
		if isDue || isLeaving { // a request is repeated, because the owner may have been busy for a moment
			r.holder.Load().evict(r.Index)
		}
	}
}

// OwnerUsage is the memory of one knowledge base.
type OwnerUsage struct {
	Held int64 // bytes in memory
	// WorkingSet is what it counts for against the limit, if it was used in the last minute. That is so even if it
	// has been evicted since.
	WorkingSet    int64
	RecentReloads int64
}

// Usage returns the knowledge bases that hold memory, or lack it.
func (m *Memory) Usage() map[Owner]OwnerUsage {
	if m == nil {
		return nil
	}

	m.admissions.mu.Lock()
	l := m.newLedger()
	m.admissions.mu.Unlock()

	usage := m.history.usage(m.maxCharge())
	for owner, a := range l.accounts {
		u := usage[owner]
		u.Held = a.held
		if a.newest.idle < workingSetWindow {
			u.WorkingSet = a.charge
		}
		usage[owner] = u
	}

	for _, r := range m.residents() {
		u := usage[r.usage.owner]
		if u.Held += r.View().cachedBytes(); r.isReplica() {
			u.Held += r.usage.held.Load()
		}
		usage[r.usage.owner] = u
	}
	return usage
}
