package kb

import "time"

// VectorsQdrant is the [Generation.Vectors] of those whose vectors are in a Qdrant server.
const VectorsQdrant = "qdrant"

// StrayTime is how long what nobody needs may stay in a store of vectors. That store has no
// fence: after this time a former owner writes nothing more.
const StrayTime = 15 * time.Minute

// strays notes when something became superfluous in the store of vectors. The zero value:
// nothing is there that nobody needs.
type strays struct {
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
}

// StraysCollected says that the store of vectors has nothing more that nobody needed then.
type StraysCollected struct {
	Until time.Time `json:"until"`
}

// Type names the event; see [Event].
func (*StraysCollected) Type() string { return "vectors.collected" }

// Outside reports whether a store of vectors may have something of the knowledge base.
func (k *KB) Outside() bool {
	g := &k.generations
	return g.Serving.Vectors != "" || g.Building != nil && g.Building.Vectors != "" || g.Former != nil && g.Former.Vectors != "" || !g.Strays.First.IsZero()
}

// StraysDue is when the store of vectors is to be looked through; the zero time: never.
func (k *KB) StraysDue() time.Time {
	if k.generations.Strays.First.IsZero() {
		return time.Time{}
	}
	return k.generations.Strays.First.Add(StrayTime)
}

// strayed notes that the store of vectors may have something superfluous from now on.
func (k *KB) strayed(at time.Time) {
	s := &k.generations.Strays
	if s.First.IsZero() {
		s.First = at
	}
	s.Last = at
}

// leaves notes what a document does not need any more in the store of vectors.
func (k *KB) leaves(before, after *Document, at time.Time) {
	if k.Outside() && len(GarbageBetween(before.Present(), after.Present()).Attempts) > 0 {
		k.strayed(at)
	}
}

func (k *KB) applyStrays(e *StraysCollected) {
	s := &k.generations.Strays
	if s.Last.After(e.Until) {
		s.First = s.Last
		return
	}
	*s = strays{}
}
