package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The state of a large knowledge base takes half as long to read as its index. A search that wakes
// it has both read side by side. Whether that snapshot is of use is decided as ever, once the state is there.

// earlyIndex is a snapshot that is being read before the state is known.
type earlyIndex struct {
	cancel context.CancelFunc
	done   chan struct{}

	// Once it is done.
	idx    *search.Index
	header indexHeader
}

// readEarly begins to read the snapshot, if a search waits for the grain.
func (g *kbGrain) readEarly() {
	searches := func(c grain.Call) bool {
		m, _ := c.Request().(*nodev1.KnowledgeBaseCall)
		return m.GetSearch() != nil
	}
	if !g.Loading() || g.Draining() || !g.HasWaiting(searches) {
		return
	}
	w := g.ensureWork()
	ctx, cancel := context.WithCancel(w.ctx)
	e := &earlyIndex{cancel: cancel, done: make(chan struct{})}
	w.early = e
	l := &indexLoader{cfg: g.cfg, model: g.cfg.Models.Default, id: g.ID(), giveWay: g.askToGiveWay}
	go func() {
		defer close(e.done)
		defer cancel()
		if l.cfg.Growing != nil {
			l.cfg.Growing()
		}
		e.idx, e.header, _ = l.loadSnapshot(ctx, func(indexHeader) bool { return true }) // who needs it reads it again, and hears why
	}()
}

// useEarly goes on with what is being read, or gives it up if there is nothing to search.
func (g *kbGrain) useEarly() {
	switch {
	case g.work == nil || g.work.early == nil:
	case g.kb.Exists() == nil:
		g.ensureIndex(nil)
	default:
		go g.takeEarly().drop()
	}
}

// takeEarly gives nil when nothing was read early.
func (g *kbGrain) takeEarly() *earlyIndex {
	e := g.work.early
	g.work.early = nil
	return e
}

// await gives what was read; nil if that failed.
func (e *earlyIndex) await(ctx context.Context) (*search.Index, indexHeader) {
	defer context.AfterFunc(ctx, e.cancel)()
	<-e.done
	return e.idx, e.header
}

func (e *earlyIndex) drop() {
	e.cancel()
	if <-e.done; e.idx != nil {
		e.idx.Close()
	}
}
