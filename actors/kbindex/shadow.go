package kbindex

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

const (
	// maxShadowRounds limits how often a shadow index catches up with new commits before it counts as
	// prepared. Whatever is still missing is read after the switch, while searches wait.
	maxShadowRounds = 10
	// shadowRetry is the delay before a failed shadow index is prepared again.
	shadowRetry = time.Second
	// maxStandbyChunks is the largest index that stays in memory for a rollback. A larger one is rebuilt from
	// the chunk rows.
	maxStandbyChunks = 100_000
)

// generationIndex is the index of a generation that does not serve. It holds the documents as they will be
// once it does. When the switch is committed, it replaces the serving index.
type generationIndex struct {
	generation kb.Generation
	ix         *index
	loading    bool
	rounds     int
	revision   int64    // of the documents that the last round has read
	deleted    []string // ids of the documents that were deleted since
	waiting    []func(error)
}

// Prepare builds the shadow index of a generation that is about to serve, and then calls done.
func (m *Manager) Prepare(gen kb.Generation, done func(error)) {
	if m.shadow != nil && m.shadow.generation.ID != gen.ID {
		m.CancelPrepare(grain.MovedError())
	}
	if m.shadow == nil {
		m.shadow = &generationIndex{generation: gen, ix: newIndex(m.cfg.Models.Named(gen.Model), gen.Vectors)}
		if m.standby != nil && m.standby.generation.ID == gen.ID {
			m.shadow, m.standby = m.standby, nil
		}
	}
	s := m.shadow
	s.waiting = append(s.waiting, done)
	if !s.loading {
		s.rounds = 0
		m.loadShadow(s)
	}
}

// Preparing reports whether a shadow index is being loaded.
func (m *Manager) Preparing() bool { return m.shadow != nil && m.shadow.loading }

// CancelPrepare drops the shadow index, and fails pending calls of [Manager.Prepare] with err.
func (m *Manager) CancelPrepare(err error) {
	s := m.shadow
	if s == nil {
		return
	}
	m.shadow = nil
	if s.loading {
		s.ix.cancel() // finishShadow frees what was loaded
	} else {
		s.ix.close()
	}
	grain.NotifyAll(&s.waiting, err)
}

// documentsIn returns the searchable documents as they will be when a generation serves.
func (m *Manager) documentsIn(gen kb.Generation) selection {
	s, serving := selection{view: m.Documents(), rewrite: (*kb.Document).Promoted}, m.host.State().Generations.Serving()
	if previous := m.host.State().Generations.Former(); previous != nil && previous.ID == gen.ID {
		s.rewrite = func(d *kb.Document) *kb.Document { return d.RolledBack(serving) }
	}
	return s
}

func (m *Manager) loadShadow(s *generationIndex) {
	ctx, cancel := context.WithCancel(context.Background())
	s.loading, s.ix.cancel = true, cancel
	l := m.newLoader(m.cfg.Models.Named(s.generation.Model), m.documentsIn(s.generation))
	s.revision, s.deleted = int64(l.revision), nil
	l.engine, l.loaded, l.externalVectors, l.onEvict = s.ix.engine, s.ix.loaded, s.ix.Vectors != "", m.requestEviction
	if ix := m.serving; ix != nil && ix.engine != nil && l.model.Rescorer != nil {
		l.rescored = ix.engine.View()
	}
	go func() {
		defer cancel()
		err := l.run(ctx)
		m.send(func(ctx actor.Context) { m.finishShadow(ctx, s, l, err) })
	}()
}

// finishShadow takes the result of one round. It starts another if commits have overtaken the load.
func (m *Manager) finishShadow(ctx actor.Context, s *generationIndex, l *loader, err error) {
	s.loading, s.ix.engine, s.ix.loaded = false, l.engine, l.loaded
	if m.shadow != s {
		s.ix.close()
		return
	}
	if errors.Is(err, storeapi.ErrFenced) {
		m.core.LoseOwnership(ctx)
		return
	}
	wanted := m.documentsIn(s.generation)
	for id, key := range l.corrupt {
		if d := wanted.get(id); err == nil && d != nil && keyOf(d, s.ix.model) == key {
			err = corruptError(id, key)
		}
	}
	if err != nil {
		m.core.Log().Warn("failed to load the index of the next generation; will retry", "error", err)
		m.CancelPrepare(unavailableError("the index of the generation"))
		m.host.WakeAt(m.cfg.Now().Add(shadowRetry))
		return
	}
	s.rounds++
	if s.rounds < maxShadowRounds && s.isBehind(wanted) {
		m.loadShadow(s)
		return
	}
	grain.NotifyAll(&s.waiting, nil)
}

// isBehind reports whether the index lacks the content of a document that has changed since the last round.
func (s *generationIndex) isBehind(wanted selection) bool {
	for d := range wanted.of(wanted.view.ChangedAfter(s.revision).Scan) {
		if !s.ix.loaded.has(d.ID, keyOf(d, s.ix.model)) {
			return true
		}
	}
	return false
}

// promoteShadow makes the shadow index serve if the commits switch to its generation, and reports whether it
// did. Searches in progress finish on the index that they started on.
func (m *Manager) promoteShadow(done []*grain.Write) bool {
	id, s := switchedGeneration(done), m.shadow
	if id == 0 || s == nil || s.generation.ID != id || s.loading || s.ix.engine == nil {
		return false
	}
	old, next := m.serving, s.ix
	m.shadow, m.serving = nil, next
	m.dropStandby()
	if old != nil {
		old.collectChanges(done)
		next.Docs, next.segments, next.chunked, next.chunkedRows = old.Docs, old.segments, old.chunked, old.chunkedRows
		next.waiting, old.waiting = old.waiting, nil
		next.hasRescoringRows = old.hasRescoringRows // it may have copied vectors from there
	}
	for _, id := range s.deleted {
		next.behind[id] = nil
	}
	for d := range m.Documents().ChangedAfter(s.revision).All {
		next.behind[d.ID] = d
	}
	maps.DeleteFunc(next.segments, next.hasSegment)
	next.ready = m.catchUp(next)
	next.changes++                // the snapshot is that of the previous generation
	m.snapshots.needsPurge = true // documents may have been erased while this index did not serve
	if old != nil {
		m.demote(old)
	}
	if !next.ready {
		return true
	}
	grain.NotifyAll(&next.waiting, nil)
	m.noteRescoringVectors()
	m.startBackfill()
	return true
}

// switchedGeneration returns the generation that the writes promote or roll back to, or 0.
func switchedGeneration(done []*grain.Write) (id int64) {
	for _, wr := range done {
		for _, e := range wr.Effects {
			switch ev := e.Event.(type) {
			case *kb.GenerationPromoted:
				id = ev.ID
			case *kb.GenerationRolledBack:
				id = ev.ID
			}
		}
	}
	return id
}

// demote keeps the index that served until now as the standby, unless it is too large.
func (m *Manager) demote(old *index) {
	old.Supersede(&m.serving.Index, m.serving.engine)
	old.clearCaches()
	old.segments, old.chunked = nil, nil
	old.cancelRenewal()
	old.cancel()
	gen := m.host.State().Generations.Former()
	if gen == nil { // after a rollback
		gen = m.host.State().Generations.Building()
	}
	// An index that was first loaded while the switch was being committed has the model of the new generation.
	matches := gen != nil && old.Model == m.cfg.Models.Named(gen.Model).Name() && old.Vectors == gen.Vectors
	if old.engine == nil || !old.ready || !matches {
		old.close()
		return
	}

	// The shards that it reads in place are about to be overwritten by the new generation.
	if view := old.engine.View(); view.ReadsInPlace() || view.Stats().Chunks > maxStandbyChunks {
		old.close()
		return
	}

	kept := newIndex(old.model, old.Vectors)
	kept.engine, kept.loaded = old.engine, old.loaded
	m.standby = &generationIndex{generation: *gen, ix: kept}
}

func (m *Manager) dropStandby() {
	if m.standby != nil {
		m.standby.ix.close()
		m.standby = nil
	}
}

// DropEndedGenerations drops the shadow and standby indexes if their generations no longer exist.
func (m *Manager) DropEndedGenerations() {
	k := m.host.State()
	ended := func(s *generationIndex) bool {
		if s == nil {
			return false
		}
		id, next, previous := s.generation.ID, k.Generations.Building(), k.Generations.Former()
		return id != k.Generations.Serving().ID && (next == nil || next.ID != id) &&
			(previous == nil || previous.ID != id)
	}
	if ended(m.shadow) {
		m.CancelPrepare(grain.MovedError())
	}
	if ended(m.standby) {
		m.dropStandby()
	}
}

// RemoveFromInactive removes a deleted document from the shadow and standby indexes, which do not follow commits.
func (m *Manager) RemoveFromInactive(id string) {
	if m.shadow != nil {
		m.shadow.deleted = append(m.shadow.deleted, id)
	}
	for _, s := range []*generationIndex{m.shadow, m.standby} {
		if s != nil && s.ix.engine != nil {
			if err := s.ix.engine.Apply(
				search.Batch{Revision: s.ix.engine.View().Revision(), Remove: []string{id}},
			); err != nil {
				m.core.Log().Warn("failed to update the index of another generation", "error", err)
			}
		}
	}
}
