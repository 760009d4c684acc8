package storeio

import (
	"context"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// Filled is what a knowledge base expects of the external vector store. It is immutable.
type Filled struct {
	Collections []storeapi.VectorCollection
	// Unrecorded counts, by model, the chunks that were written before the knowledge base had a record.
	Unrecorded map[string]int64
}

// FilledBy returns what a search of a generation expects. Generation 0 is the serving one.
func FilledBy(gs *kb.Generations, generation int64) Filled {
	if generation != 0 && generation != gs.Serving().ID {
		return Filled{Collections: CollectionsOf(gs.VectorRecord(generation))}
	}
	return Filled{Collections: CollectionsOf(gs.VectorRecord(gs.Serving().ID)), Unrecorded: gs.UnrecordedChunks()}
}

// FilledByAll returns what an erasure expects, which has to reach the vectors of every generation.
func FilledByAll(gs *kb.Generations) Filled {
	records := slices.DeleteFunc(gs.VectorRecords(), func(r kb.VectorRecord) bool {
		return r.Abandoned && r.Generation != gs.Serving().ID
	})
	return Filled{Collections: CollectionsOf(records...), Unrecorded: gs.UnrecordedChunks()}
}

// CollectionsOf lists the collections of some records, each once.
func CollectionsOf(records ...kb.VectorRecord) (collections []storeapi.VectorCollection) {
	for _, r := range records {
		for _, recorded := range r.Collections {
			if c := storeapi.VectorCollection(recorded); !slices.Contains(collections, c) {
				collections = append(collections, c)
			}
		}
	}
	return collections
}

// HasLost reports whether the record itself says that vectors are lost.
func (f Filled) HasLost() bool {
	return slices.ContainsFunc(
		f.Collections,
		func(c storeapi.VectorCollection) bool { return c.ID == kb.LostCollection },
	)
}

// Verify fails with [storeapi.ReasonVectorsLost] unless the store has the expected collections.
func (f Filled) Verify(ctx context.Context, store storeapi.VectorStore, scope storeapi.Scope) error {
	found, err := f.FindUnrecorded(ctx, store, scope)
	if err != nil {
		return err
	}
	return store.VerifyCollections(
		ctx,
		scope,
		append(CollectionsOf(kb.VectorRecord{Collections: found}), f.Collections...),
	)
}

// FindUnrecorded returns the collections that have the unrecorded vectors, or a lost one for a model whose are gone.
func (f Filled) FindUnrecorded(
	ctx context.Context,
	store storeapi.VectorStore,
	scope storeapi.Scope,
) (found []kb.VectorCollection, err error) {
	for _, model := range slices.Sorted(maps.Keys(f.Unrecorded)) {
		filled, err := store.FilledCollections(ctx, scope, model)
		if err != nil {
			return nil, err
		}

		var points int64
		for _, c := range filled {
			found = append(found, kb.VectorCollection(c.VectorCollection))
			points += c.Points
		}

		// The numbers rarely match: a model may reject chunks, and orphans stay for a while. Some documents without
		// vectors must not end all semantic search, but a few uploads after a loss must not hide it either.
		if 2*points < f.Unrecorded[model] {
			found = append(found, kb.VectorCollection{Model: model, ID: kb.LostCollection})
		}
	}
	return found, nil
}
