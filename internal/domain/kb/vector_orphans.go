package kb

import "time"

// VectorsQdrant is the value of [Generation.Vectors] for vectors stored in Qdrant.
const VectorsQdrant = "qdrant"

// OrphanGracePeriod is how long orphaned points may stay in the vector store. That store has no fencing;
// after this time a previous owner can no longer write to it.
const OrphanGracePeriod = 15 * time.Minute

// orphans records when points were orphaned in the vector store. The zero value means that there are none.
type orphans struct {
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
}

// StraysCollected records that all points orphaned up to Until were deleted from the vector store.
type StraysCollected struct {
	Until time.Time `json:"until"`
}

// Type names the event; see [Event].
func (*StraysCollected) Type() string { return "vectors.collected" }

// UsesVectorStore reports whether an external vector store may hold data of the knowledge base.
func (gs *Generations) UsesVectorStore() bool {
	g := &gs.state
	return g.Serving.Vectors != "" || g.Building != nil && g.Building.Vectors != "" ||
		g.Former != nil && g.Former.Vectors != "" ||
		!g.Strays.First.IsZero()
}

// OrphanSweepDue returns when the next orphan sweep is due; zero means never.
func (gs *Generations) OrphanSweepDue() time.Time {
	if gs.state.Strays.First.IsZero() {
		return time.Time{}
	}
	return gs.state.Strays.First.Add(OrphanGracePeriod)
}

// markOrphans records that the vector store may contain orphaned points.
func (gs *Generations) markOrphans(at time.Time) {
	s := &gs.state.Strays
	if s.First.IsZero() {
		s.First = at
	}
	s.Last = at
}

// trackOrphans schedules a sweep if a document change orphaned points in the vector store.
func (gs *Generations) trackOrphans(before, after *Document, at time.Time) {
	if gs.UsesVectorStore() && len(GarbageBetween(before.WithoutHistory(), after.WithoutHistory()).Attempts) > 0 {
		gs.markOrphans(at)
	}
}

func (gs *Generations) applyOrphansCollected(e *StraysCollected) {
	s := &gs.state.Strays
	if s.Last.After(e.Until) {
		s.First = s.Last
		return
	}
	*s = orphans{}
	gs.state.dropEndedRecords()
}
