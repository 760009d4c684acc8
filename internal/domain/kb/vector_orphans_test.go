package kb_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// I3: the sweep for a document's orphaned vectors runs once late writes are impossible. It repeats for
// orphans from the meantime, but not forever.
func TestOrphanSweepRunsAfterLateWritesEnd_I3(t *testing.T) {
	env := newTestEnv(t)
	env.apply(&kb.Created{UID: "u", Vectors: kb.VectorsQdrant})
	if !env.k.Generations.UsesVectorStore() || !env.k.Generations.OrphanSweepDue().IsZero() {
		t.Errorf(
			"a new one: outside %v, due %v",
			env.k.Generations.UsesVectorStore(),
			env.k.Generations.OrphanSweepDue(),
		)
	}
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.bring("a", kb.StateReady)
	if due := env.k.Generations.OrphanSweepDue(); !due.IsZero() {
		t.Errorf("due %v without anything left", due)
	}
	env.do(env.k.Reprocess("a", nil))
	env.bring("a", kb.StateReady)
	first := env.now
	if due := env.k.Generations.OrphanSweepDue(); !due.Equal(first.Add(kb.OrphanGracePeriod)) {
		t.Errorf("due %v after a new version at %v", due, first)
	}
	env.now = env.now.Add(time.Minute)
	env.do(env.k.DeleteDocument("a"))
	env.apply(&kb.DocumentDeleted{ID: "a"})
	last := env.now
	if due := env.k.Generations.OrphanSweepDue(); !due.Equal(first.Add(kb.OrphanGracePeriod)) {
		t.Errorf("what comes later puts it off to %v", due)
	}
	env.apply(&kb.StraysCollected{Until: first})
	if due := env.k.Generations.OrphanSweepDue(); !due.Equal(last.Add(kb.OrphanGracePeriod)) {
		t.Errorf("due %v for what came at %v", due, last)
	}
	env.k = env.fold() // and so after a restart
	env.apply(&kb.StraysCollected{Until: last})
	if due := env.k.Generations.OrphanSweepDue(); !due.IsZero() {
		t.Errorf("due %v when nothing is left", due)
	}
}

// A knowledge base with embedded vectors never has orphans.
func TestEmbeddedVectorsLeaveNoOrphans(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.bring("a", kb.StateReady)
	env.do(env.k.Reprocess("a", nil))
	env.bring("a", kb.StateReady)
	if env.k.Generations.UsesVectorStore() || !env.k.Generations.OrphanSweepDue().IsZero() {
		t.Errorf("outside %v, due %v", env.k.Generations.UsesVectorStore(), env.k.Generations.OrphanSweepDue())
	}
}
