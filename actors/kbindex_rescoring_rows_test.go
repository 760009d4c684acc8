package actors_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

func countRescoringRows(t *testing.T, store storeapi.ChunkStore, scope storeapi.Scope) int {
	t.Helper()
	rows, _, err := store.ListVectors(t.Context(), scope, rescorerModel, "", 1000)
	if err != nil {
		t.Fatal(err)
	}
	return len(rows)
}

func (c *client) scope() storeapi.Scope {
	return storeapi.Scope{Tenant: c.tenant(), UID: c.currentState().GetUid()}
}

// whileStopped changes the store with the fence of the knowledge base "notes".
func (env *testEnv) whileStopped(change func(storeapi.Fence) error) {
	env.t.Helper()
	env.stop()
	fence, _, err := env.store.Acquire(env.t.Context(), identity("notes"), storeapi.Claim{Node: "test"})
	if err == nil {
		err = change(fence)
	}
	if err != nil {
		env.t.Fatal(err)
	}
	env.start()
}

// dropStoredIndex deletes the snapshot and the shards.
func (env *testEnv) dropStoredIndex() {
	env.whileStopped(func(fence storeapi.Fence) error {
		names, err := env.store.IndexShards(env.t.Context(), fence.Identity)
		if err == nil {
			err = env.store.ChangeIndexShards(env.t.Context(), fence, storeapi.ShardChange{Remove: names})
		}
		if err != nil {
			return err
		}
		return env.store.SaveIndex(env.t.Context(), fence, nil)
	})
}

func TestRescoringVectorsOutliveTheIndex_N9(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv, c *client) {
		c.version("long", page("walrus", 40))
		time.Sleep(time.Minute)

		env.dropStoredIndex()
		if !c.usedRescorer("note") {
			t.Error("the first search is not rescored")
		}
		if time.Sleep(time.Minute); env.faults.count("second") > 0 {
			t.Errorf("%d passages were embedded again", env.faults.count("second"))
		}
	})
}

func TestANewVersionReusesTheRescoringVectorsOfItsUnchangedChunks_N9(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("doc", page("walrus", 5))
		time.Sleep(time.Minute)

		// The load finds rows for only some of its chunks, which must not keep the backfill from the others.
		c.version("doc", page("walrus", 7))
		env.dropStoredIndex()
		c.found("walrus")
		time.Sleep(time.Minute)

		if embedded, rows := env.faults.count("second"), countRescoringRows(t, env.store, c.scope()); embedded != 2 ||
			rows != 7 {
			t.Errorf("%d passages were embedded, and %d have rows", embedded, rows)
		}
	})
}

func TestALateRescoringVectorIsNeverStoredAfterItsErasure_I3(t *testing.T) {
	t.Parallel()
	for _, late := range []string{"Second", "PutVectors"} {
		t.Run(late, func(t *testing.T) {
			withEnv(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.version("doc", "walrus")
				held := env.faults.holdIgnoringContext(late, nil)
				<-held.entered

				// The erasure waits for a write that has begun, but not for the model.
				c.do(c.remove("doc"))
				time.Sleep(time.Second)
				if hasReceipt := env.countEvents("notes", "document.deleted") == 1; hasReceipt != (late == "Second") {
					t.Errorf("has a receipt: %v", hasReceipt)
				}

				held.release()
				time.Sleep(time.Minute)
				rows := countRescoringRows(t, env.store, c.scope())
				if rows > 0 || env.countEvents("notes", "document.deleted") != 1 {
					t.Errorf("%d vectors are left, or there is no receipt", rows)
				}
			})
		})
	}
}

// formsOfFormatEight has a value of envOptions.largeIndex for each way in which that format stores 48 notes.
var formsOfFormatEight = map[string]int{"snapshot": 64, "pages": 16}

// upgradeWithoutRescoringRows finishes the upgrade from format 8, whose release wrote no such rows.
func (env *testEnv) upgradeWithoutRescoringRows(scope storeapi.Scope) {
	env.opts.format = kb.FormatNinth
	env.whileStopped(func(fence storeapi.Fence) error {
		_, err := env.store.DeleteVectors(env.t.Context(), fence, scope, rescorerModel)
		return err
	})
}

func TestAnUpgradeHandsOverTheRescoringVectorsOfIdleIndexes_N9(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range formsOfFormatEight {
		t.Run(form, func(t *testing.T) {
			opts := envOptions{rescorer: true, largeIndex: largeIndex, format: kb.FormatEighth, indexBytes: 1 << 30}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				scope := c.scope()
				env.createKB("empty")
				env.upgradeWithoutRescoringRows(scope)

				env.grains.HandOverRescoringVectors(t.Context())
				time.Sleep(time.Second)
				rows, loaded := countRescoringRows(t, env.store, scope), env.grains.Stats().Indexes.Indexes
				if rows != 48 || loaded > 0 || env.faults.count("second") > 0 {
					t.Errorf("%d rows, %d indexes in memory, %d passages", rows, loaded, env.faults.count("second"))
				}

				env.restart()
				if env.grains.HandOverRescoringVectors(t.Context()); env.faults.count("LoadIndex") > 0 {
					t.Error("the next start loaded the index again")
				}
			})
		})
	}
}

func TestAnIndexOfFormatEightHandsItsRescoringVectorsOverOnce_N9(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range formsOfFormatEight {
		t.Run(form, func(t *testing.T) {
			opts := envOptions{rescorer: true, largeIndex: largeIndex, format: kb.FormatEighth}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				scope := c.scope()
				env.upgradeWithoutRescoringRows(scope)

				c.removeNotes(30)
				c.found("note")
				time.Sleep(time.Minute)
				if rows := countRescoringRows(t, env.store, scope); rows != 47 || env.faults.count("second") > 0 {
					t.Errorf("%d rows, and %d passages were embedded", rows, env.faults.count("second"))
				}

				env.crash()
				c.found("note")
				if time.Sleep(time.Minute); env.faults.count("PutVectors") > 0 {
					t.Error("the next load handed them over again")
				}
			})
		})
	}
}

func TestRescoringVectorsAreDeletedWithThoseOfTheirEmbeddingModel_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true, waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for i := range 3 {
			c.version(fmt.Sprint("note", i), noteText(i))
		}
		if time.Sleep(time.Minute); countRescoringRows(t, env.store, c.scope()) != 3 {
			t.Fatal("the vectors have no rows")
		}

		c.do(c.setModel("none"))
		env.skipIdleTime(48 * time.Hour) // longer than a rollback is possible
		if n := countRescoringRows(t, env.store, c.scope()); n > 0 {
			t.Errorf("%d vectors are left", n)
		}
	})
}
