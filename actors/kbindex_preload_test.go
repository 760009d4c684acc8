package actors_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// preloadOptions make the end of an activation stand in for a hand-off: the next one continues the preload.
// Without a memory limit, even a large index is unloaded when it is idle.
var preloadOptions = envOptions{children: 4, slots: 8, largeIndex: 16, idleTimeout: time.Minute}

// preload preloads the knowledge base "notes", or keeps its preload for another minute.
func (env *testEnv) preload() {
	env.t.Helper()
	if err := env.grains.Preload(env.t.Context(), tenant, "notes"); err != nil {
		env.t.Fatal(err)
	}
}

func (env *testEnv) keepPreloadUntilPassivation() {
	env.t.Helper()
	for range 10 {
		env.preload()
		time.Sleep(30 * time.Second)
	}
	if !env.owner("notes").Released {
		env.t.Fatal("the knowledge base is still active")
	}
}

func (env *testEnv) createNotes(from, to int) *client {
	c := env.createKB("notes")
	c.queueNotes(env, from, to)()
	time.Sleep(20 * time.Second)
	return c
}

func TestAPreloadCatchesUpWithThePreviousOwner_A4_INV8(t *testing.T) {
	t.Parallel()
	forEachShardForm(t, preloadOptions, func(t *testing.T, opts envOptions) {
		withEnv(t, opts, func(t *testing.T, env *testEnv) {
			c := env.createNotes(10, 60)
			c.setTeam("note14", "red")
			epoch := env.owner("notes").Epoch
			if env.preload(); env.owner("notes").Epoch != epoch {
				t.Fatal("a preload must not acquire")
			}

			preloaded := env.shardHeads()
			c.do(c.remove("note11"))
			c.do(c.remove("note12"))
			time.Sleep(5 * time.Second)
			c.version("note12", "the note of recreated")
			c.version("note13", "the note of replaced")
			c.version("note60", "the note of day60x")
			c.setTeam("note14", "blue")
			env.keepPreloadUntilPassivation()

			// A shard that is read in place must be opened again if it has been replaced.
			replaced := 0
			for _, name := range env.shardHeads() {
				if opts.format >= kb.FormatNinth && !slices.Contains(preloaded, name) {
					replaced++
				}
			}

			states, shards := env.faults.count("LoadSnapshot"), env.faults.count("LoadIndex")
			c.wantNotes(14, 61)
			for _, word := range []string{"day11x", "day12x", "day13x"} {
				c.wantWord(word)
			}
			c.wantWord("recreated", "note12@1")
			c.wantWord("replaced", "note13@2")
			c.wantTeam("red", 0)
			c.wantTeam("blue", 1)
			c.wantNearest("the note of day60x")

			// The tenant was passivated too, and reads its snapshot.
			states, shards = env.faults.count("LoadSnapshot")-states, env.faults.count("LoadIndex")-shards
			if states > 1 || shards > replaced {
				t.Errorf("the activation read %d snapshots and %d values of the index", states, shards)
			}
		})
	})
}

func TestAPreloadOfAnotherIncarnationOrGenerationIsNotUsed_INV8(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testEnv, *client){
		"deleted": func(env *testEnv, c *client) {
			c.do(c.deleteKB())
			time.Sleep(20 * time.Second)
			env.createNotes(20, 60)
		},
		"reindexed": func(_ *testEnv, c *client) {
			for _, id := range []string{"note10", "note11"} {
				c.do(c.remove(id))
			}
			c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{}))
			time.Sleep(20 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, preloadOptions, func(t *testing.T, env *testEnv) {
				c := env.createNotes(10, 60)
				env.preload()

				change(env, c)
				env.keepPreloadUntilPassivation()

				shards := env.faults.count("LoadIndex")
				c.wantWord("day10x")
				c.wantNotes(20, 60)
				if env.faults.count("LoadIndex") == shards {
					t.Error("the index was not loaded again")
				}
			})
		})
	}
}

func TestAnUnusedPreloadIsFreed_A4(t *testing.T) {
	t.Parallel()
	opts := preloadOptions
	opts.indexBytes = 1 << 30
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		c := env.createNotes(10, 15)
		if env.preload(); env.memory.Stats().Indexes > 1 {
			t.Fatal("a small knowledge base was preloaded")
		}

		c.queueNotes(env, 15, 40)()
		time.Sleep(20 * time.Second)
		env.restart()
		env.preload()
		held := env.memory.Stats().Held
		time.Sleep(2 * time.Minute)
		if synctest.Wait(); held == 0 || env.memory.Stats().Held != 0 {
			t.Errorf("the preload held %d bytes, and %d afterwards", held, env.memory.Stats().Held)
		}
		c.wantNotes(10, 40)
	})
}
