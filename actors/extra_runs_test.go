package actors_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/actors/kb"
)

// K5, P3: of a long queue more small documents are at work, if the tier has room. While they
// all wait for the embedder, a large one still finds the place that is kept for words.
func TestExtraRunsTakeNobodysPlace_K5(t *testing.T) {
	for tier, want := range map[kb.Tier]int{kb.TierStarter: 4 - 1, kb.TierEnterprise: 4 - 1 + 24 - 1} {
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
