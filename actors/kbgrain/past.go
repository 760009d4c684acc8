package kbgrain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxSideIndexes = 4           // of a knowledge base at a time
	sideIndexIdle  = time.Minute // between two looks whether one is still asked
)

// sideKey says what is searched instead of the present: a revision or a generation.
type sideKey struct{ revision, generation int64 }

// sideIndex has the documents that differ from the index which serves: former versions for a
// revision, and all of them for a generation.
type sideIndex struct {
	key sideKey
	// ix is written by one load at a time, beside the mailbox.
	ix       *kbIndex
	ctx      context.Context // ends loads
	last     *sideView
	searches atomic.Int32 // under way
	asked    bool         // since the last look
	timer    *time.Timer
}

// sideView is a side index together with one view of the index that serves.
type sideView struct {
	retrieval.Overlay
	of   *sideIndex
	base *search.View
}

// sideViewFor gives what a search asks for, which may still be loading; nil if that is the
// present. The index that serves must be ready.
func (g *kbGrain) sideViewFor(r *granaryv1.SearchRequest) (*sideView, error) {
	key, gen := sideKey{r.GetAsOfRevision(), r.GetGeneration()}, g.kb.Serving()
	err := g.kb.Exists()
	switch {
	case err != nil:
	case key.revision != 0 && key.generation != 0:
		err = kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, "as_of_revision and generation exclude each other")
	case key.revision != 0:
		err = g.kb.CheckRevision(key.revision, g.Committed())
	case servesNow(g.Uncommitted()) != 0:
		err = sideError("another generation is about to serve")
	case key.generation == gen.ID:
		return nil, nil
	default:
		gen, err = g.kb.SearchableGeneration(key.generation)
	}
	if err != nil {
		return nil, err
	}
	s, err := g.sideIndex(key, gen)
	if err != nil {
		return nil, err
	}
	if s.asked = true; s.last == nil || s.last.base != g.work.index.idx.View() {
		g.loadSide(s, gen)
	}
	return s.last, nil
}

func sideError(why string) error {
	return grain.TryAgain(retrieval.IndexRetry, why)
}

// sideIndex finds or makes one. The oldest that nobody searches just now makes room.
func (g *kbGrain) sideIndex(key sideKey, gen kb.Generation) (*sideIndex, error) {
	w := g.work
	g.dropSides(func(s *sideIndex) bool { return s.ix.Dropped.Load() || s.last.Present != &w.index.Index })
	if i := slices.IndexFunc(w.sides, func(s *sideIndex) bool { return s.key == key }); i >= 0 {
		return w.sides[i], nil
	}
	if len(w.sides) >= maxSideIndexes {
		i := slices.IndexFunc(w.sides, func(s *sideIndex) bool { return s.searches.Load() == 0 })
		if i < 0 {
			return nil, sideError(fmt.Sprintf("%d other revisions or generations are being searched", maxSideIndexes))
		}
		unused := w.sides[i]
		g.dropSides(func(s *sideIndex) bool { return s == unused })
	}
	s := &sideIndex{key: key, ix: newIndex(w.index.Model, w.index.Vectors)}
	if key.generation != 0 {
		s.ix.Model, s.ix.Vectors = g.cfg.Models.Named(gen.Model).Name(), gen.Vectors
	}
	s.ctx, s.ix.cancel = context.WithCancel(w.ctx)
	s.timer = time.AfterFunc(sideIndexIdle, func() { g.Tell(&secondMsg{of: w, do: func() { g.dropIdleSide(s) }}) })
	w.sides = append(w.sides, s)
	return s, nil
}

// loadSide makes the next view of a side index. It reads only what the last one lacks.
func (g *kbGrain) loadSide(s *sideIndex, gen kb.Generation) {
	present := g.work.index
	v := &sideView{of: s, base: present.idx.View(), Overlay: retrieval.Overlay{Index: &s.ix.Index, Present: &present.Index,
		Revision: s.key.revision, Searches: &s.searches, Docs: make(map[string]*kb.Document), Done: make(chan struct{})}}
	l := &indexLoader{cfg: g.cfg, model: g.cfg.Models.Named(s.ix.Model), id: g.ID(), scope: g.scope(), fence: g.Fence(), revision: uint64(cmp.Or(s.key.revision, g.Committed()))}
	if s.key.generation != 0 {
		l.wanted, l.bare = g.asIn(gen), s.ix.Vectors != ""
	} else {
		for _, d := range g.asCommitted(func(d *kb.Document) bool { return d != nil && d.Shown > s.key.revision }) {
			v.Hidden = append(v.Hidden, d.ID)
			if was := d.AsOf(s.key.revision); retrieval.Searchable(was) {
				l.wanted = append(l.wanted, was)
			}
		}
	}
	if l.model.Rescorer != nil && s.ix.Vectors == "" {
		l.former = v.base
	}
	for _, d := range l.wanted {
		if v.Docs[d.ID] = d; d.Live.Embedded && !keyOf(d, s.ix.Model).embedded {
			v.KeywordOnly++
		}
	}
	go v.load(l, s.last)
	s.last = v
}

// load runs beside the mailbox, and goes on when a caller gives up: the next try finds it done.
func (v *sideView) load(l *indexLoader, before *sideView) {
	defer close(v.Done)
	s := v.of
	if before != nil {
		if <-before.Done; before.Err != nil {
			v.Err = before.Err
			return
		}
	}
	l.idx, l.loaded = s.ix.idx, s.ix.loaded
	err := l.run(s.ctx)
	s.ix.idx, s.ix.loaded = l.idx, l.loaded
	if err != nil || len(l.broken) > 0 {
		if !s.ix.Dropped.Swap(true) {
			l.cfg.Logger.Warn("index of another revision or generation not loaded", "grain", l.id.String(), "incomplete", len(l.broken), "error", err)
		}
		v.Err = kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the index of that revision or generation cannot be loaded; try again").After(retrieval.IndexRetry)
		return
	}
	v.Own = l.idx.View()
	if v.Merged = v.Own; s.key.revision != 0 {
		v.Merged = v.base.Overlay(v.Hidden, v.Own)
	}
}

func (g *kbGrain) dropIdleSide(s *sideIndex) {
	if !s.ix.Dropped.Load() && (s.asked || s.searches.Load() > 0) {
		s.asked = false
		s.timer.Reset(sideIndexIdle)
		return
	}
	g.dropSides(func(other *sideIndex) bool { return other == s })
}

// followSides gives up the side indexes that have something which a committed event takes away.
func (g *kbGrain) followSides(e kb.Event) {
	switch e := e.(type) {
	case *kb.DocumentDeleteRequested:
		g.dropSides(func(s *sideIndex) bool { return s.last.Docs[e.ID] != nil })
	case *kb.VersionsExpired:
		g.dropSides(func(s *sideIndex) bool { return s.key.revision != 0 && s.key.revision < g.kb.OldestRevision() })
	case *kb.GenerationPromoted, *kb.GenerationRolledBack, *kb.GenerationEnded:
		g.dropAllSides()
	}
}

func (g *kbGrain) dropAllSides() { g.dropSides(func(*sideIndex) bool { return true }) }

// dropSides frees side indexes. Searches that are under way on them are told to try again.
func (g *kbGrain) dropSides(which func(*sideIndex) bool) {
	g.work.sides = slices.DeleteFunc(g.work.sides, func(s *sideIndex) bool {
		if !which(s) {
			return false
		}
		s.timer.Stop()
		s.ix.Dropped.Store(true)
		s.ix.cancel()
		go func() {
			<-s.last.Done
			s.ix.retire()
		}()
		return true
	})
}
