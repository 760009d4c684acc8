package actors_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/storagetest"
)

// shards returns the stored heads and pages of the index, by name.
func (env *testEnv) shards() map[string]string {
	names, err := env.store.IndexShards(env.t.Context(), identity("notes"))
	out := make(map[string]string)
	for _, name := range names {
		data, readErr := storagetest.ReadIndex(env.t.Context(), env.store, identity("notes").Shard(name))
		err = errors.Join(err, readErr)
		out[name] = string(data)
	}
	if err != nil {
		env.t.Fatal(err)
	}
	return out
}

func isPage(name string) bool { return strings.Contains(name, ".") }

func (env *testEnv) shardHeads() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(env.shards())), isPage)
}

// shardsWith counts the values that contain a word. A page stores an id and its random attempt without a separator,
// so a test that looks for note50 must have no note5.
func (env *testEnv) shardsWith(word string) (n int) {
	for _, content := range env.shards() {
		if strings.Contains(content, word) {
			n++
		}
	}
	return n
}

func TestErasureRewritesOnePageAndOneHead_N5_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4, slots: 8, largeIndex: 40}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.queueNotes(env, 10, 130)()
		time.Sleep(20 * time.Second)
		before := env.shards()
		if len(env.shardHeads()) != 3 || env.shardsWith("day50x") != 1 || env.shardsWith("note50") != 1 {
			t.Fatalf("shards: %v; %d values have the word, %d the id",
				env.shardHeads(), env.shardsWith("day50x"), env.shardsWith("note50"))
		}
		env.faults.on("Append", func(o op, do func() error) error {
			if hasEvent("document.deleted")(o) && env.shardsWith("day50x") > 0 {
				t.Error("the receipt precedes the erasure")
			}
			return do()
		})
		c.do(c.remove("note50"))
		time.Sleep(20 * time.Second)
		changed := env.shards()
		maps.DeleteFunc(changed, func(name, content string) bool { return before[name] == content })
		if len(changed) != 2 || env.shardsWith("day50x")+env.shardsWith("note50") != 0 ||
			env.shardsWith("day51x") != 1 {
			t.Errorf("%d values changed", len(changed))
		}
		env.crash()
		reads := env.faults.count("VectorsByHash")
		c.wantNotes(10, 130, 50)
		c.wantNearest("the note of day51x")
		if n := env.faults.count("VectorsByHash") - reads; n > 0 {
			t.Errorf("the load read vectors %d times", n)
		}
		c.do(c.deleteKB())
		if time.Sleep(time.Minute); len(env.shards()) > 0 {
			t.Error("shards outlive their knowledge base")
		}
	})
}

// Re-encryption removes damaged values, and a crash leaves pages without their head.
func TestAnIncompleteShardIsErasedAndRebuilt_I3_INV8(t *testing.T) {
	t.Parallel()
	for name, suffix := range map[string]string{"a page": ".0000000000000000", "its head": ""} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{children: 4, slots: 8, largeIndex: 16}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.queueNotes(env, 10, 58)()
				time.Sleep(20 * time.Second)
				var fence storeapi.Fence
				env.faults.on("Append", func(o op, do func() error) error { fence = o.fence; return do() })
				c.version("note10", "the note of day10y")
				for name, content := range env.shards() {
					if strings.Contains(content, "day30x") {
						c.do(
							env.store.ChangeIndexShards(
								t.Context(),
								fence,
								storeapi.ShardChange{Remove: []string{name + suffix}},
							),
						)
					}
				}
				c.do(c.remove("note30"))
				time.Sleep(time.Second)
				if env.countEvents("notes", "document.deleted") != 1 ||
					env.shardsWith("day30x")+env.shardsWith("note30") > 0 {
					t.Error("the document is not erased")
				}
				if env.restart(); env.shardsWith("day31x") != 1 {
					t.Error("the shard was not rebuilt")
				}
				c.wantNotes(11, 58, 30)
			})
		})
	}
}

func TestErasingAllDocumentsOfAShardRemovesIt_N5_I3(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{largeIndex: 16}, func(t *testing.T, env *testEnv, c *client) {
		var gone []int
		for i := 10; i < 50; i++ {
			gone = append(gone, i)
		}
		before := env.shardHeads()
		c.removeNotes(gone...)

		if time.Sleep(time.Minute); len(env.shardHeads()) >= len(before) {
			t.Errorf("shards %v became %v", before, env.shardHeads())
		}
		env.wantLoadWithoutRows(c, gone...)
	})
}

// Even with missing or outdated shards, a load returns the current documents, and no shard contains erased
// text.
func TestShardsFollowRandomChanges_N5_I3_INV8(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testsize.Of(20, 2)) {
		withEnv(t, envOptions{children: 4, slots: 8, largeIndex: 16, waker: true}, func(t *testing.T, env *testEnv) {
			c, r := env.createKB("notes"), rand.New(rand.NewPCG(seed, 0))
			c.queueNotes(env, 0, 70)()
			c.wantNotes(0, 70)
			words := make(map[string][]string) // of each version, by document
			for i := range 70 {
				words[fmt.Sprint("note", i)] = []string{fmt.Sprintf("day%dx", i)}
			}
			for step := range 80 {
				switch id, op := fmt.Sprint("note", r.IntN(90)), r.IntN(12); {
				case op == 0:
					env.crash()
				case op == 1:
					env.restart()
				case op < 4:
					time.Sleep(5 * time.Second)
				case op < 7 && words[id] != nil:
					receipts := env.countEvents("notes", "document.deleted")
					for c.do(c.remove(id)); env.countEvents("notes", "document.deleted") == receipts; {
						time.Sleep(100 * time.Millisecond)
					}
					if slices.ContainsFunc(words[id], func(word string) bool { return env.shardsWith(word) > 0 }) {
						t.Fatalf("seed %d, step %d: a shard has text of %s", seed, step, id)
					}
					delete(words, id)
				default:
					words[id] = append(words[id], fmt.Sprintf("step%dx", step))
					c.version(id, words[id][len(words[id])-1])
				}
			}
			if env.restart(); len(env.shards()) == 0 {
				t.Fatalf("seed %d: no shards", seed)
			}
			for id, all := range words {
				if c.wantWord(all[len(all)-1], fmt.Sprint(id, "@", len(all))); len(all) > 1 {
					c.wantWord(all[0])
				}
			}
		})
	}
}

func TestErasingACancelledDocumentClearsTheStoredIndex_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{largeIndex: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		defer env.faults.stall("Passages")()
		c.mustAdd("doc", "walrus")
		if time.Sleep(time.Minute); env.shardsWith("walrus") != 1 {
			t.Fatal("the index was not saved")
		}
		c.do(c.cancel("doc"))
		c.do(c.remove("doc"))
		if time.Sleep(time.Second); env.countEvents("notes", "document.deleted") != 1 || env.shardsWith("walrus") > 0 {
			t.Error("the document is not erased")
		}
	})
}

func TestAFewLongDocumentsAreShardedAndSurviveAnErasure_N5_P17(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{largeIndex: 16}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("short", "a note on walruses")
		if env.restart(); len(env.shards()) > 0 {
			t.Fatal("a small index has shards")
		}

		c.version("first", page("alpha", 40))
		c.version("second", page("beta", 40))
		time.Sleep(20 * time.Second)
		c.do(c.remove("short"))
		time.Sleep(time.Second)
		env.crash()

		reads := env.faults.count("Chunks")
		c.wantWord("alpha", "first@1")
		if env.faults.count("Chunks") > reads || len(env.shardHeads()) < 2 || env.shardsWith("walrus") > 0 {
			t.Errorf("%d reads of rows, with the shards %v", env.faults.count("Chunks")-reads, env.shardHeads())
		}
	})
}

func TestAShardIsRewrittenWhenItsLongDocumentBecomesShort_N5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{largeIndex: 16}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("doc", page("walrus", 80))
		if time.Sleep(20 * time.Second); env.shardsWith("walrus") != 1 {
			t.Fatal("the index has no shard")
		}

		c.version("doc", "withdrawn")
		if env.restart(); env.shardsWith("walrus") > 0 {
			t.Error("the shard keeps the replaced version")
		}
	})
}

// Re-encryption removes damaged shards, and a large index may not be loaded again for months.
func TestAnIdleIndexReplacesShardsThatWereRemoved_N2(t *testing.T) {
	t.Parallel()
	opts := envOptions{largeIndex: 16, indexBytes: 1 << 30, trimAfter: time.Minute}
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		var fence storeapi.Fence
		env.faults.on("Append", func(o op, do func() error) error {
			if o.fence.Identity == identity("notes") {
				fence = o.fence
			}
			return do()
		})

		c := env.createKB("notes")
		c.version("doc", page("walrus", 40))
		time.Sleep(20 * time.Second)
		c.do(env.store.ChangeIndexShards(t.Context(), fence, storeapi.ShardChange{Remove: env.shardHeads()}))

		if time.Sleep(10 * time.Minute); env.shardsWith("walrus") != 1 {
			t.Error("the shard is still missing")
		}
	})
}

func TestALargeSnapshotIsWrittenUntilTheUpgradeEndsAndThenReplaced_N5(t *testing.T) {
	t.Parallel()
	opts := envOptions{children: 4, slots: 8, largeIndex: 16, format: kb.FormatFourth}
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.queueNotes(env, 10, 58)()
		time.Sleep(20 * time.Second)

		env.opts.format = kb.FormatFifth
		if env.restart(); len(env.shards()) > 0 {
			t.Fatal("the previous release cannot read these shards")
		}

		reads := env.faults.count("VectorsByHash")
		c.wantNotes(10, 58)
		time.Sleep(20 * time.Second)
		if n := env.faults.count("VectorsByHash") - reads; n > 0 || env.shardsWith("day31x") != 1 {
			t.Errorf("vectors were read %d times, and the shards are %v", n, env.shardHeads())
		}
	})
}

func TestShardsOfFormatFourAreErasedAndRebuiltWithoutEmbedding_N5_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4, slots: 8, largeIndex: 16}, func(t *testing.T, env *testEnv) {
		var fence storeapi.Fence
		c := env.createKB("notes")
		c.queueNotes(env, 10, 58)()
		time.Sleep(20 * time.Second)
		env.faults.on("Append", func(o op, do func() error) error {
			if o.fence.Identity == identity("notes") {
				fence = o.fence
			}
			return do()
		})
		c.setTeam("note10", "blue")

		// Such a shard has the same names, and only the first byte of its head is read.
		const mark = "\x01format four"
		for _, name := range env.shardHeads() {
			put := map[string][]byte{name: []byte(mark + env.shards()[name])}
			c.do(env.store.ChangeIndexShards(t.Context(), fence, storeapi.ShardChange{Put: put}))
		}
		env.crash()

		c.do(c.remove("note30"))
		if time.Sleep(time.Second); env.shardsWith("day30x") > 0 {
			t.Error("the document is not erased")
		}

		embedded := env.faults.count("Passages")
		c.wantNotes(10, 58, 30)
		c.wantNearest("the note of day31x")
		time.Sleep(20 * time.Second)
		if env.shardsWith(mark) > 0 || env.shardsWith("day31x") != 1 || env.faults.count("Passages") > embedded {
			t.Errorf("%d of the shards %v are old", env.shardsWith(mark), env.shardHeads())
		}
	})
}

// A shard has the descriptions of its documents, and is not rewritten when one changes.
func TestALoadUpdatesTheDescriptionsInAShard_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4, slots: 8, largeIndex: 16}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		start := c.queueNotes(env, 10, 58)
		c.setTeam("note20", "crimson")
		c.setTeam("note50", "crimson")
		start()
		time.Sleep(20 * time.Second)

		c.setTeam("note20", "blue")
		if env.crash(); env.shardsWith("crimson") != 2 {
			t.Fatal("the shards lack the metadata")
		}

		c.wantTeam("crimson", 1)
		c.wantTeam("blue", 1)
	})
}

// wantTeam checks which notes have a value of the metadata key "team".
func (c *client) wantTeam(team string, want int) {
	c.t.Helper()
	r, err := c.searchFor(&granaryv1.SearchRequest{Query: "note", Filter: `metadata.team = "` + team + `"`})
	if err != nil || len(r.GetHits()) != want {
		c.t.Errorf("team %s has %v, %v; want %d", team, documentsOf(r), err, want)
	}
}

func (c *client) setTeam(id, team string) {
	c.t.Helper()
	name := "knowledgeBases/notes/documents/" + id
	c.updateDocument(&granaryv1.Document{Name: name, Metadata: map[string]string{"team": team}}, "metadata")
}
