package kb

import "slices"

// An external vector store can lose a collection, and any tenant's next write then creates an empty one with the same
// name. So a knowledge base records which collections it has filled, by their IDs. Searches and erasures compare those
// with the store. Only a repair replaces an ID, and a reindex begins a record of its own.

// VectorCollection identifies a collection of the vector store.
type VectorCollection struct {
	Model string `json:"model"`
	Space uint8  `json:"space,omitempty"`
	Dims  int    `json:"dims,omitempty"`
	ID    string `json:"id"`
}

// LostCollection is an ID that no collection has. It replaces the recorded one once vectors are spread over two
// collections of one name, so that neither of them counts as complete.
const LostCollection = "lost"

// IsLost reports whether only a repair can make the collection complete.
func (c VectorCollection) IsLost() bool { return c.ID == LostCollection }

func (c VectorCollection) hasNameOf(other VectorCollection) bool {
	return c.Model == other.Model && c.Space == other.Space && c.Dims == other.Dims
}

// VectorRecord lists the collections that one generation has filled. It is immutable.
type VectorRecord struct {
	Generation int64 `json:"generation"`
	// UID is the knowledge base's. A restored copy has another, under which the store has no vectors yet.
	UID         string             `json:"uid"`
	Collections []VectorCollection `json:"collections,omitempty"`
	// Complete is unset while the generation may also have vectors from before the first record.
	Complete bool `json:"complete,omitempty"`
	// Abandoned means that a reindex has replaced the generation after a loss, so no erasure waits for it.
	Abandoned bool `json:"abandoned,omitempty"`
}

// VectorsRecorded replaces the record of a generation.
type VectorsRecorded struct {
	VectorRecord
}

// Type names the event; see [Event].
func (*VectorsRecorded) Type() string { return "vectors.recorded" }

// VectorRecord returns the record of a generation, which is empty if there is none.
func (gs *Generations) VectorRecord(generation int64) VectorRecord {
	at := slices.IndexFunc(gs.state.Records, func(r VectorRecord) bool { return r.Generation == generation })
	if at < 0 {
		return VectorRecord{Generation: generation, UID: gs.owner.uid}
	}

	r := gs.state.Records[at]
	if r.UID != gs.owner.uid {
		r.UID, r.Collections = gs.owner.uid, slices.Clone(r.Collections)
		for i := range r.Collections {
			r.Collections[i].ID = LostCollection
		}
	}
	return r
}

// VectorRecords returns the records of all generations that may have vectors in the store, even as orphans.
func (gs *Generations) VectorRecords() (records []VectorRecord) {
	for _, r := range gs.state.Records {
		records = append(records, gs.VectorRecord(r.Generation))
	}
	for _, g := range []*Generation{&gs.state.Serving, gs.state.Building, gs.state.Former} {
		if g != nil && g.Vectors != "" &&
			!slices.ContainsFunc(records, func(r VectorRecord) bool { return r.Generation == g.ID }) {
			records = append(records, gs.VectorRecord(g.ID))
		}
	}
	return records
}

// UnrecordedChunks counts, by model, the chunks of the serving generation whose collections may not be recorded.
func (gs *Generations) UnrecordedChunks() map[string]int64 {
	if gs.state.Serving.Vectors == "" || gs.VectorRecord(gs.state.Serving.ID).Complete {
		return nil
	}

	chunks := make(map[string]int64)
	for _, t := range gs.docs.vectors {
		if t.Store != "" && t.Chunks > 0 {
			chunks[t.Model] += t.Chunks
		}
	}
	return chunks
}

// RecordWrite decides that a generation has written to some collections, before it commits those vectors.
func (gs *Generations) RecordWrite(generation int64, written []VectorCollection) []Event {
	r := gs.VectorRecord(generation)
	if built, _ := gs.Built(); generation == gs.state.Serving.ID {
		r.Complete = len(gs.UnrecordedChunks()) == 0
	} else if built == 0 {
		r.Complete = true
	}

	r.Collections = withCollections(r.Collections, written)
	return gs.replaceRecord(r)
}

// Adopt decides that the vectors from before a generation's first record are in these collections.
func (gs *Generations) Adopt(generation int64, found []VectorCollection) []Event {
	r := gs.VectorRecord(generation)
	if r.Complete {
		return nil
	}

	r.Collections, r.Complete = withCollections(r.Collections, found), true
	return gs.replaceRecord(r)
}

// Abandon decides that erasures no longer wait for the lost collections of a generation that a reindex has replaced.
func (gs *Generations) Abandon(generation int64) []Event {
	r := gs.VectorRecord(generation)
	r.Abandoned = generation != gs.state.Serving.ID
	return gs.replaceRecord(r)
}

// Repaired decides that all vectors are now in the collections found. before has the records from the repair's start.
func (gs *Generations) Repaired(before []VectorRecord, found []VectorCollection) (events []Event) {
	for _, old := range before {
		// A document may have been the first in a further collection after the repair had listed them.
		r, collections := gs.VectorRecord(old.Generation), slices.Clone(found)
		for _, c := range r.Collections {
			if !c.IsLost() && !slices.ContainsFunc(old.Collections, c.hasNameOf) {
				collections = withCollections(collections, []VectorCollection{c})
			}
		}

		r.Collections, r.Complete, r.Abandoned = collections, true, false
		events = append(events, &VectorsRecorded{r})
	}
	return events
}

// withCollections adds collections to a list. One that it has with another ID becomes lost.
func withCollections(list, more []VectorCollection) []VectorCollection {
	list = slices.Clone(list)
	for _, c := range more {
		if at := slices.IndexFunc(list, c.hasNameOf); at < 0 {
			list = append(list, c)
		} else if list[at].ID != c.ID {
			list[at].ID = LostCollection
		}
	}
	return list
}

// replaceRecord returns no event if the record is unchanged, as it is after almost every write.
func (gs *Generations) replaceRecord(r VectorRecord) []Event {
	old := gs.VectorRecord(r.Generation)
	if old.Complete == r.Complete && old.Abandoned == r.Abandoned && slices.Equal(old.Collections, r.Collections) {
		return nil
	}
	return []Event{&VectorsRecorded{r}}
}

func (g *generations) applyVectorsRecorded(e *VectorsRecorded) {
	g.Records = slices.DeleteFunc(slices.Clone(g.Records), func(r VectorRecord) bool {
		return r.Generation == e.Generation
	})
	g.Records = append(g.Records, e.VectorRecord)
}

// dropEndedRecords forgets the generations that have ended, once their orphans are collected.
func (g *generations) dropEndedRecords() {
	g.Records = slices.DeleteFunc(slices.Clone(g.Records), func(r VectorRecord) bool {
		return r.Generation != g.Serving.ID && (g.Building == nil || r.Generation != g.Building.ID) &&
			(g.Former == nil || r.Generation != g.Former.ID)
	})
	if len(g.Records) == 0 {
		g.Records = nil
	}
}
