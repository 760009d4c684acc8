package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
)

// indexSnapshots is what a knowledge base knows of storing its index.
type indexSnapshots struct {
	saving *indexSave  // nil when none is under way
	erased bool        // the index may have words of erased documents, which no snapshot may have
	look   *time.Timer // whether a large index is due; nil: nobody will
	ended  time.Time   // the last save
	failed bool
	took   time.Duration // writing the last one that was stored
}

// indexSave is one snapshot on its way to the store.
type indexSave struct {
	ix      *kbIndex
	ctx     context.Context
	cancel  context.CancelFunc
	changes int // that it has
	purges  bool
	hurried bool // by the end of the activation
	waiting []func()
}

const (
	// indexSaveTimeout stays within the time in which a rotation of keys waits for writes.
	indexSaveTimeout = 4 * time.Minute
	// lastSave is the time for an index when a node stops that is alone: no next owner waits.
	lastSave = grain.DrainTimeout - grain.HandOffSave

	// The end of an activation has no time for a large index, and a crash none at all. It is
	// saved on the way once so many chunks would have to be read from their rows.
	checkpointChunks = 16_384
	checkpointQuiet  = 2 * time.Second
	checkpointEvery  = 5 * time.Minute
)

// saveIndex stores the index if it changed and is not being stored; done runs on the mailbox.
// One that takes longer than timeout is given up.
func (g *kbGrain) saveIndex(timeout time.Duration, done func()) {
	w := g.work
	if w == nil || w.index == nil || !w.index.ready || w.index.changes == 0 || w.snapshots.saving != nil || !g.Owned() {
		done()
		return
	}
	s := &indexSave{ix: w.index, purges: w.snapshots.erased || w.erasingDocs, hurried: g.Draining(), waiting: []func(){done}}
	s.ctx, s.cancel = context.WithTimeout(w.ctx, timeout)
	w.snapshots.saving, w.snapshots.erased = s, false
	idx := s.ix.idx
	// While documents come, or nobody has time, segments stay as they are.
	tidies := !g.Draining() && len(w.children) == 0 && idx.Untidy()
	if !s.purges && !tidies {
		g.writeIndex(s)
		return
	}
	go func() {
		var err error
		if tidies {
			err = idx.Tidy(s.ctx)
		}
		if err == nil && s.purges {
			err = idx.Purge(s.ctx)
		}
		g.Tell(&backgroundMsg{of: w, done: func() {
			if err == nil && (w.index != s.ix || !s.ix.ready) {
				err = errors.New("the index is being loaded again")
			}
			if err != nil {
				g.indexSaved(s, err)
				return
			}
			g.writeIndex(s)
		}})
	}()
}

func (g *kbGrain) writeIndex(s *indexSave) {
	w, fence, view, head := g.work, g.Fence(), s.ix.idx.View(), s.ix.header(g.kb.UID())
	s.changes = s.ix.changes
	go func() {
		began := time.Now()
		err := g.cfg.storeIndex(s.ctx, fence, head, view)
		if errors.Is(err, journal.ErrFenced) {
			g.Tell(&grain.FenceLost{Fence: fence})
		}
		g.Tell(&backgroundMsg{of: w, done: func() {
			if err == nil {
				w.snapshots.took = time.Since(began)
			}
			g.indexSaved(s, err)
		}})
	}()
}

func (g *kbGrain) indexSaved(s *indexSave, err error) {
	s.cancel()
	all := &g.work.snapshots
	all.saving, all.ended, all.failed = nil, time.Now(), err != nil
	if err == nil {
		s.ix.changes -= s.changes
	} else {
		all.erased = all.erased || s.purges
		g.Log().Warn("index snapshot not saved", "error", err)
		g.dropUnreadableIndex()
	}
	for _, done := range s.waiting {
		done()
	}
}

// saveIndexToLeave stores the index if that can be done in the time that a drain has.
func (g *kbGrain) saveIndexToLeave(leave func()) {
	timeout := grain.HandOffSave
	if g.cfg.SingleNode {
		timeout = lastSave
	}
	switch all := &g.ensureWork().snapshots; {
	case all.saving == nil && all.took > 2*timeout:
		leave()
	case all.saving == nil:
		g.saveIndex(timeout, leave)
	case !all.saving.hurried:
		limit := time.AfterFunc(timeout, all.saving.cancel)
		all.saving.hurried = true
		all.saving.waiting = append(all.saving.waiting, func() {
			limit.Stop()
			leave()
		})
	}
}

// checkpointIndex sees to it that a large index is saved when changes pause, when it has
// about doubled, and else now and then.
func (g *kbGrain) checkpointIndex() {
	w := g.work
	all, ix := &w.snapshots, w.index
	if all.look != nil || ix == nil || !ix.ready || g.Draining() {
		return
	}
	large := cmp.Or(g.cfg.LargeIndex, checkpointChunks)
	if ix.unsaved() < large && (!all.erased || ix.idx.View().Chunks() < large) {
		return
	}
	changes := ix.changes
	all.look = time.AfterFunc(checkpointQuiet, func() {
		g.Tell(&backgroundMsg{of: w, done: func() {
			all.look = nil
			if w.index != ix || !ix.ready || g.Draining() || !g.Active() {
				return
			}
			paused := ix.changes == changes && len(w.children) == 0
			pays := ix.unsaved() >= large && !all.failed && (paused || ix.changes >= len(ix.loaded))
			if all.saving != nil || w.erasingDocs || !pays && time.Since(all.ended) < checkpointEvery {
				g.checkpointIndex()
				return
			}
			g.saveIndex(indexSaveTimeout, func() {})
		}})
	})
}

// unsaved is about how many chunks the snapshot lacks of an index that is ready.
func (ix *kbIndex) unsaved() int {
	docs := int64(max(1, len(ix.loaded)))
	return int(min(int64(ix.changes), docs) * int64(ix.idx.View().Chunks()) / docs)
}
