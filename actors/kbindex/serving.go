package kbindex

import (
	"context"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// Load starts loading the serving index if necessary, and marks it as recently used.
func (m *Manager) Load() {
	m.dropIfUnreadable()
	if m.serving == nil {
		m.lacksMemory = false
		m.serving = newIndex(m.servingModel(), m.host.State().Generations.Serving().Vectors)
		m.serving.Docs.Store(m.Documents())
		m.startLoad(selection{view: m.Documents()})
	}
	if m.serving.engine != nil {
		m.serving.engine.Touch()
	}
}

// WhenReady loads the serving index and calls f when it can be searched, or with an error.
func (m *Manager) WhenReady(f func(error)) {
	m.Load()
	if m.serving.ready && !m.serving.leaving {
		f(nil)
		return
	}
	m.serving.waiting = append(m.serving.waiting, f)
}

// Select points a search at the serving index, which must be ready. The index names its own model: the
// state may already show a generation whose promotion is not committed.
func (m *Manager) Select(t *retrieval.Target) { m.serving.selectFor(t, m.cfg.Cache, m.core.ID()) }

// Committed returns the serving index if it is ready and has all committed changes, or else nil. It loads nothing.
func (m *Manager) Committed() (*search.View, *retrieval.Index) {
	if ix := m.serving; ix != nil && ix.ready && ix.engine.View().Revision() == uint64(m.core.Committed()) {
		return ix.engine.View(), &ix.Index
	}
	return nil, nil
}

// Pin protects an index from eviction during a search.
type Pin struct{ ix *index }

// Pin pins the serving index, which must be ready.
func (m *Manager) Pin() Pin {
	m.serving.searches.Add(1)
	return Pin{m.serving}
}

// Release ends the protection. It is safe on any goroutine.
func (p Pin) Release() { p.ix.searches.Add(-1) }

// AddSegment keeps the segment that a run has built until its event is committed. model is that of its
// vectors, or "" if it has none.
func (m *Manager) AddSegment(attempt, model string, s *search.Segment) {
	if m.serving == nil && m.lacksMemory {
		return // only a search is worth an eviction, and its load reads the chunk rows
	}

	m.Load()
	m.serving.segments[segmentKey{attempt, model}] = s
}

// KeepChunks keeps an attempt's chunks, space permitting, so that a resumed run need not read them back.
func (m *Manager) KeepChunks(attempt string, c *ingest.Chunked) {
	if m.serving != nil {
		m.serving.keepChunked(attempt, c)
	}
}

// Chunks returns what [Manager.KeepChunks] kept for an attempt, or nil.
func (m *Manager) Chunks(attempt string) *ingest.Chunked {
	if m.serving == nil {
		return nil
	}
	return m.serving.chunked[attempt]
}

// startLoad adds committed documents to the serving index, on a goroutine of its own.
func (m *Manager) startLoad(wanted selection) {
	ix := m.serving
	ctx, cancel := context.WithCancel(context.Background())
	ix.cancel, ix.ready = cancel, false
	l := m.newLoader(ix.model, wanted)
	l.engine, l.loaded, l.externalVectors, l.onEvict = ix.engine, ix.loaded, ix.Vectors != "", m.requestEviction
	l.shards.inUse, l.damagedShards = ix.shards.inUse, m.damagedShards
	l.useSnapshot = ix.engine == nil && m.host.State().UID() != ""
	l.preload, m.preload = m.preload, nil
	go func() {
		err := l.run(ctx)
		m.send(func(ctx actor.Context) { m.finishLoad(ctx, ix, l, err) })
	}()
}

// finishLoad takes the result of a load.
func (m *Manager) finishLoad(ctx actor.Context, ix *index, l *loader, err error) {
	if m.serving != ix {
		if l.engine != nil {
			go l.engine.Close()
		}
		return
	}
	if errors.Is(err, storeapi.ErrFenced) {
		m.core.LoseOwnership(ctx)
		return
	}
	if errors.Is(err, search.ErrNoMemory) {
		waiting := m.dropForMemory()
		grain.NotifyAll(&waiting, noMemoryError())
		return
	}
	if ix.engine == nil {
		ix.hasRescoringRows = l.hasRescoringRows
	}
	ix.engine, ix.loaded, ix.shards.inUse = l.engine, l.loaded, l.shards.inUse
	ix.shards.hasPaged = ix.shards.hasPaged || l.shards.hasPaged
	ix.shards.markDirty(l.shards.dirty...)
	for id, key := range l.corrupt {
		// Missing rows are expected for a document that has changed since the load began.
		if d := m.host.State().Document(id); err == nil && retrieval.IsSearchable(d) && keyOf(d, ix.model) == key {
			err = corruptError(id, key)
		}
	}
	if err != nil {
		m.core.Log().Error("failed to load the index", "error", err)
		m.Drop() // fails the waiting searches with a retryable error
		return
	}
	m.activate(ix, l)
}

// activate applies what was committed during a load. It then makes the index ready, or loads what is missing.
func (m *Manager) activate(ix *index, l *loader) {
	for id := range l.corrupt {
		ix.behind[id] = ix.Docs.Load(id)
	}
	ix.renewal.record(l.batch)
	ix.changes += l.changes // otherwise every activation would read these rows again
	if !m.catchUp(ix) {
		return
	}
	ix.invalidateResults()
	ix.engine.Touch()
	ix.ready = true
	grain.NotifyAll(&ix.waiting, nil)
	m.noteRescoringVectors()
	m.startRenewal(ix)
	m.scheduleCheckpoint()
	m.startBackfill()
}

// ApplyCommits makes committed writes visible to searches, atomically.
func (m *Manager) ApplyCommits(done []*grain.Write) {
	switch {
	case m.promoteShadow(done), m.serving == nil:
	case switchedGeneration(done) != 0: // no shadow index was prepared for the new generation
		waiting := m.serving.waiting
		m.serving.waiting = nil
		m.Drop()
		for _, f := range waiting {
			m.WhenReady(f)
		}
	default:
		m.updateServing(done)
	}
	m.scheduleCheckpoint()
}

// InvalidateResults ends the cached results after a change that no commit records.
func (m *Manager) InvalidateResults() {
	if m.serving != nil {
		m.serving.invalidateResults()
	}
}

func (m *Manager) updateServing(done []*grain.Write) {
	ix := m.serving
	defer ix.invalidateResults()
	ix.collectChanges(done)
	if !ix.ready {
		ix.Docs.Store(m.Documents()) // hides removed documents from searches that are still running
	} else if m.catchUp(ix) {
		m.startBackfill()
	}
}

// catchUp applies the changes that the serving index is behind by, and reports whether it has all of them. Otherwise it
// starts reading rows. Runs hand over their segments, so the index becomes ready even under steady ingestion.
func (m *Manager) catchUp(ix *index) (complete bool) {
	missing, err := ix.applyChanges(m.core.Committed(), m.Documents())
	if err != nil {
		m.core.Log().Error("failed to update the index", "error", err)
	}

	if len(missing) > 0 {
		m.startLoad(selection{view: kb.ViewOf(slices.Values(missing)), partial: true})
	}
	return len(missing) == 0
}
