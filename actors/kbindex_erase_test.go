package actors_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/storagetest"
)

// storedForms has a value of envOptions.largeIndex for each way to store an index of 48 notes.
var storedForms = map[string]int{"snapshot": 64, "shards": 16}

// storedIndex returns the snapshot and all shards of the knowledge base "notes".
func storedIndex(t *testing.T, store storeapi.Store) string {
	t.Helper()
	names, err := store.IndexShards(t.Context(), identity("notes"))
	if err != nil {
		t.Fatal(err)
	}

	ids := []storeapi.Identity{identity("notes")}
	for _, name := range names {
		ids = append(ids, identity("notes").Shard(name))
	}

	var all strings.Builder
	for _, id := range ids {
		data, err := storagetest.ReadIndex(t.Context(), store, id)
		if err != nil && !errors.Is(err, storeapi.ErrNotFound) {
			t.Fatal(err)
		}
		all.Write(data)
	}
	return all.String()
}

// withStoredNotes runs a test on the notes 10 to 57, whose index is stored and not loaded.
func withStoredNotes(t *testing.T, opts envOptions, test func(t *testing.T, env *testEnv, c *client)) {
	t.Helper()
	opts.children, opts.slots = 4, 8
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.queueNotes(env, 10, 58)()
		time.Sleep(time.Minute)
		env.restart()
		test(t, env, c)
	})
}

// wantLoadWithoutRows checks that the first search after a crash finds all that it needs in the stored index.
func (env *testEnv) wantLoadWithoutRows(c *client, gone ...int) {
	env.t.Helper()
	env.crash()
	c.found("note")
	if n := env.faults.count("Chunks") + env.faults.count("VectorsByHash"); n > 0 {
		env.t.Errorf("the load read rows %d times", n)
	}

	c.wantNotes(10, 58, gone...)
	for _, i := range gone {
		if word := fmt.Sprintf("day%dx", i); strings.Contains(storedIndex(env.t, env.store), word) {
			env.t.Errorf("the stored index has %s", word)
		}
	}
}

func (c *client) removeNotes(notes ...int) {
	c.t.Helper()
	r := &granaryv1.BatchDeleteDocumentsRequest{}
	for _, i := range notes {
		r.Names = append(r.Names, fmt.Sprint("note", i))
	}
	_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchDelete{BatchDelete: r}})
	c.do(err)
}

func everySecondNote() (notes []int) {
	for i := 10; i < 58; i += 2 {
		notes = append(notes, i)
	}
	return notes
}

func (env *testEnv) hasCheckpointWakeup() bool {
	rows, err := env.store.DueWakeups(env.t.Context(), time.Now().Add(time.Hour), 100)
	if err != nil {
		env.t.Fatal(err)
	}
	return slices.ContainsFunc(rows, func(r storeapi.DueWakeup) bool { return r.Key == kbindex.WakeCheckpoint })
}

func TestAnErasureLeavesAUsableIndexWhereverItCrashes_N9_I3(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range storedForms {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			withStoredNotes(t, envOptions{largeIndex: largeIndex}, func(t *testing.T, env *testEnv, c *client) {
				// Each round deletes one more note, and crashes one operation later.
				var gone []int
				for n := 1; n < 48; n++ {
					gone = append(gone, 10+n)
					c.removeNotes(10 + n)
					env.faults.crashAt(n, n%2 == 0)
					time.Sleep(time.Second)
					hasCrashed := env.faults.hasCrashed()

					env.crash()
					c.found("note")
					if reads := env.faults.count("Chunks") + env.faults.count("VectorsByHash"); reads > 0 {
						t.Fatalf("after a crash at operation %d, the load read rows %d times", n, reads)
					}

					time.Sleep(time.Second)
					if env.crash(); !hasCrashed {
						break
					}
				}

				if n := env.countEvents("notes", "document.deleted"); n != len(gone) || n < 5 || n == 47 {
					t.Errorf("%d receipts in %d rounds", n, len(gone))
				}
				env.wantLoadWithoutRows(c, gone...)
			})
		})
	}
}

func TestDeletionsShareOneRewriteOfTheStoredIndex_N9_P17(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4, slots: 8}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.loadNotes(600)
		env.restart()

		// They take several batches of the eraser.
		var gone []int
		for i := range 550 {
			gone = append(gone, i)
		}
		c.removeNotes(gone...)
		time.Sleep(time.Minute)

		receipts, saves := env.countEvents("notes", "document.deleted"), env.faults.count("SaveIndex")
		if receipts != 550 || saves != 1 {
			t.Errorf("%d receipts took %d saves", receipts, saves)
		}
	})
}

func TestABurstOfDeletionsSharesTheRewritesOfShards_N9_P17(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{largeIndex: 48}, func(t *testing.T, env *testEnv, c *client) {
		env.faults.on("DeleteAttempts", func(_ op, do func() error) error {
			time.Sleep(20 * time.Millisecond)
			return do()
		})
		for _, i := range everySecondNote() {
			c.removeNotes(i)
			time.Sleep(10 * time.Millisecond)
		}

		time.Sleep(time.Minute)
		if rewrites, shards := env.faults.count("ChangeIndexShards"), len(env.shardHeads()); rewrites != shards {
			t.Errorf("%d shards were rewritten %d times", shards, rewrites)
		}
		env.wantLoadWithoutRows(c, everySecondNote()...)
	})
}

func TestATrickleOfDeletionsIsCollectedUnlessAWriteWaits_N9(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{}, func(t *testing.T, env *testEnv, c *client) {
		// The pause after a rewrite of this small snapshot is a few milliseconds.
		for i := 10; i < 30; i++ {
			c.removeNotes(i)
			time.Sleep(100 * time.Microsecond)
		}
		if time.Sleep(time.Second); env.faults.count("SaveIndex") != 2 {
			t.Errorf("20 deletions took %d saves", env.faults.count("SaveIndex"))
		}

		began := time.Now()
		for range 3 {
			c.do(c.remove("note40"))
			c.mustAdd("note40", "again")
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("three additions waited for %v", took)
		}
	})
}

func TestAMassErasureRewritesShardsWithoutLoadingThem_N9_N5_I3(t *testing.T) {
	t.Parallel()
	opts := envOptions{children: 4, slots: 8, largeIndex: 48, indexBytes: 1 << 30}
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		// These vectors fill many pages.
		c, text := env.createKB("notes"), func(i int) string { return noteText(i) + " " + manyWindows }
		for i := 10; i < 58; i++ {
			c.version(fmt.Sprint("note", i), text(i))
		}
		time.Sleep(time.Minute)
		env.restart()

		before, largest := env.shardHeads(), 0
		env.faults.on("ChangeIndexShards", func(o op, do func() error) error {
			largest = max(largest, o.bytes)
			return do()
		})
		c.removeNotes(everySecondNote()...)
		time.Sleep(time.Minute)

		if after := env.shardHeads(); len(after) != len(before) || slices.Equal(after, before) {
			t.Errorf("shards %v became %v", before, after)
		}
		if all := len(storedIndex(t, env.store)); largest > all/4 {
			t.Errorf("one commit wrote %d of %d bytes", largest, all)
		}
		if env.grains.Stats().Indexes.Indexes > 0 || env.faults.count("Chunks") > 0 {
			t.Error("the erasure loaded the index, or read rows")
		}

		env.wantLoadWithoutRows(c, everySecondNote()...)
		c.wantNearest(text(57))
	})
}

func TestALoadRereadsAShardThatAnErasureReplaces_N9(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{largeIndex: 16}, func(t *testing.T, env *testEnv, c *client) {
		page := env.faults.hold("LoadIndex", func(o op) bool { return isPage(o.grain.ID) })
		search := c.startCall(searchCall("note", 0))
		<-page.entered

		c.removeNotes(everySecondNote()...)
		time.Sleep(time.Second)
		page.release()

		if got := <-search; got.err != nil || len(got.reply.GetSearch().GetHits()) != 24 {
			t.Errorf("%d hits, %v", len(got.reply.GetSearch().GetHits()), got.err)
		}

		// The load began before the deletions, so it looks for the chunks of the deleted notes, and finds none.
		if n := env.faults.count("VectorsByHash"); n > 0 {
			t.Errorf("the load read vectors %d times", n)
		}
	})
}

func TestAnErasureThatCannotRewriteDeletesTheIndexAndRepairsIt_N9_I3(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range storedForms {
		t.Run(form, func(t *testing.T) {
			opts := envOptions{largeIndex: largeIndex, waker: true}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				// A full disk refuses whatever is written, but not a deletion.
				refuse := func(o op, do func() error) error {
					if o.bytes > 0 {
						return storeapi.ErrFull
					}
					return do()
				}
				env.faults.on("SaveIndex", refuse)
				env.faults.on("ChangeIndexShards", refuse)

				c.removeNotes(30)
				time.Sleep(time.Minute)
				isStored := strings.Contains(storedIndex(t, env.store), "day30x")
				if isStored || env.countEvents("notes", "document.deleted") != 1 || !env.hasCheckpointWakeup() {
					t.Fatalf("still stored: %v, has a wake-up row: %v", isStored, env.hasCheckpointWakeup())
				}

				env.crash()
				if time.Sleep(time.Minute); env.hasCheckpointWakeup() {
					t.Error("the wake-up row outlasts the repair")
				}
				env.wantLoadWithoutRows(c, 30)
			})
		})
	}
}

func TestOneFailedWriteDoesNotCostTheStoredIndex_N9(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range storedForms {
		t.Run(form, func(t *testing.T) {
			withStoredNotes(t, envOptions{largeIndex: largeIndex}, func(t *testing.T, env *testEnv, c *client) {
				env.faults.failOnce("SaveIndex", nil, storeapi.ErrUnavailable, false)
				env.faults.failOnce("ChangeIndexShards", nil, storeapi.ErrUnavailable, false)

				c.removeNotes(30)
				if time.Sleep(time.Second); env.countEvents("notes", "document.deleted") != 1 {
					t.Error("there is no receipt")
				}
				env.wantLoadWithoutRows(c, 30)
			})
		})
	}
}

func TestUpdatesThatACrashKeptFromTheStoredIndexAreSavedWithoutASearch_N9(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range storedForms {
		t.Run(form, func(t *testing.T) {
			opts := envOptions{largeIndex: largeIndex, waker: true}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				c.version("added", page("walrus", 8))
				if env.crash(); strings.Contains(storedIndex(t, env.store), "walrus") {
					t.Fatal("the index was saved before the crash")
				}

				if time.Sleep(10 * time.Second); env.hasCheckpointWakeup() {
					t.Error("the wake-up row outlasts the checkpoint")
				}
				env.wantLoadWithoutRows(c)
				c.wantWord("walrus", "added@1")
			})
		})
	}
}

func TestAFewChangesNeedNoWakeupAndNoneIsWrittenDuringAnUpgrade_N9(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]envOptions{
		"a few changes": {},
		"an upgrade":    {largeIndex: 16, format: kb.FormatEighth},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, opts, func(t *testing.T, env *testEnv) {
				env.createKB("notes").version("doc", page("walrus", 40))
				if env.hasCheckpointWakeup() {
					t.Error("there is a wake-up row")
				}
			})
		})
	}
}
