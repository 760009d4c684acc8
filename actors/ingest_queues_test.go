package actors_test

import (
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/kb"
)

// F1: the node's queue metrics are the sum over its active knowledge bases, however these start and stop.
func TestF1_QueueFollowsItsKnowledgeBases(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{slots: 1, children: 1}, func(t *testing.T, env *testEnv) {
		check := func(want kb.Queue) {
			t.Helper()
			synctest.Wait()
			if q := env.grains.Stats().Queue; q != want {
				t.Errorf("%+v, want %+v", q, want)
			}
		}
		c := env.kb("notes")
		if _, err := c.create(); err != nil {
			t.Fatal(err)
		}
		h := env.faults.hold("Parse", nil)
		for _, id := range []string{"a", "b", "c"} {
			if _, err := c.add(id, page(id, 1)); err != nil {
				t.Fatal(err)
			}
		}
		<-h.entered
		check(kb.Queue{Waiting: 2, Running: 1})
		env.faults.on("Parse", nil)
		env.crash()
		h.release()
		h = env.faults.hold("Parse", nil)
		if _, err := c.describe(); err != nil {
			t.Fatal(err)
		}
		<-h.entered
		check(kb.Queue{Waiting: 2, Running: 1})
		env.faults.on("Parse", nil)
		h.release()
		check(kb.Queue{})
	})
}
