package kbindex

// Handover is the index of an owner that has handed its knowledge base off. A [Replica] on the same node can continue
// from it, as a manager does from a preload.
type Handover struct{ index Preload }

// HandOver drops all indexes, and returns the serving one instead of freeing it. Nothing may be uncommitted. It returns nil
// and drops nothing if that index is not ready.
func (m *Manager) HandOver() *Handover {
	ix := m.serving
	if ix == nil || !ix.ready || ix.renewal != nil {
		return nil
	}

	l := m.cfg.unownedLoader(m.core.ID(), m.host.State())
	l.wanted = selection{view: m.Documents()}
	l.engine, l.loaded, l.shards, l.changes = ix.engine, ix.loaded, ix.shards, ix.changes
	l.hasRescoringRows = ix.hasRescoringRows

	// A save that is still running marks documents in the old index when it ends.
	ix.engine, ix.shards = nil, shardState{}
	m.Drop()

	h := &Handover{Preload{loader: l, loaded: make(chan struct{}), cancel: func() {}}}
	close(h.index.loaded)
	return h
}

// Close frees an index that no replica has taken over. h may be nil.
func (h *Handover) Close() {
	if h != nil {
		h.index.free()
	}
}
