package actors_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/settings"
)

// K5, P3: of a long queue more small documents are at work, if the tier has room. While they
// all wait for the embedder, a large one still finds the place that is kept for words.
func TestExtraRunsTakeNobodysPlace_K5(t *testing.T) {
	t.Parallel()
	for tier, want := range map[settings.Tier]int{settings.TierStarter: 4 - 1, settings.TierEnterprise: 4 - 1 + 24 - 1} {
		bubble(t, setup{children: 4, slots: 64, tier: tier}, func(t *testing.T, w *world) {
			const docs = 100
			embedding, goOn := make(chan struct{}, 2*docs), make(chan struct{})
			w.faults.on("Passages", func(o op, do func() error) error {
				embedding <- struct{}{}
				select {
				case <-goOn:
					return do()
				case <-o.ctx.Done():
					return o.ctx.Err()
				}
			})
			c := w.created("notes")
			for i := range docs {
				c.mustAdd(fmt.Sprint("note", i), fmt.Sprint("the note of day ", i))
			}
			time.Sleep(10 * time.Second)
			if len(embedding) != want {
				t.Errorf("%v: %d documents are embedded at a time, want %d", tier, len(embedding), want)
			}
			c.mustAdd("large", page("swordfish", 50))
			c.foundWithin(time.Second, "swordfish", "large@1")
			close(goOn)
			for i := range docs {
				c.ready(fmt.Sprint("note", i))
			}
		})
	}
}

// P3: the steps of a backlog may wait for each other's commits. What a caller waits for may not,
// nor may a document that comes alone.
func TestOnlyTheWritesOfABacklogAreUnhurried(t *testing.T) {
	t.Parallel()
	bubble(t, setup{children: 4, slots: 64, tier: settings.TierEnterprise}, func(t *testing.T, w *world) {
		const docs = 100
		var unhurried atomic.Int32
		w.faults.on("Append", func(o op, do func() error) error {
			if journal.IsBatchable(o.ctx) {
				unhurried.Add(1)
				if slices.ContainsFunc(o.batch.Events, func(e journal.Event) bool { return e.Type == "document.added" }) {
					t.Error("a caller waits for a write that is unhurried")
				}
			}
			return do()
		})
		c := w.created("notes")
		c.mustAdd("alone", "a note that comes alone")
		if c.ready("alone"); unhurried.Load() > 0 {
			t.Error("a document that comes alone is not hurried")
		}
		goOn := w.faults.stall("Passages")
		for i := range docs {
			c.mustAdd(fmt.Sprint("note", i), fmt.Sprint("the note of day ", i))
		}
		time.Sleep(10 * time.Second)
		goOn()
		time.Sleep(10 * time.Second)
		if c.ready(fmt.Sprint("note", docs-1)); unhurried.Load() == 0 {
			t.Error("no write of a backlog is unhurried")
		}
	})
}
