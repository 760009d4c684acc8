package actors_test

import (
	"bytes"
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
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/storagetest"
)

// shardFormats has a value of envOptions.format for each form of a shard.
var shardFormats = map[string]int{"pages": kb.FormatEighth, "blocks": kb.FormatNinth}

// forEachShardForm runs a test with each form of a shard.
func forEachShardForm(t *testing.T, opts envOptions, test func(t *testing.T, opts envOptions)) {
	t.Helper()
	for form, format := range shardFormats {
		opts := opts
		opts.format = format
		t.Run(form, func(t *testing.T) { test(t, opts) })
	}
}

// blockMark precedes the name of a block in the id of its row.
const blockMark = "~"

// storedShards returns the values and blocks of a knowledge base's shards, by the ids of their rows. It lists them as
// re-encryption does, so it also finds blocks that nothing refers to.
func storedShards(t *testing.T, store *embedded.Store, id storeapi.Identity) map[string]string {
	t.Helper()
	rows, err := store.SealedIndexes(t.Context(), id.Tenant, nil, 1<<20)

	out := make(map[string]string)
	for _, row := range rows {
		kind, name := row.At[0], row.At[1]
		if kind != id.Shard(name).Kind {
			continue
		}

		if block, ok := strings.CutPrefix(name, blockMark); ok {
			data, readErr := store.ReadIndexBlocks(t.Context(), id, []string{block})
			out[name], err = string(bytes.Join(data, nil)), errors.Join(err, readErr)
		} else {
			data, readErr := storagetest.ReadIndex(t.Context(), store, id.Shard(name))
			out[name], err = string(data), errors.Join(err, readErr)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// shards is [storedShards] for the knowledge base "notes".
func (env *testEnv) shards() map[string]string {
	env.t.Helper()
	return storedShards(env.t, env.store, identity("notes"))
}

func isBlock(name string) bool  { return strings.HasPrefix(name, blockMark) }
func isMarker(name string) bool { return strings.HasPrefix(name, "marker-") }
func isPage(name string) bool   { return !isBlock(name) && strings.Contains(name, ".") }
func isHead(name string) bool   { return !isBlock(name) && !isMarker(name) && !isPage(name) }

// shardHeads returns the names of the heads and roots.
func (env *testEnv) shardHeads() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(env.shards())), func(name string) bool { return !isHead(name) })
}

// blocks returns the stored blocks, by name.
func (env *testEnv) blocks() map[string]string {
	blocks := make(map[string]string)
	for id, content := range env.shards() {
		if name, ok := strings.CutPrefix(id, blockMark); ok {
			blocks[name] = content
		}
	}
	return blocks
}

// buildOf returns the random number that all values and blocks of a shard have in their names.
func buildOf(name string) string {
	switch fields := strings.Split(name, "-"); {
	case isBlock(name):
		return strings.TrimPrefix(fields[0], blockMark)
	case isMarker(name):
		return fields[1]
	default:
		return fields[4]
	}
}

// shardsWith counts the shards that contain a word, including incomplete ones. A page stores an id and its random
// attempt without a separator, so a test that looks for note50 must have no note5.
func (env *testEnv) shardsWith(word string) int {
	builds := make(map[string]bool)
	for name, content := range env.shards() {
		if strings.Contains(content, word) {
			builds[buildOf(name)] = true
		}
	}
	return len(builds)
}

// namesInShardWith returns the names of all values and blocks of the shard that contains a word.
func (env *testEnv) namesInShardWith(word string) []string {
	env.t.Helper()
	all := env.shards()
	for found, content := range all {
		if strings.Contains(content, word) {
			isOther := func(name string) bool { return buildOf(name) != buildOf(found) }
			return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), isOther)
		}
	}

	env.t.Fatalf("no shard has %s", word)
	return nil
}

// removal returns the change that removes a value or a block.
func removal(name string) storeapi.ShardChange {
	if block, ok := strings.CutPrefix(name, blockMark); ok {
		return storeapi.ShardChange{RemoveBlocks: []string{block}}
	}
	return storeapi.ShardChange{Remove: []string{name}}
}

func TestErasureRewritesOnlyAPartOfOneShard_N5_I3(t *testing.T) {
	t.Parallel()
	forEachShardForm(t, envOptions{children: 4, slots: 8, largeIndex: 40}, func(t *testing.T, opts envOptions) {
		withEnv(t, opts, func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			c.queueNotes(env, 10, 130)()
			time.Sleep(20 * time.Second)
			before := env.shards()
			if len(env.shardHeads()) != 3 || env.shardsWith("day50x") != 1 || env.shardsWith("note50") != 1 {
				t.Fatalf("shards: %v; %d have the word, %d the id",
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

			// A head and a page, or a root and a block each of terms, compounds and vectors.
			want := map[int]int{kb.FormatEighth: 2, kb.FormatNinth: 4}[opts.format]
			if len(changed) != want || env.shardsWith("day50x")+env.shardsWith("note50") != 0 ||
				env.shardsWith("day51x") != 1 {
				t.Errorf("%d values changed", len(changed))
			}
			if after := env.shards(); len(after) != len(before) {
				t.Errorf("%d values became %d", len(before), len(after))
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
	})
}

// Re-encryption removes damaged values, and a crash leaves pages or blocks without their head or root.
func TestAnIncompleteShardIsErasedAndRebuilt_I3_INV8(t *testing.T) {
	t.Parallel()
	for name, lacking := range map[string]struct {
		format int
		is     func(name string) bool
	}{
		"a page":     {kb.FormatEighth, isPage},
		"its head":   {kb.FormatEighth, isHead},
		"a block":    {kb.FormatNinth, isBlock},
		"its root":   {kb.FormatNinth, isHead},
		"its marker": {kb.FormatNinth, isMarker},
	} {
		t.Run(name, func(t *testing.T) {
			opts := envOptions{children: 4, slots: 8, largeIndex: 16, format: lacking.format}
			withEnv(t, opts, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.queueNotes(env, 10, 58)()
				time.Sleep(20 * time.Second)

				var fence storeapi.Fence
				env.faults.on("Append", func(o op, do func() error) error { fence = o.fence; return do() })
				c.version("note10", "the note of day10y")
				names := env.namesInShardWith("day30x")
				change := removal(names[slices.IndexFunc(names, lacking.is)])
				c.do(env.store.ChangeIndexShards(t.Context(), fence, change))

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
	forEachShardForm(t, envOptions{largeIndex: 16}, func(t *testing.T, opts envOptions) {
		withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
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
	})
}

// Even with missing or outdated shards, a load returns the current documents, and no shard contains erased
// text.
func TestShardsFollowRandomChanges_N5_I3_INV8(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testsize.Of(40, 3)) {
		opts := envOptions{children: 4, slots: 8, largeIndex: 16, waker: true}
		if seed%2 == 1 {
			opts.format = kb.FormatEighth
		}

		withEnv(t, opts, func(t *testing.T, env *testEnv) {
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
	forEachShardForm(t, envOptions{largeIndex: 16}, func(t *testing.T, opts envOptions) {
		withEnv(t, opts, func(t *testing.T, env *testEnv) {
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
	forEachShardForm(t, opts, func(t *testing.T, opts envOptions) {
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

			if time.Sleep(10 * time.Minute); env.shardsWith("walrus") != 1 || len(env.shardHeads()) != 1 {
				t.Error("the shard is still missing")
			}
		})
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
	opts := envOptions{children: 4, slots: 8, largeIndex: 16, format: kb.FormatEighth}
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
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
		env.opts.format = kb.FormatNewest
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
	forEachShardForm(t, envOptions{children: 4, slots: 8, largeIndex: 16}, func(t *testing.T, opts envOptions) {
		withEnv(t, opts, func(t *testing.T, env *testEnv) {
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
