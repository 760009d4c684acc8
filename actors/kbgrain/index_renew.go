package kbgrain

import (
	"context"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// renewal makes an index anew beside one whose words follow the rules of a former
// version. That one answers until then, and follows all changes, which are noted here.
type renewal struct {
	since  []search.Batch
	cancel context.CancelFunc
}

// note keeps changes for the new index; r may be nil.
func (r *renewal) note(b ...search.Batch) {
	if r != nil {
		r.since = append(r.since, b...)
	}
}

type indexRenewedMsg struct {
	of     *kbIndex
	idx    *search.Index
	said   []*kb.Document // as they were described
	broken int            // documents whose rows are not what the journal said
	err    error
}

// renewIndex starts a renewal if the index needs one. It reads what the index holds now.
func (g *kbGrain) renewIndex(ix *kbIndex) {
	if ix.renewal != nil || !ix.idx.View().Dated() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	ix.renewal = &renewal{cancel: cancel}
	l := &indexLoader{cfg: g.cfg, model: g.cfg.Models.Of(g.kb), id: g.ID(), scope: g.scope(), fence: g.Fence(), bare: ix.Vectors != "", former: ix.idx.View(), wanted: g.wanted(), revision: uint64(g.Committed())}
	go func() {
		err := l.run(ctx)
		g.Tell(&indexRenewedMsg{of: ix, idx: l.idx, said: l.wanted, broken: len(l.broken), err: err})
	}()
}

// indexRenewed brings the new index up to date and puts it in the place of the old one.
func (g *kbGrain) indexRenewed(m *indexRenewedMsg) {
	ix := m.of
	since := ix.renewal.since
	ix.renewal.cancel()
	ix.renewal = nil
	if g.work == nil || g.work.index != ix || !ix.ready { // when it is ready again, the next renewal begins
		go m.idx.Close()
		return
	}
	for _, b := range since {
		if m.err == nil {
			m.err = m.idx.Apply(b)
		}
	}
	// Rows that are gone are of documents that have moved on meanwhile: what became of them
	// is among the changes.
	if live := m.idx.View().Stats().Documents; m.err == nil && live != ix.idx.View().Stats().Documents {
		g.Log().Warn("index not renewed, the former one goes on", "documents", live, "unreadable", m.broken)
		go m.idx.Close()
		return
	}
	if m.err == nil {
		m.idx.Describe(descriptionsOf(newer(g.wanted(), m.said)))
		m.err = ix.idx.Renew(m.idx)
	}
	if m.err != nil {
		g.Log().Warn("index not renewed, the former one goes on", "error", m.err)
		go m.idx.Close()
		return
	}
	ix.moved()
	ix.changes++ // the snapshot is still the former one
	g.startSecond()
}
