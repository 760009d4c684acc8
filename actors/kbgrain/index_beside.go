package kbgrain

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// beside is the index of a generation that does not serve yet. It is made of the documents as
// they will be then. When that is committed it takes the place of the other one, which goes
// on for searches that are under way.
type beside struct {
	generation kb.Generation
	ix         *kbIndex
	loading    bool
	rounds     int
	waiting    []func(error)
}

// maxRounds is how often an index beside is brought up to date before it has to do: what
// is missing then is read while searches wait for it.
const maxRounds = 10

type besideMsg struct {
	of  *beside
	l   *indexLoader
	err error
}

// keptIndex is the largest index, in chunks, that stays in memory for a way back. Another is
// made of the rows again.
const keptIndex = 100_000

func newIndex(model, vectors string) *kbIndex {
	return &kbIndex{Index: retrieval.Index{Model: model, Vectors: vectors, Docs: &sync.Map{}},
		segments: make(map[liveKey]*search.Segment), chunked: make(map[string]*ingest.Chunked), cancel: func() {}}
}

// prepare makes the index of a generation that is about to serve, and then calls then.
func (g *kbGrain) prepare(gen kb.Generation, then func(error)) {
	w := g.ensureWork()
	if w.beside != nil && w.beside.generation.ID != gen.ID {
		g.dropBeside(grain.MovedError())
	}
	if w.beside == nil {
		w.beside = &beside{generation: gen, ix: newIndex(g.cfg.Models.Named(gen.Model).Name(), gen.Vectors)}
		if f := w.former; f != nil && f.generation.ID == gen.ID {
			w.beside, w.former = f, nil
		}
	}
	s := w.beside
	s.waiting = append(s.waiting, then)
	if !s.loading {
		s.rounds = 0
		g.loadBeside(s)
	}
}

// asIn gives the documents that searches see, as they will be when the generation serves.
func (g *kbGrain) asIn(gen kb.Generation) []*kb.Document {
	docs, serving := g.wanted(), g.kb.Serving()
	former := g.kb.FormerGeneration()
	for i, d := range docs {
		if former != nil && former.ID == gen.ID {
			docs[i] = d.RolledBack(serving)
		} else {
			docs[i] = d.Promoted()
		}
	}
	return docs
}

func (g *kbGrain) loadBeside(s *beside) {
	ctx, cancel := context.WithCancel(context.Background())
	s.loading, s.ix.cancel = true, cancel
	l := &indexLoader{cfg: g.cfg, model: g.cfg.Models.Named(s.generation.Model), id: g.ID(), scope: g.scope(), fence: g.Fence(), bare: s.ix.Vectors != "", idx: s.ix.idx, loaded: s.ix.loaded,
		giveWay: g.askToGiveWay, wanted: g.asIn(s.generation), revision: uint64(g.Committed())}
	if ix := g.work.index; ix != nil && ix.idx != nil && l.model.Rescorer != nil {
		l.former = ix.idx.View()
	}
	go func() {
		defer cancel()
		err := l.run(ctx)
		g.Tell(&besideMsg{of: s, l: l, err: err})
	}()
}

// besideLoaded goes on when the index has what the generation shows by now.
func (g *kbGrain) besideLoaded(ctx actor.Context, m *besideMsg) {
	s := m.of
	s.loading, s.ix.idx, s.ix.loaded = false, m.l.idx, m.l.loaded
	if g.work == nil || g.work.beside != s {
		s.ix.retire()
		return
	}
	if errors.Is(m.err, journal.ErrFenced) {
		g.LoseOwnership(ctx)
		return
	}
	docs := g.asIn(s.generation)
	behind := false
	for _, d := range docs {
		if key := keyOf(d, s.ix.Model); s.ix.loaded[d.ID] != key {
			behind = true
			if m.err == nil && m.l.broken[d.ID] == key {
				m.err = fmt.Errorf("%w: chunks of document %s, attempt %s", journal.ErrCorrupt, d.ID, key.attempt)
			}
		}
	}
	if m.err != nil {
		g.Log().Warn("index of another generation not made yet", "error", m.err)
		g.dropBeside(kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the index of the generation cannot be made now; try again").After(retrieval.IndexRetry))
		g.wakeAt(g.cfg.Now().Add(settingsAgain))
		return
	}
	if s.rounds++; behind && s.rounds < maxRounds {
		g.loadBeside(s)
		return
	}
	waiting := s.waiting
	s.waiting = nil
	for _, f := range waiting {
		f(nil)
	}
}

// swapIndex has searches see another generation from here on, if a commit says so. Searches
// that are under way end on the index that they began with.
func (g *kbGrain) swapIndex(done []*grain.Write) bool {
	w := g.work
	id := servesNow(done)
	if id == 0 || w.beside == nil || w.beside.generation.ID != id || w.beside.loading || w.beside.ix.idx == nil {
		return false
	}
	old, s := w.index, w.beside
	next := s.ix
	w.beside, w.index = nil, next
	g.retireFormer()
	if old != nil {
		old.changed(done)
		next.Docs, next.segments, next.chunked, next.kept = old.Docs, old.segments, old.chunked, old.kept
		next.waiting = old.waiting
		old.waiting = nil
	}
	b := search.Batch{Revision: uint64(g.Committed())}
	wanted := g.wanted()
	missing := next.catchUp(&b, wanted)
	if err := next.idx.Apply(b); err != nil {
		g.Log().Error("index not usable", "error", err)
	}
	next.idx.Describe(descriptionsOf(wanted))
	for _, d := range wanted {
		next.Docs.Store(d.ID, d)
	}
	next.changes++            // the snapshot is that of the former generation
	w.snapshots.erased = true // of documents that went while it did not serve
	if old != nil {
		g.keepFormerIndex(old)
	}
	next.ready = !missing
	if missing {
		g.reloadIndex(next)
		return true
	}
	waiting := next.waiting
	next.waiting = nil
	for _, f := range waiting {
		f(nil)
	}
	g.startSecond()
	return true
}

// servesNow gives the generation that commits have searches see; 0: they change nothing of that.
func servesNow(done []*grain.Write) (id int64) {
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

// keepFormerIndex leaves the index that served for a way back, if it is not too large.
func (g *kbGrain) keepFormerIndex(old *kbIndex) {
	old.Supersede(&g.work.index.Index, g.work.index.idx)
	old.moved()
	old.segments, old.chunked = nil, nil
	if old.renewal != nil {
		old.renewal.cancel()
	}
	old.cancel()
	gen := g.kb.FormerGeneration()
	if gen == nil { // it was rolled back
		gen = g.kb.Building()
	}
	if old.idx == nil || !old.ready || gen == nil || old.idx.View().Stats().Chunks > keptIndex {
		old.retire()
		return
	}
	kept := newIndex(old.Model, old.Vectors)
	kept.idx, kept.loaded = old.idx, old.loaded
	g.work.former = &beside{generation: *gen, ix: kept}
}

// retire frees an index that nobody asks any more. Searches under way have its views.
func (ix *kbIndex) retire() {
	ix.cancel()
	if ix.idx != nil {
		go ix.idx.Close() // waits for a merge
	}
}

func (g *kbGrain) retireFormer() {
	if w := g.work; w.former != nil {
		w.former.ix.retire()
		w.former = nil
	}
}

// dropBeside gives up an index that is being made.
func (g *kbGrain) dropBeside(why error) {
	w := g.work
	if w == nil || w.beside == nil {
		return
	}
	s := w.beside
	w.beside = nil
	if s.loading {
		s.ix.cancel() // what it has by then is freed when it ends
	} else {
		s.ix.retire()
	}
	for _, f := range s.waiting {
		f(why)
	}
}

// forgetBeside takes a document that is deleted out of the indexes that do not serve.
func (g *kbGrain) forgetBeside(id string) {
	for _, s := range []*beside{g.work.beside, g.work.former} {
		if s != nil && s.ix.idx != nil {
			if err := s.ix.idx.Apply(search.Batch{Revision: s.ix.idx.View().Revision(), Remove: []string{id}}); err != nil {
				g.Log().Warn("index of another generation not changed", "error", err)
			}
		}
	}
}
