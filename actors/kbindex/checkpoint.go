package kbindex

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// A drain has no time to save a large index, and a crash has none at all. So an index is checkpointed while it is in
// use, once a load would have to read many chunks from their rows. The commit that reaches that point also stores a
// wake-up row, and the save deletes it. Whoever owns the knowledge base then makes up for a checkpoint that never came.

// WakeCheckpoint is the key of that wake-up row.
const WakeCheckpoint = "index"

const (
	checkpointChunks   = 16_384
	checkpointDelay    = 2 * time.Second
	checkpointInterval = 5 * time.Minute

	// minBacklogShare is the inverse of the share of a usual shard below which no backlog needs a checkpoint. By
	// default that is 256 chunks, which a load analyses in about 0.1 s.
	minBacklogShare = 64
)

// saveBacklog counts the changes that the stored index lacks. It follows the journal, so the index need not be loaded.
type saveBacklog struct {
	chunks int  // that this activation has changed and not saved, including those of uncommitted writes
	isDue  bool // a checkpoint is needed, and the wake-up row says so
}

// TrackWrite counts a write that was just decided, and adds the wake-up row if a checkpoint becomes due with it.
func (m *Manager) TrackWrite(w *grain.Write) {
	m.backlog.chunks += m.changedChunks(w)
	if !m.backlog.isDue && m.backlog.chunks >= m.maxBacklog() && m.cfg.Allows(kb.FeatureIndexWakeups) {
		m.backlog.isDue = true
		w.Wakeups = append(w.Wakeups, m.checkpointWakeup())
	}
}

// changedChunks returns how many chunks a load would have to read from their rows because of a write.
func (m *Manager) changedChunks(w *grain.Write) (chunks int) {
	if switchedGeneration([]*grain.Write{w}) != 0 {
		return m.cfg.largeIndex() // stands for all
	}

	for _, e := range w.Effects {
		// A document that is being processed counts when that ends. Until then, it has a wake-up row anyway.
		if !retrieval.IsSearchable(e.After) || e.After.State.Pending() {
			continue
		}

		before := e.Before
		if !retrieval.IsSearchable(before) || before.State.Pending() || !hasSameContent(before.Live, e.After.Live) {
			chunks += e.After.Live.Chunks
		}
	}
	return chunks
}

func hasSameContent(a, b *kb.Live) bool {
	return a.Attempt == b.Attempt && a.Embedded == b.Embedded && a.Model == b.Model
}

// maxBacklog returns the number of changed chunks from which a checkpoint is due. It grows with a snapshot, which is
// written whole, until the index is large enough for shards.
func (m *Manager) maxBacklog() int {
	large := m.cfg.largeIndex()
	chunks := int(min(m.host.State().Documents.Chunks(), int64(large)))
	return max(1, large/minBacklogShare, chunks/staleShare)
}

// committedBacklog returns the part of the backlog that a ready index has.
func (m *Manager) committedBacklog() int {
	chunks := m.backlog.chunks
	for _, w := range m.core.Uncommitted() {
		chunks -= m.changedChunks(w)
	}
	return chunks
}

// settleBacklog records that a part of the backlog is stored, and deletes the wake-up row if little is left.
func (m *Manager) settleBacklog(chunks int) {
	m.backlog.chunks -= chunks
	if m.backlog.isDue && m.backlog.chunks < m.maxBacklog() {
		m.setCheckpointDue(false)
	}
}

func (m *Manager) checkpointWakeup() storeapi.Wakeup {
	return storeapi.Wakeup{Key: WakeCheckpoint, Due: m.cfg.Now().Add(checkpointInterval)}
}

// setCheckpointDue stores, postpones or deletes the wake-up row. A node of the previous release would never delete one.
func (m *Manager) setCheckpointDue(isDue bool) {
	m.backlog.isDue = isDue
	if !m.core.Active() || !m.core.Owned() || !m.cfg.Allows(kb.FeatureIndexWakeups) {
		return
	}

	w, err := m.core.EnqueueCounters(nil)
	if err != nil {
		return // the activation has ended
	}
	if isDue {
		w.Wakeups = append(w.Wakeups, m.checkpointWakeup())
	} else {
		w.ClearWakeups = append(w.ClearWakeups, WakeCheckpoint)
	}
	m.core.Flush()
}

// Repair brings the stored index up to date in the background, so that no search has to. If that fails, the wake-up
// row comes due again.
func (m *Manager) Repair() {
	if m.host.State().Phase() != kb.PhaseActive {
		m.setCheckpointDue(false)
		return
	}
	m.setCheckpointDue(true)

	// An index that has given up its memory takes it again once, when the ingestion has ended.
	waitsForIngestion := m.lacksMemory && m.host.Ingesting()
	if m.serving == nil && !waitsForIngestion {
		m.Load()
	}
	m.scheduleCheckpoint()
}

// scheduleCheckpoint arranges for the index to be saved if it needs that: when changes pause, and otherwise every
// checkpointInterval. Each replaced snapshot costs its size again in the write-ahead log and in dead rows.
// Shards are saved sooner, because they cost only what changed.
func (m *Manager) scheduleCheckpoint() {
	state, ix := &m.snapshots, m.serving
	if state.timer != nil || ix == nil || !ix.ready || m.core.Draining() {
		return
	}

	sharded := m.usesShards(ix)
	if sharded && !ix.shards.inUse {
		// Its snapshot may be current, but each erasure would rewrite all of it.
		ix.changes = max(ix.changes, len(ix.loaded))
	}
	if !m.needsCheckpoint(ix, sharded) {
		return
	}
	if state.lastEnd.IsZero() {
		state.lastEnd = time.Now()
	}

	backlog := m.backlog.chunks
	state.timer = time.AfterFunc(checkpointDelay, func() {
		m.host.Post(func() {
			state.timer = nil
			switch {
			case m.serving != ix:
				m.scheduleCheckpoint() // of its successor
			case !ix.ready || m.core.Draining() || !m.core.Active() || !m.needsCheckpoint(ix, sharded):
			case m.isTimeForCheckpoint(ix, sharded, m.backlog.chunks == backlog):
				m.Save(func() {})
			default:
				m.scheduleCheckpoint()
			}
		})
	})
}

// needsCheckpoint reports whether a load would read many chunks of a ready index from their rows. Besides the backlog,
// those may be changes that earlier activations did not save, or rescoring vectors.
func (m *Manager) needsCheckpoint(ix *index, sharded bool) bool {
	limit := m.cfg.largeIndex()
	if sharded {
		limit = max(1, limit/staleShare)
	}
	return m.backlog.isDue || m.needsConversion(ix) || ix.unsavedChunks() >= limit
}

// isTimeForCheckpoint reports whether a checkpoint that is needed should wait no longer. isUnchanged says that no
// content has changed for checkpointDelay.
func (m *Manager) isTimeForCheckpoint(ix *index, sharded, isUnchanged bool) bool {
	switch state := &m.snapshots; {
	case m.Saving() || m.host.Erasing():
		return false
	case time.Since(state.lastEnd) >= checkpointInterval:
		return true
	case state.lastFailed:
		return false
	}

	isPaused := isUnchanged && !m.host.Ingesting()
	return isPaused || sharded && ix.unsavedChunks() >= m.cfg.largeIndex()
}

// unsavedChunks estimates how many chunks of a ready index its snapshot lacks.
func (ix *index) unsavedChunks() int {
	docs := int64(max(1, len(ix.loaded)))
	return int(min(int64(ix.changes), docs) * int64(ix.engine.View().Chunks()) / docs)
}
