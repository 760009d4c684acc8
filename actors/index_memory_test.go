package actors_test

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/storagetest"
)

// capIndexes gives the cap that the test wants, which holds until the test ends.
func (w *world) capIndexes(log *slog.Logger) *search.Memory {
	if w.setup.indexes == 0 {
		return nil
	}
	m, done := search.NewMemory(w.setup.indexes, w.t.TempDir(), log), make(chan struct{})
	ctx := w.t.Context()
	go func() {
		defer close(done)
		m.Run(ctx, nil)
	}()
	w.t.Cleanup(func() { <-done })
	return m
}

func (w *world) filled(name, word string) *client {
	c := w.created(name)
	c.mustAdd("doc", page(word, 5))
	c.ready("doc")
	c.wantFound(word, "doc@1")
	return c
}

func TestColdIndexGivesWayAndComesBackFromItsSnapshot_N2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{indexes: 1}, func(t *testing.T, w *world) {
		cold := w.filled("cold", "alpha")
		time.Sleep(5 * time.Second)
		hot := w.filled("hot", "beta")
		time.Sleep(5 * time.Second)
		if s := w.grains.Stats().Indexes; s.Indexes != 1 || s.Evictions != 1 {
			t.Fatalf("%+v", s)
		}
		reads, loads := w.faults.count("Chunks"), w.faults.count("LoadIndex")
		hot.wantFound("beta", "doc@1")
		if w.faults.count("LoadIndex") != loads {
			t.Error("the index that was used last has gone")
		}
		cold.wantFound("alpha", "doc@1")
		if w.faults.count("LoadIndex") != loads+1 || w.faults.count("Chunks") != reads {
			t.Error("the cold index did not come from its snapshot")
		}
		w.stop()
		synctest.Wait()
		if s := w.grains.Stats().Indexes; s.Held != 0 {
			t.Errorf("after the end: %+v", s)
		}
	})
}

func TestIndexStaysForASearchUnderWay_N2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{indexes: 1}, func(t *testing.T, w *world) {
		slow := w.filled("slow", "alpha")
		texts := w.faults.hold("ChunksByRef", nil)
		answer := slow.ask(searchCall("alpha paragraph", 0))
		<-texts.entered
		time.Sleep(100 * time.Millisecond)
		other := w.created("other")
		other.mustAdd("doc", page("beta", 1))
		other.ready("doc")
		time.Sleep(2 * time.Second)
		if s := w.grains.Stats().Indexes; s.Evictions != 0 {
			t.Errorf("%+v", s)
		}
		texts.release()
		if got := <-answer; got.err != nil || len(got.reply.GetSearch().GetHits()) == 0 {
			t.Errorf("%v, %v", got.reply, got.err)
		}
	})
}

func TestLargeIndexIsSavedOnTheWay_N2(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*world){
		"a crash after it": func(w *world) {
			time.Sleep(10 * time.Second)
			w.crash()
		},
		"a stop waits for it": func(w *world) {
			save := w.faults.hold("SaveIndex", nil)
			<-save.entered
			time.AfterFunc(time.Second, save.release)
			w.stop()
			w.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{largeIndex: 1}, func(t *testing.T, w *world) {
				c := w.filled("notes", "alpha")
				end(w)
				c.wantFound("alpha", "doc@1")
				if n := w.faults.count("Chunks"); n != 0 {
					t.Errorf("%d reads of rows", n)
				}
			})
		})
	}
}

func TestIngestionIsCheckpointedOnlyAfterFiveMinutes_O3(t *testing.T) {
	t.Parallel()
	bubble(t, setup{largeIndex: 2}, func(t *testing.T, w *world) {
		c := w.created("notes")
		embedding := w.faults.hold("PutVectors", nil)
		defer embedding.release()
		c.mustAdd("doc", page("alpha", 1)+"\n\n"+page("beta", 5))
		<-embedding.entered
		c.wantWord("alpha", "doc@1")
		for want, wait := range []time.Duration{4 * time.Minute, 2 * time.Minute} {
			time.Sleep(wait)
			if n := w.faults.count("SaveIndex"); n != want {
				t.Errorf("%d snapshots, want %d", n, want)
			}
		}
	})
}

func TestNoLaterSnapshotHasWordsOfAnErasedDocument_I3(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		for _, word := range []string{"alpha", "beta", "gamma", "delta", "omega"} {
			c.mustAdd(word, page(word, 1))
			c.ready(word)
		}
		w.crash() // so that all are read into one segment
		c.wantWord("omega", "omega@1")
		if err := c.remove("omega"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		w.stop()
		data, err := storagetest.ReadIndex(t.Context(), w.disk, identity("notes"))
		if kept, erased := bytes.Contains(
			data,
			[]byte("gamma"),
		), bytes.Contains(
			data,
			[]byte("omega"),
		); !kept ||
			erased {
			t.Errorf("it has the others: %v, the erased one: %v; %v", kept, erased, err)
		}
	})
}
