package search

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// MaxAdmissionWait is how long a load waits for memory.
const MaxAdmissionWait = 10 * time.Second

// ErrNoMemory means that no room for a load was found within [MaxAdmissionWait].
var ErrNoMemory = errors.New("no memory for the index")

// Owner identifies a knowledge base.
type Owner struct{ Tenant, ID string }

// Demand describes an index that is about to be loaded.
type Demand struct {
	Owner      Owner
	Chunks     int64
	InPlace    int64 // the part of Chunks that is read in place
	Dimensions int   // of its vectors; 0 if it has none
	IsExtra    bool  // the owner keeps its other indexes, such as the serving one beside that of a past revision
	IsReplica  bool  // see [Options.IsReplica]
}

// bytesPerChunk is about what a chunk takes without its vectors.
const bytesPerChunk = 400

// admissions has the loads that memory is reserved for.
type admissions struct {
	gate *fair.Queue // lets one load at a time make room, fairly between tenants

	mu      sync.Mutex // taken before the other locks of a Memory
	loads   map[*Admission]struct{}
	waiting *Admission // holds the gate; nil: none
}

// Admission is the memory that is reserved for one load.
type Admission struct {
	memory *Memory
	demand Demand
	bytes  int64 // that all indexes of the owner need once it has ended
}

// Admit reserves the memory for a load. If there is none, it evicts other indexes and waits for them. The error is
// [ErrNoMemory] or that of ctx. Otherwise the caller must call [Admission.Release] when the load has ended.
func (m *Memory) Admit(ctx context.Context, d Demand) (*Admission, error) {
	if m == nil || d.Chunks == 0 {
		return nil, nil
	}

	a := m.newAdmission(d)
	if d.IsReplica {
		return m.admitReplica(a)
	}

	isAdmitted := m.tryAdmit(a) || m.awaitRoom(ctx, a)
	if isAdmitted || ctx.Err() == nil {
		m.history.recordLoad(a, isAdmitted)
	}

	if !isAdmitted {
		return nil, cmp.Or(ctx.Err(), ErrNoMemory)
	}
	return a, nil
}

// Release ends the reservation. The index that was loaded counts with its real size. a may be nil.
func (a *Admission) Release() {
	if a == nil {
		return
	}

	m := a.memory
	m.history.recordLoaded(a.demand.Owner)

	m.admissions.mu.Lock()
	defer m.admissions.mu.Unlock()
	delete(m.admissions.loads, a)
}

func (m *Memory) newAdmission(d Demand) *Admission {
	bytes, isKnown := m.history.estimate(d)
	if !isKnown || d.InPlace > 0 {
		resident := max(0, d.Chunks-d.InPlace)
		bytes = resident*bytesPerChunk + min(resident*int64(d.Dimensions), m.pinnedScanBytes)
		bytes += d.InPlace * rootBytesPerChunk
	}

	if d.IsExtra {
		for _, r := range m.residents() {
			if r.usage.owner == d.Owner {
				bytes += r.usage.needed.Load()
			}
		}
	}
	return &Admission{memory: m, demand: d, bytes: bytes}
}

// awaitRoom evicts indexes until a load is admitted, and reports whether that happened in time.
func (m *Memory) awaitRoom(ctx context.Context, a *Admission) bool {
	defer waits.IndexMemory.Record(ctx, time.Now())

	ctx, cancel := context.WithTimeout(ctx, MaxAdmissionWait)
	defer cancel()

	turn, err := m.admissions.gate.Take(ctx, a.demand.Owner.Tenant)
	if err != nil {
		return false
	}
	defer turn.End()

	m.admissions.setWaiting(a)
	defer m.admissions.setWaiting(nil)

	// Evictions become possible with time alone, so there is no event to wait for.
	for !m.tryAdmit(a) {
		if ctxtime.Sleep(ctx, reclaimPause) != nil {
			return false
		}
	}
	return true
}

func (s *admissions) setWaiting(a *Admission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = a
}

// tryAdmit admits a load if it fits. If it does not and the load holds the gate, it requests evictions.
func (m *Memory) tryAdmit(a *Admission) bool {
	s := &m.admissions
	s.mu.Lock()
	defer s.mu.Unlock()

	if !m.hasAmpleRoom(a) {
		l := m.newLedger(a)
		ceiling := m.limit

		switch isSmall := l.byTenant[a.demand.Owner.Tenant] <= m.limit/smallTenantShare; {
		case isSmall:
			ceiling = m.overdraftLimit() // it does not wait for the evictions of larger tenants
		case s.waiting != nil && s.waiting != a:
			return false // what is free is being saved up for that load
		}

		if l.total > ceiling {
			if s.waiting == a {
				m.evict(l.chooseVictims(ceiling, l.accounts[a.demand.Owner]), graceForLoad, true)
			}
			return false
		}
	}

	s.add(a)
	return true
}

// add reserves the memory of a load. The caller holds mu.
func (s *admissions) add(a *Admission) {
	if s.loads == nil {
		s.loads = make(map[*Admission]struct{})
	}
	s.loads[a] = struct{}{}
}

// hasAmpleRoom is a pessimistic check that does not visit every index. The caller holds the lock of the admissions.
func (m *Memory) hasAmpleRoom(a *Admission) bool {
	bytes := m.held.Load() + a.bytes
	for other := range m.admissions.loads {
		bytes += other.bytes
	}
	return m.admissions.waiting == nil && bytes <= m.limit
}
