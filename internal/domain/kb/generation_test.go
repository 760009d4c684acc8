package kb_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// generation runs a random command on the generations.
func (m *machine) generation(t *rapid.T) {
	switch rapid.IntRange(0, 7).Draw(t, "of generations") {
	case 0, 1, 2:
		target := 30
		m.decided(m.k.Generations.Rebuild(kb.Generation{
			Model:    rapid.SampledFrom([]string{"m", "n", "o"}).Draw(t, "model"),
			Hold:     rapid.Bool().Draw(t, "hold"),
			Chunking: rapid.SampledFrom([]*settings.ChunkingConfig{nil, {TargetWords: &target}}).Draw(t, "chunking"),
		}, "m"))
		if !rapid.Bool().Draw(t, "all the way") {
			return
		}
		for d := range m.k.Documents.All {
			m.made(t, d, true)
		}
		m.decided(m.k.Generations.Promote(m.now.Add(time.Minute), rapid.Bool().Draw(t, "whole")))
	case 3, 4:
		m.decided(m.k.Generations.RollBack())
	case 5:
		m.decided(m.k.Generations.PauseBuild(rapid.Bool().Draw(t, "pause")))
	case 6:
		if rapid.Bool().Draw(t, "replace") {
			m.decided(m.k.Generations.Replace(kb.Generation{Model: "p"}, "m", m.now.Add(time.Minute)))
			return
		}
		m.decided(m.k.Generations.CancelBuild(rapid.Bool().Draw(t, "declined")))
	default:
		m.now = m.now.Add(time.Duration(rapid.IntRange(0, 60).Draw(t, "seconds")) * time.Second)
		m.apply(m.k.Generations.EndFormer(m.now)...)
		for _, model := range m.k.Generations.UnusedModels() {
			m.apply(&kb.VectorsCollected{Model: model})
		}
	}
}

func (m *machine) build(t *rapid.T) { m.made(t, m.pick(t), rapid.Bool().Draw(t, "next")) }

// made reports a document as built for the next generation, or for the one that serves.
func (m *machine) made(t *rapid.T, d *kb.Document, next bool) {
	g := m.k.Generations.Serving()
	if b := m.k.Generations.Building(); b != nil && next {
		g = *b
	}
	e := &kb.DocumentBuilt{ID: d.ID, Generation: g.ID, From: "gone"}
	if d.Live != nil {
		e.From, e.Live = d.Live.Attempt, *d.Live
		e.Live.Model, e.Live.Generation = g.Model, g.ID
		if g.Chunking != nil && g.ID != m.k.Generations.Serving().ID && rapid.Bool().Draw(t, "anew") {
			e.Live.Attempt, e.Live.Chunks = m.fresh("attempt"), 5
		}
	}
	events, err := m.k.Generations.DocumentIsBuilt(e)
	m.decided(events, err)
}

// judgeMoved checks each document's garbage after a generation event.
func (m *machine) judgeMoved(before []*kb.Document) {
	for _, d := range before {
		m.judgeGarbage(d, m.k.Document(d.ID))
	}
}

// checkGenerations checks that all generations show the same version of a document, and that it has no
// entry for a generation that does not exist.
func (m *machine) checkGenerations(d *kb.Document) {
	for what, of := range map[string]struct {
		live  *kb.Live
		there bool
	}{"next": {d.Next, m.k.Generations.Building() != nil}, "former": {d.Former, m.k.Generations.Former() != nil}} {
		if of.live == nil || d.State == kb.StateDeleting {
			continue
		}
		if !of.there || d.Live == nil || !d.Live.Embedded || of.live.Version != d.Live.Version {
			m.Fatalf("%s of %s", what, image(m, d))
		}
	}
}

func TestPromoteAndRollBack_N1(t *testing.T) {
	env := active(t)
	for _, id := range []string{"a", "b", "c"} {
		env.add(kb.AddRequest{ID: id, Source: inline(env, id)})
		env.bring(id, kb.StateReady)
	}
	env.do(env.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m"))
	_, err := env.k.Generations.Promote(env.now, false)
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonGenerationState)
	built := func(id string, generation int64, model string) {
		t.Helper()
		live := *env.k.Document(id).Live
		live.Model = model
		env.do(env.k.Generations.DocumentIsBuilt(&kb.DocumentBuilt{
			ID:         id,
			Generation: generation,
			From:       live.Attempt,
			Live:       live,
		}))
	}
	built("a", 2, "n")
	built("b", 2, "n")
	built("c", 2, "n")
	if d := env.k.Document("a"); d.Live.Model != "m" || d.Next.Model != "n" {
		t.Errorf("before the promotion: %s", image(t, d))
	}
	env.do(env.k.Generations.Promote(env.now.Add(time.Hour), false))

	// One moves on, and one comes, while the new generation serves.
	env.do(env.k.Reprocess("b", nil))
	env.bring("b", kb.StateReady)
	env.do(env.k.Generations.RollBack())
	for id, model := range map[string]string{"a": "m", "b": "m", "c": "m"} {
		if d := env.k.Document(id); d.Live.Model != model || d.Former != nil || d.Model != model {
			t.Errorf("after the rollback: %s", image(t, d))
		}
	}
	if b := env.k.Generations.Building(); b == nil || b.Model != "n" || !b.Hold || env.k.Generations.Serving().ID != 1 {
		t.Errorf("after the rollback %s is being built", image(t, b))
	}
	if d := env.k.Document("b"); d.Live == nil || !d.Live.Embedded || d.Next != nil || env.k.Document("a").Next == nil {
		t.Errorf("the newer generation has %s", image(t, d))
	}
	env.do(env.k.Generations.CancelBuild(true))
	if unused := env.k.Generations.UnusedModels(); len(unused) != 1 || unused[0] != "n" ||
		env.k.Generations.Declined() != "n" {
		t.Errorf("given up: unused %v, declined %q", unused, env.k.Generations.Declined())
	}
	_, err = env.k.Generations.RollBack()
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonGenerationState)
}

func TestRechunkingDoesNotBringBackARejectedModel_N1(t *testing.T) {
	for name, reject := range map[string]func(*testEnv){
		"cancelled": func(env *testEnv) { env.do(env.k.Generations.CancelBuild(true)) },
		"rolled back": func(env *testEnv) {
			env.do(env.k.Generations.Promote(env.now.Add(time.Hour), false))
			env.do(env.k.Generations.RollBack())
		},
	} {
		env := active(t)
		env.do(env.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m"))
		reject(env)
		env.do(env.k.Generations.Rebuild(kb.Generation{Model: "m", Chunking: &settings.ChunkingConfig{}}, "m"))
		if env.do(env.k.Generations.CancelBuild(true)); env.k.Generations.Declined() != "n" {
			t.Errorf("%s: the declined model is %q", name, env.k.Generations.Declined())
		}
		if env.do(env.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m")); env.k.Generations.Declined() != "" {
			t.Errorf("%s: the model is still declined after a request for it", name)
		}
	}
}
