package kbindex

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

const (
	maxOverlays = 4           // per knowledge base
	overlayIdle = time.Minute // interval of the check whether an overlay is still in use
)

// overlayKey selects what is searched instead of the present: a revision or a generation.
type overlayKey struct{ revision, generation int64 }

// overlayIndex holds the documents that differ from the serving index. For a revision these are previous
// versions. For a generation they are all documents.
type overlayIndex struct {
	key      overlayKey
	ix       *index          // written off the mailbox, by one load at a time
	ctx      context.Context // cancels loads
	last     *overlayView
	searches atomic.Int32 // in progress
	used     bool         // since the last idle check
	timer    *time.Timer
}

// overlayView is an overlay index combined with one view of the serving index.
type overlayView struct {
	retrieval.Overlay
	of   *overlayIndex
	base *search.View
}

// Overlay returns the overlay for a past revision or another generation. It may still be loading. It is nil
// if the generation is the serving one. The serving index must be ready.
func (m *Manager) Overlay(revision, generation int64) (*retrieval.Overlay, error) {
	k := m.host.State()
	gen, err := k.Generations.Serving(), k.Exists()
	switch {
	case err != nil:
	case revision != 0 && generation != 0:
		err = apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"as_of_revision and generation are mutually exclusive")
	case revision != 0:
		err = k.Versions.CheckRevision(revision, m.core.Committed())
	case switchedGeneration(m.core.Uncommitted()) != 0:
		err = grain.TryAgain(retrieval.IndexRetry, "another generation is about to serve")
	case generation == gen.ID:
		return nil, nil
	default:
		gen, err = k.Generations.Searchable(generation)
	}
	if err != nil {
		return nil, err
	}
	o, err := m.ensureOverlay(overlayKey{revision, generation}, gen)
	if err != nil {
		return nil, err
	}
	if o.used = true; o.last == nil || o.last.base != m.serving.engine.View() {
		m.loadOverlay(o, gen)
	}
	return &o.last.Overlay, nil
}

// ensureOverlay finds or creates an overlay index. At the limit it evicts the oldest one with no running search.
func (m *Manager) ensureOverlay(key overlayKey, gen kb.Generation) (*overlayIndex, error) {
	m.dropOverlays(func(o *overlayIndex) bool { return o.ix.Dropped.Load() || o.last.Serving != &m.serving.Index })
	if i := slices.IndexFunc(m.overlays, func(o *overlayIndex) bool { return o.key == key }); i >= 0 {
		return m.overlays[i], nil
	}
	if len(m.overlays) >= maxOverlays {
		i := slices.IndexFunc(m.overlays, func(o *overlayIndex) bool { return o.searches.Load() == 0 })
		if i < 0 {
			return nil, grain.TryAgain(
				retrieval.IndexRetry,
				fmt.Sprintf("%d other revisions or generations are being searched", maxOverlays),
			)
		}
		unused := m.overlays[i]
		m.dropOverlays(func(o *overlayIndex) bool { return o == unused })
	}
	model, vectors := m.serving.model, m.serving.Vectors
	if key.generation != 0 {
		model, vectors = m.cfg.Models.Named(gen.Model), gen.Vectors
	}
	o := &overlayIndex{key: key, ix: newIndex(model, vectors)}
	o.ctx, o.ix.cancel = context.WithCancel(m.ctx)
	o.timer = time.AfterFunc(overlayIdle, func() { m.sendOptional(func() { m.dropIfIdle(o) }) })
	m.overlays = append(m.overlays, o)
	return o, nil
}

// loadOverlay starts loading the next view of an overlay index. It reads only what the last view lacks.
func (m *Manager) loadOverlay(o *overlayIndex, gen kb.Generation) {
	l, revision := m.newLoader(o.ix.model, selection{}), o.key.revision
	if o.key.generation != 0 {
		l.wanted, l.externalVectors = m.documentsIn(gen), o.ix.Vectors != ""
	} else {
		l.revision = uint64(revision)
		l.wanted = selection{view: m.Documents().ShownAfter(revision), rewrite: func(d *kb.Document) *kb.Document {
			if d.Shown <= revision {
				return nil
			}
			return d.AsOf(revision)
		}}
	}
	l.chunks = m.estimateChunks(l.wanted)
	v := &overlayView{
		of:   o,
		base: m.serving.engine.View(),
		Overlay: retrieval.Overlay{
			Index:    &o.ix.Index,
			Serving:  &m.serving.Index,
			Revision: revision,
			Searches: &o.searches,
			Document: l.wanted.get,
			Done:     make(chan struct{}),
		},
	}
	if l.model.Rescorer != nil {
		l.rescored = v.base
	}
	go v.load(l, o.last)
	o.last = v
}

// load runs off the mailbox. It continues if the caller gives up, so that a retry finds the view ready.
func (v *overlayView) load(l *loader, previous *overlayView) {
	defer close(v.Done)
	o := v.of
	if previous != nil {
		<-previous.Done
		if previous.Err != nil {
			v.Err = previous.Err
			return
		}
	}
	l.engine, l.loaded = o.ix.engine, o.ix.loaded
	err := l.run(o.ctx)
	o.ix.engine, o.ix.loaded = l.engine, l.loaded
	if err != nil || len(l.corrupt) > 0 {
		if !o.ix.Dropped.Swap(true) {
			l.cfg.Logger.Warn("failed to load the index of another revision or generation",
				"grain", l.id.String(), "incomplete", len(l.corrupt), "error", err)
		}
		v.Err = unavailableError("the index of that revision or generation")
		if errors.Is(err, search.ErrNoMemory) {
			v.Err = noMemoryError()
		}
		return
	}
	var hidden []string
	for d := range l.wanted.view.Scan {
		if v.Revision != 0 && d.Shown > v.Revision {
			hidden = append(hidden, d.ID)
		}
		if d = l.wanted.selected(d); d != nil && d.Live.Embedded && !HasVectors(d, l.model) {
			v.KeywordOnly = append(v.KeywordOnly, d.ID)
		}
	}
	v.Own, v.Hidden, v.Documents = l.engine.View(), len(hidden), len(l.loaded)
	if v.Merged = v.Own; v.Revision != 0 {
		v.Merged = v.base.Overlay(hidden, v.Own)
	}
}

func (m *Manager) dropIfIdle(o *overlayIndex) {
	if !o.ix.Dropped.Load() && (o.used || o.searches.Load() > 0) {
		o.used = false
		o.timer.Reset(overlayIdle)
		return
	}
	m.dropOverlays(func(other *overlayIndex) bool { return other == o })
}

// DropStaleOverlays drops the overlay indexes that contain something which a committed event removes.
func (m *Manager) DropStaleOverlays(effect grain.Effect) {
	// Only an overlay knows the rule of a document whose newest version has no text.
	if effect.Rebound {
		m.dropAllOverlays()
	}

	switch e := effect.Event.(type) {
	case *kb.DocumentDeleteRequested:
		m.dropOverlays(func(o *overlayIndex) bool { return o.last.Document(e.ID) != nil })
	case *kb.DocumentAccessChanged:
		if !retrieval.IsSearchable(m.host.State().Document(e.ID)) {
			m.dropOverlays(func(o *overlayIndex) bool { return o.last.Document(e.ID) != nil })
		}
	case *kb.VersionsExpired:
		m.dropOverlays(func(o *overlayIndex) bool {
			return o.key.revision != 0 && o.key.revision < m.host.State().Versions.OldestRevision()
		})
	case *kb.GenerationPromoted, *kb.GenerationRolledBack, *kb.GenerationEnded:
		m.dropAllOverlays()
	}
}

func (m *Manager) dropAllOverlays() { m.dropOverlays(func(*overlayIndex) bool { return true }) }

// dropOverlays frees the matching overlay indexes. Searches that are running on them fail with a retryable error.
func (m *Manager) dropOverlays(match func(*overlayIndex) bool) {
	m.overlays = slices.DeleteFunc(m.overlays, func(o *overlayIndex) bool {
		if !match(o) {
			return false
		}
		o.timer.Stop()
		o.ix.Dropped.Store(true)
		o.ix.cancel()
		go func() {
			<-o.last.Done
			o.ix.close()
		}()
		return true
	})
}
