package kbgrain

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// indexLoader reads an index from its snapshot and the rows.
type indexLoader struct {
	cfg      *Config
	model    *models.Model
	id       journal.Identity
	scope    journal.Scope
	fence    journal.Fence
	idx      *search.Index
	bare     bool         // without vectors
	former   *search.View // has vectors of the second model, which are stored nowhere else; may be nil
	loaded   map[string]liveKey
	broken   map[string]liveKey
	wanted   []*kb.Document
	revision uint64
	first    bool
	early    *earlyIndex         // nil: the snapshot is not being read yet
	giveWay  func(*search.Index) // see [search.Options]
	batch    search.Batch        // what was applied; with its segments only where a renewal may need them
	fresh    int                 // documents that the snapshot lacked or had too many
}

func (l *indexLoader) run(ctx context.Context) error {
	said := descriptionsOf(l.wanted) // while the snapshot is being read early
	if l.idx == nil {
		if err := l.restore(ctx); err != nil {
			return err
		}
	}
	l.batch = search.Batch{Revision: l.revision}
	if err := l.addMissing(ctx); err != nil {
		return err
	}
	if len(l.broken) > 0 || len(l.loaded) != len(l.wanted) { // else it has just these
		l.batch.Remove = forgetOthers(l.loaded, l.wanted)
	}
	l.fresh += len(l.batch.Remove)
	if err := l.idx.Apply(search.Batch{Revision: l.revision, Remove: l.batch.Remove}); err != nil {
		return err
	}
	// Neither a snapshot nor a run knows what was said of a document since.
	l.idx.Describe(said)
	return nil
}

// forgetOthers takes what is not wanted out of loaded, and returns its ids.
func forgetOthers(loaded map[string]liveKey, wanted []*kb.Document) (ids []string) {
	others := len(loaded)
	for _, d := range wanted {
		if _, there := loaded[d.ID]; there {
			others--
		}
	}
	if others == 0 {
		return nil
	}
	want := make(map[string]bool, len(wanted))
	for _, d := range wanted {
		want[d.ID] = true
	}
	for id := range loaded {
		if !want[id] {
			ids = append(ids, id)
			delete(loaded, id)
		}
	}
	return ids
}

// loaderSegment is how many chunks of rows become one segment.
const loaderSegment = 8192

// addMissing reads what the index lacks. Each segment goes there at once, where it counts
// against the node's memory and can move to disk.
func (l *indexLoader) addMissing(ctx context.Context) error {
	l.broken = make(map[string]liveKey)
	model := l.model.Name()
	var docs []search.SegmentDoc
	chunks := 0
	for _, d := range l.wanted {
		if l.loaded[d.ID] == keyOf(d, model) {
			continue
		}
		doc, err := l.read(ctx, d)
		if errors.Is(err, journal.ErrCorrupt) {
			l.broken[d.ID] = keyOf(d, model)
			continue
		}
		if err != nil {
			return err
		}
		docs = append(docs, doc)
		l.loaded[d.ID] = keyOf(d, model)
		l.fresh++
		if chunks += len(doc.Chunks); chunks >= loaderSegment {
			if err := l.add(docs); err != nil {
				return err
			}
			docs, chunks = nil, 0
		}
	}
	return l.add(docs)
}

func (l *indexLoader) add(docs []search.SegmentDoc) error {
	if len(docs) == 0 {
		return nil
	}
	s, err := search.BuildSegment(docs)
	if err != nil {
		return err
	}
	view := l.idx.View()
	if view.Dated() {
		l.batch.Add = append(l.batch.Add, s)
	}
	l.idx.Use()
	return l.idx.Apply(search.Batch{Revision: view.Revision(), Add: []*search.Segment{s}})
}

// read makes a document of its rows.
func (l *indexLoader) read(ctx context.Context, d *kb.Document) (search.SegmentDoc, error) {
	rows, err := storeio.ReadChunks(ctx, l.cfg.Chunks, l.scope, d.Live.Attempt)
	if err != nil {
		return search.SegmentDoc{}, err
	}
	if len(rows) != d.Live.Chunks {
		return search.SegmentDoc{}, fmt.Errorf("%w: attempt %s has %d chunks, the journal says %d",
			journal.ErrCorrupt, d.Live.Attempt, len(rows), d.Live.Chunks)
	}
	var embeddings []pipeline.Embedding
	if keyOf(d, l.model.Name()).embedded && !l.bare {
		if embeddings, err = storeio.ReadEmbeddings(ctx, l.cfg.Chunks, l.scope, d.Live.Model, rows); err != nil {
			return search.SegmentDoc{}, err
		}
	}
	doc := storeio.SegmentDoc(d, d.Live.Version, d.Live.Attempt, d.Live.Content, storeio.PipelineChunks(rows), embeddings)
	if l.former != nil {
		doc.Second = l.former.SecondOf(d.ID, d.Live.Attempt)
	}
	return doc, nil
}
