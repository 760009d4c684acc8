package actors_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"granary.dev/granary/storage/storagetest"
)

// createWithSnapshots creates a knowledge base and restarts the node, so that it is inactive and has
// snapshots.
func (env *testEnv) createWithSnapshots(docs int) *client {
	c := env.createKB("notes")
	for i := range docs {
		c.mustAdd(fmt.Sprint("d", i), page(fmt.Sprint("alpha w", i), 2))
		c.ready(fmt.Sprint("d", i))
	}
	synctest.Wait() // an index that is still loading is not saved
	env.restart()
	return c
}

func TestTheSnapshotOfAPreviousIncarnationIsNotUsed_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createWithSnapshots(2)
		former, err := storagetest.ReadIndex(t.Context(), env.store, identity("notes"))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.deleteKB(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		env.createWithSnapshots(1)
		env.stop()
		env.rewriteIndex("notes", func([]byte) []byte { return former })
		env.start()
		c.wantFound("alpha", "d0@1")
		if loads, rows := env.faults.count("LoadIndex"), env.faults.count("Chunks"); loads != 1 || rows == 0 {
			t.Errorf("the snapshot was read %d times, and rows %d times", loads, rows)
		}
	})
}
