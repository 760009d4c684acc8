package actors_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/storeapi"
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

func (c *client) wantAnswer(found <-chan callResult, want ...string) {
	c.t.Helper()
	got := <-found
	docs := documentsOf(got.reply.GetSearch())
	if slices.Sort(docs); got.err != nil || !slices.Equal(docs, want) {
		c.t.Errorf("found %v, %v; want %v", docs, got.err, want)
	}
}

func TestSearchLoadsIndexAndStateTogether_N2(t *testing.T) {
	t.Parallel()
	for long, want := range map[int64]int{1: 1, 1000: 0} {
		withEnv(t, envOptions{longJournal: long}, func(t *testing.T, env *testEnv) {
			c := env.createWithSnapshots(2)
			state := env.faults.hold("LoadSnapshot", isKBOp)
			found := env.wakeBySearch(c)
			<-state.entered
			synctest.Wait()
			if got := env.faults.count("LoadIndex"); got != want {
				t.Errorf("long from %d events on: the index was read %d times before the state, want %d",
					long, got, want)
			}
			state.release()
			c.wantAnswer(found, "d0@1", "d1@1")
			if loads, rows := env.faults.count("LoadIndex"), env.faults.count("Chunks"); loads != 1 || rows != 0 {
				t.Errorf("the snapshot was read %d times, and rows %d times", loads, rows)
			}
		})
	}
}

// wakeBySearch starts a search that is queued before the knowledge base is acquired.
func (env *testEnv) wakeBySearch(c *client) <-chan callResult {
	owner := env.faults.hold("Owner", isKBOp)
	found := c.startCall(searchCall("alpha", 0))
	synctest.Wait()
	owner.release()
	return found
}

func TestWhatIsDeletedWhileTheIndexIsReadEarlyIsNotFound_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{longJournal: 1}, func(t *testing.T, env *testEnv) {
		c := env.createWithSnapshots(3)
		read, goOn := make(chan struct{}), make(chan struct{})
		env.faults.on("LoadIndex", func(_ op, do func() error) error {
			err := do()
			close(read)
			<-goOn
			return err
		})
		found := env.wakeBySearch(c)
		<-read
		if err := c.remove("d1"); err != nil {
			t.Fatal(err)
		}
		c.mustAdd("new", page("alpha new", 1))
		c.ready("new")
		close(goOn)
		c.wantAnswer(found, "d0@1", "d2@1", "new@1")
	})
}

func TestFailedEarlyReadIsRetried(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{longJournal: 1}, func(t *testing.T, env *testEnv) {
		c := env.createWithSnapshots(2)
		env.faults.on("LoadIndex", func(op, func() error) error {
			env.faults.on("LoadIndex", nil)
			return storeapi.ErrUnavailable
		})
		c.wantAnswer(env.wakeBySearch(c), "d0@1", "d1@1")
		if loads, rows := env.faults.count("LoadIndex"), env.faults.count("Chunks"); loads != 2 || rows != 0 {
			t.Errorf("the snapshot was read %d times, and rows %d times", loads, rows)
		}
	})
}

func TestEarlyReadOfAPreviousIncarnationIsNotUsed_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{longJournal: 1}, func(t *testing.T, env *testEnv) {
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
		c.wantAnswer(env.wakeBySearch(c), "d0@1")
		if loads, rows := env.faults.count("LoadIndex"), env.faults.count("Chunks"); loads != 1 || rows == 0 {
			t.Errorf("the snapshot was read %d times, and rows %d times", loads, rows)
		}
	})
}
