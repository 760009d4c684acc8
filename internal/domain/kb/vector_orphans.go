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
func (k *KB) UsesVectorStore() bool {
	g := &k.generations
	return g.Serving.Vectors != "" || g.Building != nil && g.Building.Vectors != "" || g.Former != nil && g.Former.Vectors != "" || !g.Strays.First.IsZero()
}

// OrphanSweepDue returns when the next orphan sweep is due; zero means never.
func (k *KB) OrphanSweepDue() time.Time {
	if k.generations.Strays.First.IsZero() {
		return time.Time{}
	}
	return k.generations.Strays.First.Add(OrphanGracePeriod)
}

// markOrphans records that the vector store may contain orphaned points.
func (k *KB) markOrphans(at time.Time) {
	s := &k.generations.Strays
	if s.First.IsZero() {
		s.First = at
	}
	s.Last = at
}

// trackOrphans schedules a sweep if a document change orphaned points in the vector store.
func (k *KB) trackOrphans(before, after *Document, at time.Time) {
	if k.UsesVectorStore() && len(GarbageBetween(before.WithoutHistory(), after.WithoutHistory()).Attempts) > 0 {
		k.markOrphans(at)
	}
}

func (k *KB) applyOrphansCollected(e *StraysCollected) {
	s := &k.generations.Strays
	if s.Last.After(e.Until) {
		s.First = s.Last
		return
	}
	*s = orphans{}
}
