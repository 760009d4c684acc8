package actors_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/storagetest"
)

// storedForms has the options for each way to store an index of 48 notes.
var storedForms = map[string]envOptions{
	"snapshot": {largeIndex: 64},
	"pages":    {largeIndex: 16, format: kb.FormatEighth},
	"blocks":   {largeIndex: 16},
}

// newestForms are those that are written once the upgrade is finished. Until then, there are no wake-up rows.
var newestForms = []string{"snapshot", "blocks"}

// storedIndex returns the snapshot and all shards of the knowledge base "notes", with their blocks.
func storedIndex(t *testing.T, store *embedded.Store) string {
	t.Helper()
	snapshot, err := storagetest.ReadIndex(t.Context(), store, identity("notes"))
	if err != nil && !errors.Is(err, storeapi.ErrNotFound) {
		t.Fatal(err)
	}

	values := slices.Collect(maps.Values(storedShards(t, store, identity("notes"))))
	return string(snapshot) + strings.Join(values, "")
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
	for form, opts := range storedForms {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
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
	forEachShardForm(t, envOptions{largeIndex: 48}, func(t *testing.T, opts envOptions) {
		withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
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

	// So many chunks in each note give more vectors than one commit may replace.
	for form, chunks := range map[string]int{"pages": 1, "blocks": 48} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			opts := envOptions{largeIndex: 48 * chunks, indexBytes: 1 << 30, format: shardFormats[form]}
			withEnv(t, opts, func(t *testing.T, env *testEnv) { checkMassErasure(t, env, chunks) })
		})
	}
}

func checkMassErasure(t *testing.T, env *testEnv, chunksPerNote int) {
	c := env.createKB("notes")
	text := func(i int) string { return noteText(i) + " " + manyWindows + strings.Repeat(" more", 18) + "." }
	for i := 10; i < 58; i++ {
		c.version(fmt.Sprint("note", i), strings.Repeat(text(i)+"\n\n", chunksPerNote))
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

	// Pages are written one by one, and blocks in batches of about 1 MiB.
	all := len(storedIndex(t, env.store))
	limit := all / 4
	if len(env.blocks()) > 0 {
		limit = min(all/2, 1100<<10)
	}
	if largest > limit {
		t.Errorf("one commit wrote %d of %d bytes", largest, all)
	}
	if env.grains.Stats().Indexes.Indexes > 0 || env.faults.count("Chunks") > 0 {
		t.Error("the erasure loaded the index, or read rows")
	}

	env.wantLoadWithoutRows(c, everySecondNote()...)
	c.wantNearest(text(57))
}

func TestALoadRereadsAShardThatAnErasureReplaces_N9(t *testing.T) {
	t.Parallel()
	isRoot := func(o op) bool { return o.grain.ID != "notes" }
	for name, at := range map[string]struct {
		format    int
		operation string
		match     func(op) bool
	}{
		"a page":  {kb.FormatEighth, "LoadIndex", func(o op) bool { return isPage(o.grain.ID) }},
		"a root":  {kb.FormatNinth, "LoadIndex", isRoot},
		"a block": {kb.FormatNinth, "ReadIndexBlocks", nil},
	} {
		t.Run(name, func(t *testing.T) {
			opts := envOptions{largeIndex: 16, format: at.format}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				read := env.faults.hold(at.operation, at.match)
				search := c.startCall(searchCall("note", 0))
				<-read.entered

				c.removeNotes(everySecondNote()...)
				time.Sleep(time.Second)
				read.release()

				if got := <-search; got.err != nil || len(got.reply.GetSearch().GetHits()) != 24 {
					t.Errorf("%d hits, %v", len(got.reply.GetSearch().GetHits()), got.err)
				}

				// The load began before the deletions, so it looks for the chunks of the deleted notes, and finds none.
				if n := env.faults.count("VectorsByHash"); n > 0 {
					t.Errorf("the load read vectors %d times", n)
				}
			})
		})
	}
}

func TestAnErasureThatCannotRewriteDeletesTheIndexAndRepairsIt_N9_I3(t *testing.T) {
	t.Parallel()
	for _, form := range newestForms {
		t.Run(form, func(t *testing.T) {
			opts := storedForms[form]
			opts.waker = true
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
	for form, opts := range storedForms {
		t.Run(form, func(t *testing.T) {
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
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
	for _, form := range newestForms {
		t.Run(form, func(t *testing.T) {
			opts := storedForms[form]
			opts.waker = true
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
