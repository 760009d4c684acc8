package kbindex

import (
	"context"
	"iter"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

// loader builds or completes an index from its snapshot and the chunk rows. It runs off the mailbox.
type loader struct {
	cfg             *Config
	model           *models.Model
	id              storeapi.Identity
	scope           storeapi.Scope
	fence           storeapi.Fence
	wanted          selection
	chunks          int64 // about how many the wanted documents have
	revision        uint64
	generation      string              // see [Manager.committedGeneration]
	externalVectors bool                // the index holds interim vectors only
	rescored        *search.View        // has rescoring vectors that may have no rows yet; may be nil
	useSnapshot     bool                // start from the stored snapshot
	preload         *Preload            // nil: the index was not preloaded
	earlier         *loader             // of the preload, while this load continues it
	onEvict         func(*search.Index) // see [search.Options]
	isReplica       func() bool         // likewise
	damagedShards   []string            // names of those that it must not open

	// Inputs that the load updates. If engine is nil, the load creates both.
	engine *search.Index
	loaded contents
	shards shardState

	hasRescoringRows bool // see [index.hasRescoringRows]

	present []int64 // CreatedSeq of the documents that came from shards, ascending; nil: it read none

	outage time.Duration // for which the load has waited for the store

	// Results.
	corrupt map[string]segmentKey // documents whose rows do not match the journal
	batch   search.Batch          // what was applied; includes segments only if a renewal may need them
	changes int                   // documents added to or removed from the snapshot's content
}

// newLoader returns a loader of the given documents at the committed revision.
func (m *Manager) newLoader(model *models.Model, wanted selection) *loader {
	return &loader{
		cfg:      m.cfg,
		model:    model,
		id:       m.core.ID(),
		scope:    m.scope(),
		fence:    m.core.Fence(),
		wanted:   wanted,
		chunks:   m.estimateChunks(wanted),
		revision: uint64(m.core.Committed()),

		generation: m.committedGeneration(),
	}
}

// load does the work of [loader.run].
func (l *loader) load(ctx context.Context) error {
	if l.engine == nil {
		if err := l.restore(ctx); err != nil {
			return err
		}
	}
	missing, unwanted := l.compare()
	l.batch = search.Batch{Revision: l.revision, Remove: unwanted}
	if err := l.addMissing(ctx, missing); err != nil {
		return err
	}
	for _, id := range unwanted {
		l.loaded.remove(id)
	}
	l.changes += len(unwanted)
	return l.engine.Apply(search.Batch{Revision: l.revision, Remove: unwanted})
}

// segmentChunks is how many chunk rows go into one segment.
const segmentChunks = 8192

// addMissing reads the documents that the index lacks. It adds each segment immediately, so that the segment
// counts against the node's memory cap and can spill to disk.
func (l *loader) addMissing(ctx context.Context, missing iter.Seq[*kb.Document]) error {
	l.corrupt = make(map[string]segmentKey)
	for docs := range inBatches(missing, segmentChunks) {
		for _, d := range docs {
			l.shards.markDirty(d.CreatedSeq)
		}
		if err := l.addSegment(ctx, docs); err != nil {
			return err
		}
		if err := fair.TurnOf(ctx).Yield(ctx); err != nil {
			return err
		}
	}
	return nil
}

// inBatches groups searchable documents. Each group but the last has at least the given number of chunks.
func inBatches(all iter.Seq[*kb.Document], minChunks int) iter.Seq[[]*kb.Document] {
	return func(yield func([]*kb.Document) bool) {
		var docs []*kb.Document
		chunks := 0
		for d := range all {
			docs = append(docs, d)
			if chunks += d.Live.Chunks; chunks < minChunks {
				continue
			}
			if !yield(docs) {
				return
			}
			docs, chunks = nil, 0
		}

		if len(docs) > 0 {
			yield(docs)
		}
	}
}

func (l *loader) addSegment(ctx context.Context, missing []*kb.Document) error {
	known := len(l.loaded)
	docs, err := l.readDocuments(ctx, missing)
	if err != nil || len(docs) == 0 {
		return err
	}
	l.changes += len(docs)
	s, err := search.BuildSegment(docs)
	if err != nil {
		return err
	}
	view := l.engine.View()
	if view.HasLegacyTerms() {
		l.batch.Add = append(l.batch.Add, s)
	}
	l.engine.Touch()
	b := search.Batch{Revision: view.Revision(), Add: []*search.Segment{s}}
	if len(l.loaded) == known+len(docs) { // none replaces another
		b.Add, b.Append = nil, b.Add
	}
	return l.engine.Apply(b)
}
