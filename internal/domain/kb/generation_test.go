package kb_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// generation draws what somebody may decide of generations.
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

// judgeMoved: what is referred to no more after an event of generations is garbage, of
// every document (judgeGarbage).
func (m *machine) judgeMoved(before []*kb.Document) {
	for _, d := range before {
		m.judgeGarbage(d, m.k.Document(d.ID))
	}
}

// checkGenerations: generations show the same version of a document, and none is there
// of one that is not.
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

func TestGenerationsTakeTurns_N1(t *testing.T) {
	w := active(t)
	for _, id := range []string{"a", "b", "c"} {
		w.add(kb.AddRequest{ID: id, Source: inline(w, id)})
		w.bring(id, kb.StateReady)
	}
	w.do(w.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m"))
	_, err := w.k.Generations.Promote(w.now, false)
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonGenerationState)
	built := func(id string, generation int64, model string) {
		t.Helper()
		live := *w.k.Document(id).Live
		live.Model = model
		w.do(w.k.Generations.DocumentIsBuilt(&kb.DocumentBuilt{
			ID:         id,
			Generation: generation,
			From:       live.Attempt,
			Live:       live,
		}))
	}
	built("a", 2, "n")
	built("b", 2, "n")
	built("c", 2, "n")
	if d := w.k.Document("a"); d.Live.Model != "m" || d.Next.Model != "n" {
		t.Errorf("before the promotion: %s", image(t, d))
	}
	w.do(w.k.Generations.Promote(w.now.Add(time.Hour), false))

	// One moves on, and one comes, while the new generation serves.
	w.do(w.k.Reprocess("b", nil))
	w.bring("b", kb.StateReady)
	w.do(w.k.Generations.RollBack())
	for id, model := range map[string]string{"a": "m", "b": "m", "c": "m"} {
		if d := w.k.Document(id); d.Live.Model != model || d.Former != nil || d.Model != model {
			t.Errorf("after the rollback: %s", image(t, d))
		}
	}
	if b := w.k.Generations.Building(); b == nil || b.Model != "n" || !b.Hold || w.k.Generations.Serving().ID != 1 {
		t.Errorf("after the rollback %s is being built", image(t, b))
	}
	if d := w.k.Document("b"); d.Live == nil || !d.Live.Embedded || d.Next != nil || w.k.Document("a").Next == nil {
		t.Errorf("the newer generation has %s", image(t, d))
	}
	w.do(w.k.Generations.CancelBuild(true))
	if unused := w.k.Generations.UnusedModels(); len(unused) != 1 || unused[0] != "n" ||
		w.k.Generations.Declined() != "n" {
		t.Errorf("given up: unused %v, declined %q", unused, w.k.Generations.Declined())
	}
	_, err = w.k.Generations.RollBack()
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonGenerationState)
}

func TestRechunkingDoesNotBringBackARejectedModel_N1(t *testing.T) {
	for name, reject := range map[string]func(*world){
		"cancelled": func(w *world) { w.do(w.k.Generations.CancelBuild(true)) },
		"rolled back": func(w *world) {
			w.do(w.k.Generations.Promote(w.now.Add(time.Hour), false))
			w.do(w.k.Generations.RollBack())
		},
	} {
		w := active(t)
		w.do(w.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m"))
		reject(w)
		w.do(w.k.Generations.Rebuild(kb.Generation{Model: "m", Chunking: &settings.ChunkingConfig{}}, "m"))
		if w.do(w.k.Generations.CancelBuild(true)); w.k.Generations.Declined() != "n" {
			t.Errorf("%s: the declined model is %q", name, w.k.Generations.Declined())
		}
		if w.do(w.k.Generations.Rebuild(kb.Generation{Model: "n"}, "m")); w.k.Generations.Declined() != "" {
			t.Errorf("%s: the model is still declined after a request for it", name)
		}
	}
}
