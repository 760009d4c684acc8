package kbindex

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
)

const (
	// saveTimeout stays within the time that a key rotation waits for writes.
	saveTimeout = 4 * time.Minute
	// singleNodeSaveTimeout applies when a single node stops. It can be long because no next owner waits.
	singleNodeSaveTimeout = grain.DrainTimeout - grain.HandOffSave
	// minChangesToSave is how many changed documents justify a snapshot at a hand-off or after a backfill.
	minChangesToSave = 64
)

// snapshotState tracks the saving of the serving index.
type snapshotState struct {
	saving     *saveJob      // nil unless a save is in progress
	needsPurge bool          // the index may hold terms of erased documents, which no snapshot may contain
	timer      *time.Timer   // next checkpoint check; nil: none is scheduled
	lastEnd    time.Time     // when the last save ended; before any, when a checkpoint was first scheduled
	lastFailed bool          // the last save failed
	lastTook   time.Duration // write time of the last successful save
}

// saveJob is one snapshot being saved.
type saveJob struct {
	ix       *index
	ctx      *fair.Task // background work, until something waits for it
	cancel   context.CancelFunc
	changes  int  // how many of ix.changes the snapshot includes
	backlog  int  // likewise of [saveBacklog.chunks]
	purge    bool // remove terms of erased documents first
	draining bool // the drain's time limit applies
	waiting  []func()
	err      error // the outcome, for those who wait

	interrupted atomic.Bool // a save of shards ends after the current one
}

// Dirty reports whether the serving index has changes that its snapshot lacks.
func (m *Manager) Dirty() bool { return m.serving != nil && m.serving.changes > 0 }

// Saving reports whether a snapshot is being saved.
func (m *Manager) Saving() bool { return m.snapshots.saving != nil }

// InterruptSave asks the save in progress to end soon, and reports whether there is one.
func (m *Manager) InterruptSave() bool {
	if m.Saving() {
		m.snapshots.saving.interrupted.Store(true)
		m.hurrySave()
	}
	return m.Saving()
}

// hurrySave makes the save in progress count as a request, if there is one.
func (m *Manager) hurrySave() {
	if m.Saving() {
		m.snapshots.saving.ctx.Hurry()
	}
}

// Save stores the serving index if it is dirty and not being saved already. It then calls done on the
// mailbox, whether or not the save succeeded.
func (m *Manager) Save(done func()) { m.saveWithin(saveTimeout, done) }

func (m *Manager) saveWithin(timeout time.Duration, done func()) {
	ix := m.serving
	if ix == nil || !ix.ready || m.Saving() || !m.core.Owned() {
		done()
		return
	}

	// Even an unchanged index checks its shards, because an erasure may have removed one since its load.
	if isSharded := ix.shards.inUse && m.usesShards(ix); ix.changes == 0 && !isSharded {
		m.settleBacklog(m.committedBacklog())
		done()
		return
	}

	s := m.startSave(timeout, 0)
	s.waiting = append(s.waiting, done)
}

// startSave starts to save the serving index, which must be ready. The save counts as a request until it has used
// allowance of CPU time.
func (m *Manager) startSave(timeout, allowance time.Duration) *saveJob {
	s := &saveJob{
		ix:       m.serving,
		backlog:  m.committedBacklog(),
		purge:    m.snapshots.needsPurge || m.host.Erasing(),
		draining: m.core.Draining(),
	}
	ctx, cancel := context.WithTimeout(m.ctx, timeout)
	s.ctx, s.cancel = m.cfg.Gate.Begin(ctx, m.core.ID().Tenant, allowance), cancel
	m.snapshots.saving, m.snapshots.needsPurge = s, false

	if m.usesShards(s.ix) {
		m.writeShards(s)
	} else {
		m.mergeAndWrite(s)
	}
	return s
}

// mergeAndWrite writes a snapshot, after the merges that it needs.
func (m *Manager) mergeAndWrite(s *saveJob) {
	ix, engine := s.ix, s.ix.engine

	// Compaction is skipped during ingestion and during a drain.
	compact := !m.core.Draining() && !m.host.Ingesting() && engine.NeedsCompaction()
	if !s.purge && !compact {
		m.write(s)
		return
	}

	go func() {
		var err error
		if compact {
			err = engine.CompactIdle(s.ctx)
		}
		if err == nil && s.purge {
			err = engine.Purge(s.ctx)
		}
		m.host.Post(func() {
			if err == nil && (m.serving != ix || !ix.ready) {
				err = errors.New("the index is being reloaded")
			}
			if err != nil {
				m.finishSave(s, err)
				return
			}
			m.write(s)
		})
	}()
}

func (m *Manager) write(s *saveJob) {
	// The index of a previous generation may have been unloaded since the save began. The next save writes shards.
	view := s.ix.engine.View()
	if view.ReadsInPlace() {
		m.host.Post(func() { m.finishSave(s, errors.New("the index is no longer in memory")) })
		return
	}

	fence := m.core.Fence()
	header := headerOf(m.host.State().UID(), s.ix.model, s.ix.Vectors != "", s.ix.loaded, s.ix.engine.View().Attempts)
	header.HasRescoringRows = s.ix.hasRescoringRows
	s.changes = s.ix.changes
	go func() {
		_ = fair.Checkpoint(s.ctx) // the store returns its error
		began := time.Now()
		err := m.cfg.writeSnapshot(s.ctx, fence, header, view)
		if err == nil {
			err = m.removeShards(s.ctx, fence)
		}
		if errors.Is(err, storeapi.ErrFenced) {
			m.core.Tell(&grain.FenceLost{Fence: fence})
		}
		m.host.Post(func() {
			if err == nil {
				m.snapshots.lastTook = time.Since(began)
			}
			m.finishSave(s, err)
		})
	}()
}

// removeShards deletes the shards that a snapshot has replaced, which are those of a previous generation. It runs off
// the mailbox.
func (m *Manager) removeShards(ctx context.Context, fence storeapi.Fence) error {
	if err := m.shardsTurn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer m.shardsTurn.Release(1)

	store := shardStore{m.cfg.Store, fence}
	shards, err := store.listForChange(ctx)
	for _, s := range shards {
		if err == nil {
			err = store.remove(ctx, s.names())
		}
	}
	return err
}

func (m *Manager) finishSave(s *saveJob, err error) {
	s.cancel()
	s.ctx.End()
	state := &m.snapshots
	state.saving, state.lastEnd, state.lastFailed = nil, time.Now(), err != nil
	if s.err = err; err == nil {
		s.ix.changes -= s.changes
		m.settleBacklog(s.backlog)
	} else {
		state.needsPurge = state.needsPurge || s.purge
		m.core.Log().Warn("failed to save the index snapshot", "error", err)
		m.dropIfUnreadable()
	}
	for _, done := range s.waiting {
		done()
	}
}

// SaveForDrain stores the serving index if that is worthwhile and fits in the drain's time limit, and then
// calls leave. If an earlier call is still waiting for its save, only that call's leave runs.
func (m *Manager) SaveForDrain(leave func()) {
	defer m.hurrySave()

	timeout := grain.HandOffSave
	if m.cfg.SingleNode {
		timeout = singleNodeSaveTimeout
	}
	switch s := m.snapshots.saving; {
	case !m.cfg.SingleNode && (m.serving == nil || m.serving.changes < minChangesToSave):
		leave() // the next owner reads a few documents faster than this one writes a snapshot
	case s == nil && m.snapshots.lastTook > 2*timeout:
		leave()
	case s == nil:
		m.saveWithin(timeout, leave)
	case !s.draining:
		limit := time.AfterFunc(timeout, s.cancel)
		s.draining = true
		s.waiting = append(s.waiting, func() {
			limit.Stop()
			leave()
		})
	}
}
