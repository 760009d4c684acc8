package actors_test

import (
	"testing"
	"testing/synctest"
)

func TestACompactSnapshotIsLoadedWithoutReadingChunks_O3(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		envOptions
		lists int
	}{
		"one model":          {envOptions{}, 1},
		"a rescoring model":  {envOptions{rescorer: true}, 1},
		"vectors in a store": {envOptions{externalVectors: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c.compactFrom = 1
			withEnv(t, c.envOptions, func(t *testing.T, env *testEnv) {
				notes := env.createKB("notes")
				notes.version("a", "harvest of apples")
				notes.version("b", "harvest of beans")
				synctest.Wait() // an index that is still loading is not saved
				env.restart()
				notes.wantNearest("harvest of apples")
				notes.wantNearest("harvest of beans")
				if reads, lists := env.faults.count("Chunks"), env.faults.count("ListVectors"); reads != 0 ||
					lists != c.lists {
					t.Errorf("%d reads of chunks and %d of vectors", reads, lists)
				}
			})
		})
	}
}

func TestACompactSnapshotGetsTheVectorsOfBothModels_O3_N4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{local: true, compactFrom: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("a", "harvest of apples")
		c.serves(localModel)
		env.faults.stall("LocalPassage")
		c.version("b", "harvest of beans")
		synctest.Wait()
		env.restart()
		env.faults.stall("LocalPassage")
		c.wantNearest("harvest of apples")
		c.wantNearest("harvest of beans")
		if lists := env.faults.count("ListVectors"); lists != 2 {
			t.Errorf("%d reads of vectors", lists)
		}
	})
}

// The vectors of a replaced version are deleted while the snapshot still refers to them.
func TestAnOutdatedCompactSnapshotIsCompletedFromChunks_O3_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{compactFrom: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("a", "harvest of apples")
		c.version("b", "harvest of beans")
		synctest.Wait()
		env.restart()
		c.version("b", "harvest of barley")
		synctest.Wait()
		env.crash()
		c.wantFound("harvest", "a@1", "b@2")
		c.wantNearest("harvest of apples")
		c.wantNearest("harvest of barley")
		if reads := env.faults.count("Chunks"); reads != 1 {
			t.Errorf("%d reads of chunks, want those of the new version", reads)
		}
	})
}
