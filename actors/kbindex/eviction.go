package kbindex

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/search"
)

const (
	// maxLeaveTime is how long new searches wait for the running ones to end, before an eviction is given up.
	maxLeaveTime = 2 * time.Second
	leavePoll    = 10 * time.Millisecond
)

// StaysLoaded reports whether the serving index is kept while it is idle, until the node needs its memory. A search
// would otherwise wait seconds for its load.
func (m *Manager) StaysLoaded() bool {
	ix := m.serving
	canBeEvicted := m.cfg.Memory != nil
	return canBeEvicted && ix != nil && ix.ready && ix.engine.View().Chunks() >= m.cfg.largeIndex()
}

// Trim frees all indexes but the serving one, which must be ready. It also retries failed background work, as the next
// load would.
func (m *Manager) Trim() {
	m.dropStandby()
	m.dropAllOverlays()

	m.startRenewal(m.serving)
	if m.serving.backfill.failed.Swap(false) {
		m.startBackfill()
	}
}

// requestEviction asks the manager to free an index because the node needs its memory. It is safe on any
// goroutine.
func (m *Manager) requestEviction(engine *search.Index) {
	m.send(func(actor.Context) { m.evict(engine) })
}

// evict saves and drops an index, unless background work needs it.
func (m *Manager) evict(engine *search.Index) {
	if m.standby != nil && m.standby.ix.engine == engine {
		m.dropStandby()
	}

	ix := m.serving
	if ix == nil || ix.engine != engine || ix.leaving || !m.canEvict(ix) {
		return
	}

	// It leaves even if the save fails, because the chunk rows have the rest.
	m.Save(func() { m.leave(ix, time.Now().Add(maxLeaveTime)) })
	m.hurrySave()
}

func (m *Manager) canEvict(ix *index) bool {
	if m.serving != ix || m.core.Draining() || !m.core.Active() {
		return false
	}
	return ix.ready && ix.renewal == nil && !m.Saving() && m.shadow == nil
}

// leave drops the serving index once no search runs on it. New searches wait, and then load it again when it is their
// turn. Otherwise an index that is always in use would keep all others out.
func (m *Manager) leave(ix *index, deadline time.Time) {
	ix.leaving = false

	switch {
	case !m.canEvict(ix) || time.Now().After(deadline):
		if ix.ready {
			grain.NotifyAll(&ix.waiting, nil)
		}
	case ix.searches.Load() > 0:
		ix.leaving = true
		time.AfterFunc(leavePoll, func() { m.send(func(actor.Context) { m.leave(ix, deadline) }) })
	default:
		for _, resume := range m.dropForMemory() {
			m.WhenReady(resume)
		}
	}
}

// dropForMemory drops all indexes, and returns the searches that were waiting for the serving one.
func (m *Manager) dropForMemory() (waiting []func(error)) {
	waiting, m.serving.waiting = m.serving.waiting, nil
	m.Drop()
	m.lacksMemory = true
	return waiting
}
