package kbindex

import (
	"context"
	"errors"
	"io"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// An erasure replaces each stored value that has its documents by one without them, atomically. So the store has a
// usable index at any time. Only if that fails is the value deleted, because no receipt may depend on memory, disk
// space or a damaged cache. [Manager.Repair] then writes it again.

const (
	// maxEraseAttempts is how often a rewrite is tried before its value is deleted.
	maxEraseAttempts = 3
	// eraseRetry is the delay between those attempts.
	eraseRetry = 200 * time.Millisecond
	// eraseAllowance is the CPU time for which an erasure counts as a request, because a write may wait for it.
	eraseAllowance = 500 * time.Millisecond

	// A snapshot is rewritten whole. After that, the next erasure waits and collects more documents, so that a steady
	// trickle of expiries writes no more than about this many bytes a second.
	snapshotRewriteRate = 4 << 20
	maxRewritePause     = 10 * time.Second
)

// Deleted identifies a document whose deletion is committed.
type Deleted struct {
	ID         string
	CreatedSeq int64
}

// erasureState tracks the erasures from the stored index.
type erasureState struct {
	done      map[int64]bool // by CreatedSeq: documents that wait only for the rest of their erasure
	nextStart time.Time      // before which the snapshot should not be rewritten again
}

// MayStore reports whether the stored index may still have something of a deleted document.
func (m *Manager) MayStore(d *kb.Document) bool { return !m.erasures.done[d.CreatedSeq] }

// Forget is called when a document's erasure is complete.
func (m *Manager) Forget(d *kb.Document) { delete(m.erasures.done, d.CreatedSeq) }

// IsPacingErasures reports whether the next erasure should wait, unless somebody waits for it.
func (m *Manager) IsPacingErasures() bool { return time.Now().Before(m.erasures.nextStart) }

// IsCostlyToRewrite reports whether a rewrite is worth a short wait for more documents. By default, that is from 1,024
// chunks on.
func (m *Manager) IsCostlyToRewrite() bool {
	return m.host.State().Documents.Chunks() >= int64(m.cfg.largeIndex()/staleShare)
}

// erasure is one call of [Manager.Erase]. Its methods run on the mailbox.
type erasure struct {
	m    *Manager
	docs []Deleted
	done func(error)

	scope       storeapi.Scope
	fence       storeapi.Fence
	needsRepair bool // the store lacks a part of the index, or all of it
}

// Erase removes whatever the stored index has of some documents, and then calls done on the mailbox. No save that began
// before their deletion may be in progress, and [Host.Erasing] must be true. If the activation ends first, done may
// never be called.
func (m *Manager) Erase(docs []Deleted, done func(error)) {
	e := &erasure{m: m, docs: docs, done: done, scope: m.scope(), fence: m.core.Fence()}
	shards := &shardEraser{
		store:  shardStore{m.cfg.Store, e.fence},
		turn:   m.shardsTurn,
		memory: m.cfg.Memory,
		source: &blockSource{cfg: m.cfg, id: e.fence.Identity},
	}
	if m.serving != nil {
		shards.engine = m.serving.engine
	}

	var hasSnapshot bool
	e.run(func(ctx context.Context) error {
		// The snapshot is looked for first, because the save that replaces it by shards has none of the documents.
		err := withSnapshot(ctx, m.cfg.Store, e.fence.Identity, func(snapshotHeader, io.Reader) error { return nil })
		hasSnapshot = !errors.Is(err, storeapi.ErrNotFound)
		return shards.erase(ctx, docs)
	}, func() {
		e.needsRepair = shards.hasDeleted || !hasSnapshot && shards.found == 0
		if hasSnapshot {
			e.rewriteSnapshot(1)
		} else {
			e.finish()
		}
	})
}

// run does work off the mailbox, and then calls next, or fails the erasure.
func (e *erasure) run(work func(context.Context) error, next func()) {
	m := e.m
	end := m.cfg.Runs.Begin(e.scope) // the erasure of the whole knowledge base must come after these writes

	go func() {
		ctx, cancel := context.WithTimeout(m.ctx, saveTimeout)
		task := m.cfg.Gate.Begin(ctx, e.scope.Tenant, eraseAllowance)
		err := work(task)
		task.End()
		cancel()
		end()

		m.host.Post(func() {
			if err != nil {
				e.done(err)
				return
			}
			next()
		})
	}()
}

// isAbandoned reports whether somebody else has taken the erasure over: the next owner, or the erasure of the whole
// knowledge base. In the second case it calls done.
func (e *erasure) isAbandoned() bool {
	m := e.m
	if m.closed || !m.core.CanDecide() {
		return true
	}

	if k := m.host.State(); k.Phase() != kb.PhaseActive || k.UID() != e.scope.UID {
		e.done(nil)
		return true
	}
	return false
}

// rewriteSnapshot loads the index if necessary, which drops the deleted documents, and saves it.
func (e *erasure) rewriteSnapshot(attempt int) {
	m := e.m
	if e.isAbandoned() {
		return
	}

	m.WhenReady(func(err error) {
		switch ix := m.serving; {
		case err != nil || ix == nil || !ix.ready:
			e.retry(attempt, err)
		case m.Saving():
			m.snapshots.saving.waiting = append(m.snapshots.saving.waiting, func() { e.rewriteSnapshot(attempt) })
		case !e.isAbandoned():
			// An unchanged index is saved too: its snapshot may have the documents among its dead ones.
			s := m.startSave(saveTimeout, eraseAllowance)
			s.waiting = append(s.waiting, func() { e.finishRewrite(s, attempt) })
		}
	})
}

func (e *erasure) finishRewrite(s *saveJob, attempt int) {
	// An interrupted save of shards has not deleted the snapshot that they replace.
	if s.err != nil || s.interrupted.Load() {
		e.retry(attempt, s.err)
		return
	}

	if engine := s.ix.engine; engine != nil && !s.ix.shards.inUse {
		pause := time.Duration(engine.View().Stats().Bytes) * time.Second / snapshotRewriteRate
		e.m.erasures.nextStart = time.Now().Add(min(pause, maxRewritePause))
	}
	e.needsRepair = false
	e.finish()
}

// retry repeats a failed rewrite of the snapshot, or deletes the snapshot if there is no hope.
func (e *erasure) retry(attempt int, cause error) {
	m := e.m
	isHopeless := attempt == maxEraseAttempts || m.lacksMemory || errors.Is(cause, storeapi.ErrFull)

	time.AfterFunc(eraseRetry, func() {
		m.host.Post(func() {
			switch {
			case !isHopeless:
				e.rewriteSnapshot(attempt + 1)
			case !e.isAbandoned():
				m.core.Log().Warn("deleting the index snapshot, because an erasure cannot rewrite it", "error", cause)
				e.needsRepair = true
				e.run(func(ctx context.Context) error { return m.cfg.Store.SaveIndex(ctx, e.fence, nil) }, e.finish)
			}
		})
	})
}

func (e *erasure) finish() {
	m := e.m
	if m.erasures.done == nil {
		m.erasures.done = make(map[int64]bool)
	}
	for _, d := range e.docs {
		m.erasures.done[d.CreatedSeq] = true
	}

	// The index in memory may keep their terms until its next merge.
	m.snapshots.needsPurge = true

	if e.needsRepair && m.core.CanDecide() {
		m.noteMissing()
	}
	e.done(nil)
}

// noteMissing records that the store lacks some of the index, and writes it again if a search would notice.
func (m *Manager) noteMissing() {
	if m.dropIfUnreadable(); m.serving != nil {
		m.serving.changes++
	}

	switch {
	case m.backlog.isDue, m.host.State().Documents.Chunks() < int64(m.maxBacklog()):
	case m.lacksMemory:
		m.setCheckpointDue(true)
	default:
		m.Repair()
	}
}
