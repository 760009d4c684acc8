package kbgrain

import (
	"granary.dev/granary/internal/search"
)

// indexOptions are those of every index on this node. Snapshots are authentic, since they are
// sealed (INV15).
func (d *Config) indexOptions() search.Options {
	return search.Options{Memory: d.Indexes, Authentic: true}
}

// giveWayMsg: the node needs the memory of an index.
type giveWayMsg struct{ idx *search.Index }

// askToGiveWay may be called on any goroutine.
func (g *kbGrain) askToGiveWay(idx *search.Index) { g.Tell(&giveWayMsg{idx}) }

// giveWay sends an index to its snapshot, unless it would be loaded again at once.
func (g *kbGrain) giveWay(idx *search.Index) {
	if w := g.work; w != nil && w.former != nil && w.former.ix.idx == idx {
		g.retireFormer()
	}
	if !g.canSpare(idx) {
		return
	}
	g.saveIndex(indexSaveTimeout, func() {
		if g.canSpare(idx) { // also if it was not saved: the rows have the rest
			g.dropIndex()
		}
	})
}

func (g *kbGrain) canSpare(idx *search.Index) bool {
	w := g.work
	if w == nil || w.index == nil || w.index.idx != idx || g.Draining() || !g.Active() {
		return false
	}
	return w.index.ready && w.index.renewal == nil && w.index.searches.Load() == 0 &&
		w.snapshots.saving == nil && len(w.children) == 0 && w.beside == nil
}

// dropUnreadableIndex gives up an index whose vectors on disk have failed.
func (g *kbGrain) dropUnreadableIndex() {
	if ix := g.work.index; ix != nil && ix.ready {
		if err := ix.idx.View().Err(); err != nil {
			g.Log().Error("the index has to be loaded again", "error", err)
			g.dropIndex()
		}
	}
}
