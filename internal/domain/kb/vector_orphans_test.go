package kb_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// I3: what a document leaves in the store of vectors is looked for once nobody writes it late
// any more, again for what came in the meantime, and not without end.
func TestStraysAreLookedForWhenNoneComesAnyMore_I3(t *testing.T) {
	w := newWorld(t)
	w.apply(&kb.Created{UID: "u", Vectors: kb.VectorsQdrant})
	if !w.k.Generations.UsesVectorStore() || !w.k.Generations.OrphanSweepDue().IsZero() {
		t.Errorf("a new one: outside %v, due %v", w.k.Generations.UsesVectorStore(), w.k.Generations.OrphanSweepDue())
	}
	w.add(kb.AddRequest{ID: "a", Source: inline(w, "x")})
	w.bring("a", kb.StateReady)
	if due := w.k.Generations.OrphanSweepDue(); !due.IsZero() {
		t.Errorf("due %v without anything left", due)
	}
	w.do(w.k.Reprocess("a", nil))
	w.bring("a", kb.StateReady)
	first := w.now
	if due := w.k.Generations.OrphanSweepDue(); !due.Equal(first.Add(kb.OrphanGracePeriod)) {
		t.Errorf("due %v after a new version at %v", due, first)
	}
	w.now = w.now.Add(time.Minute)
	w.do(w.k.DeleteDocument("a"))
	w.apply(&kb.DocumentDeleted{ID: "a"})
	last := w.now
	if due := w.k.Generations.OrphanSweepDue(); !due.Equal(first.Add(kb.OrphanGracePeriod)) {
		t.Errorf("what comes later puts it off to %v", due)
	}
	w.apply(&kb.StraysCollected{Until: first})
	if due := w.k.Generations.OrphanSweepDue(); !due.Equal(last.Add(kb.OrphanGracePeriod)) {
		t.Errorf("due %v for what came at %v", due, last)
	}
	w.k = w.fold() // and so after a restart
	w.apply(&kb.StraysCollected{Until: last})
	if due := w.k.Generations.OrphanSweepDue(); !due.IsZero() {
		t.Errorf("due %v when nothing is left", due)
	}
}

// A knowledge base without vectors elsewhere never has anything there.
func TestNothingStraysFromVectorsBesideTheirChunks(t *testing.T) {
	w := active(t)
	w.add(kb.AddRequest{ID: "a", Source: inline(w, "x")})
	w.bring("a", kb.StateReady)
	w.do(w.k.Reprocess("a", nil))
	w.bring("a", kb.StateReady)
	if w.k.Generations.UsesVectorStore() || !w.k.Generations.OrphanSweepDue().IsZero() {
		t.Errorf("outside %v, due %v", w.k.Generations.UsesVectorStore(), w.k.Generations.OrphanSweepDue())
	}
}
