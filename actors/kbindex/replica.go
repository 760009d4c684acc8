package kbindex

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

var (
	// ErrRowsMissing means that the owner has removed the chunks of a document, which a later revision explains.
	ErrRowsMissing = errors.New("the chunks of a document are missing")
	// ErrOtherIndex means that the knowledge base was deleted, or has another generation or model.
	ErrOtherIndex = errors.New("the knowledge base needs another index")

	errLegacyTerms = errors.New("the owner has yet to rebuild the index of an earlier release")
)

// Replica is a [Preload] that follows the journal. It reads the chunk rows of each changed document, and stores nothing.
// Its methods may be called once the preload is loaded.
type Replica struct {
	*Preload
	origin loader // identifies the index, and has no documents

	// What [Replica.Update] could not apply yet.
	effects  []grain.Effect
	segments map[segmentKey]*search.Segment
}

// NewReplica starts loading the index of a state that has no uncommitted events. Call [Preload.Close] afterwards. See
// [Preload.SetGivesWay] for givesWay. If from is not nil, the load takes it over. It reads the documents of damaged
// shards from their rows; see [Replica.LostShards].
func (f *Factory) NewReplica(id storeapi.Identity, k *kb.KB, givesWay bool, from *Handover, damaged []string) *Replica {
	return &Replica{
		Preload:  f.preload(id, k, givesWay, from, damaged),
		origin:   *f.cfg.unownedLoader(id, k),
		segments: make(map[segmentKey]*search.Segment),
	}
}

// withIndex calls f with the index locked, and reports whether it did. It does not once the preload is released.
func (r *Replica) withIndex(f func(*index)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	ix := r.followed
	if ix == nil {
		return false
	}

	// The loader is the record from which an adoption continues.
	l := r.loader
	ix.engine, ix.loaded, ix.shards, ix.changes = l.engine, l.loaded, l.shards, l.changes
	f(ix)
	l.shards, l.changes = ix.shards, ix.changes
	return true
}

// Select points a search at the index, and reports whether it is still there. [Replica.Update] must have succeeded.
func (r *Replica) Select(t *retrieval.Target) bool {
	return r.withIndex(func(ix *index) {
		ix.engine.Touch()
		ix.selectFor(t, r.origin.cfg.Cache, r.origin.id)
	})
}

// Health returns the memory of the index, and an error if it cannot be searched as the owner's is.
func (r *Replica) Health() (bytes int64, err error) {
	r.withIndex(func(ix *index) {
		view := ix.engine.View()
		if bytes, err = view.Stats().Bytes, view.Err(); view.HasLegacyTerms() {
			err = errLegacyTerms
		}
	})
	return bytes, err
}

// LostShards returns the names of the shards that make [Replica.Health] fail. Each is damaged, or has been replaced by
// one that lacks a document of the replica.
func (r *Replica) LostShards() (names []string) {
	r.withIndex(func(ix *index) { names = ix.engine.View().LostShards() })
	return names
}

// HasModel reports whether this node can embed queries. Without its copy of a local model, it would fall back to keyword
// search while the owner does not.
func (r *Replica) HasModel() bool {
	model := r.origin.model
	return model.Interim == nil || model.Outage == nil || model.Outage().Err == nil
}

// Record notes the effects of replayed events for the next update.
func (r *Replica) Record(effects []grain.Effect) { r.effects = append(r.effects, effects...) }

// Update moves the index to a state, atomically. After an error it is unchanged. Calls of Update and [Replica.Record]
// must not overlap.
func (r *Replica) Update(ctx context.Context, k *kb.KB) error {
	l := r.origin.cfg.unownedLoader(r.origin.id, k)
	if k.Exists() != nil || !l.loadsSameIndex(&r.origin) {
		return ErrOtherIndex
	}

	// Everything is read first, so that no search sees a part of a commit.
	missing := r.missingDocuments(k)
	for _, d := range missing {
		l.chunks += int64(d.Live.Chunks)
	}

	// The segments count only once they are applied, so a large backlog reserves their memory.
	if l.chunks > segmentChunks {
		demand := l.demand()
		demand.IsReplica, demand.IsExtra = true, false
		admission, err := l.cfg.Memory.Admit(ctx, demand)
		if err != nil {
			return err
		}
		defer admission.Release()
	}

	if err := l.inQueue(ctx, func(ctx context.Context) error { return r.readSegments(ctx, l, missing) }); err != nil {
		return err
	}

	var err error
	r.withIndex(func(ix *index) { err = r.apply(ix, k) })
	return err
}

// missingDocuments returns the changed documents whose content has not been read, in the order of their creation.
func (r *Replica) missingDocuments(k *kb.KB) (missing []*kb.Document) {
	r.withIndex(func(ix *index) {
		for _, d := range r.changedDocuments(k) {
			if !retrieval.IsSearchable(d) {
				continue
			}
			if key := keyOf(d, ix.model); !ix.loaded.has(d.ID, key) && r.segments[key] == nil {
				missing = append(missing, d)
			}
		}
	})

	slices.SortFunc(missing, func(a, b *kb.Document) int { return cmp.Compare(a.CreatedSeq, b.CreatedSeq) })
	return missing
}

// changedDocuments returns the documents that changed since the last update, or during the load. An erased one is nil.
// The caller holds mu.
func (r *Replica) changedDocuments(k *kb.KB) map[string]*kb.Document {
	changed := make(map[string]*kb.Document)
	for id := range r.loader.corrupt {
		changed[id] = k.Document(id)
	}
	for _, e := range r.effects {
		if id := e.DocumentID(); id != "" {
			changed[id] = e.After
		}
	}
	return changed
}

// readSegments builds segments from the rows of some documents.
func (r *Replica) readSegments(ctx context.Context, l *loader, docs []*kb.Document) error {
	l.loaded, l.corrupt = make(contents), make(map[string]segmentKey)
	for some := range inBatches(slices.Values(docs), segmentChunks) {
		read, err := l.readDocuments(ctx, some)
		if err != nil {
			return err
		}
		s, err := search.BuildSegment(read)
		if err != nil {
			return err
		}

		for _, d := range some {
			if l.loaded.contains(d.ID) {
				r.segments[keyOf(d, l.model)] = s
			}
		}
		if err := fair.TurnOf(ctx).Yield(ctx); err != nil {
			return err
		}
	}

	if len(l.corrupt) > 0 {
		return ErrRowsMissing
	}
	return nil
}

// apply changes the index in the same steps as an owner does after a commit. The caller holds mu.
func (r *Replica) apply(ix *index, k *kb.KB) error {
	docs := k.Documents.View()
	ix.collectChanges([]*grain.Write{{Effects: r.effects}})
	ix.behind, ix.segments = r.changedDocuments(k), r.segments
	_, err := ix.applyChanges(k.Revision(), docs)
	ix.invalidateResults()

	r.effects, r.segments, ix.segments = nil, make(map[segmentKey]*search.Segment), nil
	r.loader.wanted, r.loader.revision, r.loader.corrupt = selection{view: docs}, uint64(k.Revision()), nil

	// Only a save clears this list, so it would grow for as long as the replica runs.
	if len(ix.shards.dirty) > 2*docs.Len() {
		ix.shards.dirty = slices.Compact(slices.Sorted(slices.Values(ix.shards.dirty)))
		ix.shards.dirty = slices.DeleteFunc(
			ix.shards.dirty,
			func(created int64) bool { return docs.At(created) == nil },
		)
	}
	return err
}
