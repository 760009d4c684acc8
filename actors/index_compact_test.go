package actors_test

import (
	"testing"
	"testing/synctest"
)

func TestACompactSnapshotIsLoadedWithoutReadingChunks_O3(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setup
		lists int
	}{
		"one model":          {setup{}, 1},
		"a rescoring model":  {setup{second: true}, 1},
		"read early":         {setup{longJournal: 1}, 1},
		"vectors in a store": {setup{outside: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c.compactFrom = 1
			bubble(t, c.setup, func(t *testing.T, w *world) {
				notes := w.created("notes")
				notes.version("a", "harvest of apples")
				notes.version("b", "harvest of beans")
				synctest.Wait() // an index that is still loading is not saved
				w.restart()
				notes.wantNearest("harvest of apples")
				notes.wantNearest("harvest of beans")
				if reads, lists := w.faults.count(
					"Chunks",
				), w.faults.count(
					"ListVectors",
				); reads != 0 ||
					lists != c.lists {
					t.Errorf("%d reads of chunks and %d of vectors", reads, lists)
				}
			})
		})
	}
}

func TestACompactSnapshotGetsTheVectorsOfBothModels_O3_N4(t *testing.T) {
	t.Parallel()
	bubble(t, setup{local: true, compactFrom: 1}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.version("a", "harvest of apples")
		c.serves(localModel)
		w.faults.stall("LocalPassage")
		c.version("b", "harvest of beans")
		synctest.Wait()
		w.restart()
		w.faults.stall("LocalPassage")
		c.wantNearest("harvest of apples")
		c.wantNearest("harvest of beans")
		if lists := w.faults.count("ListVectors"); lists != 2 {
			t.Errorf("%d reads of vectors", lists)
		}
	})
}

// The vectors of a replaced version are deleted while the snapshot still refers to them.
func TestAnOutdatedCompactSnapshotIsCompletedFromChunks_O3_INV8(t *testing.T) {
	t.Parallel()
	bubble(t, setup{compactFrom: 1}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.version("a", "harvest of apples")
		c.version("b", "harvest of beans")
		synctest.Wait()
		w.restart()
		c.version("b", "harvest of barley")
		synctest.Wait()
		w.crash()
		c.wantFound("harvest", "a@1", "b@2")
		c.wantNearest("harvest of apples")
		c.wantNearest("harvest of barley")
		if reads := w.faults.count("Chunks"); reads != 1 {
			t.Errorf("%d reads of chunks, want those of the new version", reads)
		}
	})
}
