package actors_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// readInPlaceSlowly delays each read of blocks, so that a shard can be replaced between any two. It fails the reads
// that would load the index, which are the only ones without a deadline.
func (f *faults) readInPlaceSlowly() {
	f.on("ReadIndexBlocks", func(o op, do func() error) error {
		if _, ok := o.ctx.Deadline(); !ok {
			return storeapi.ErrUnavailable
		}

		time.Sleep(70 * time.Millisecond)
		return do()
	})
}

// reopenIndexes restarts the grains of both nodes, which then read their shards in place.
func reopenIndexes(a, b *peer) {
	time.Sleep(time.Minute)
	a.host.kill()
	b.host.kill()
	a.kb("two").found("alpha")
	time.Sleep(2 * replication.HeartbeatInterval)
	b.kb("two").found("alpha")
}

// wantReportInTime searches for the word of a report, with a deadline.
func (c *client) wantReportInTime(i int) {
	ctx, cancel := c.timeout(5 * time.Second)
	defer cancel()

	r, err := c.callCtx(ctx, searchCall(fmt.Sprintf("day%dx", i), 0))
	if found := documentsOf(r.GetSearch()); err != nil || found[0] != fmt.Sprint("report", i, "@1") {
		c.t.Errorf("the word of report %d finds %v, %v", i, found, err)
	}
}

func TestNoSearchFailsWhileItsShardsAreReplaced_N9_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, func(c *actors.Config) { c.LargeIndex = 48 }, func(t *testing.T, a, b *peer) {
		c := a.kb("two")
		c.addReports()
		reopenIndexes(a, b)
		a.faults.readInPlaceSlowly()
		b.faults.readInPlaceSlowly()

		var searches sync.WaitGroup
		var isDone atomic.Bool
		for _, p := range []*peer{a, b} {
			searches.Go(func() {
				for !isDone.Load() && !t.Failed() {
					p.kb("two").wantReportInTime(10)
					p.kb("two").wantReportInTime(21)
					time.Sleep(10 * time.Millisecond)
				}
			})
		}

		rows, before := a.faults.count("Chunks"), b.grains.Stats().Replicas
		for i := 11; i < 21; i++ {
			if id := fmt.Sprint("report", i); i%2 == 0 {
				c.do(c.remove(id))
			} else {
				c.version(id, page("changed", 2*chunksPerReport))
			}
			time.Sleep(3 * time.Second)
		}
		isDone.Store(true)
		searches.Wait()

		// The owner repeats a search that an erasure has overtaken before the replica has heard of it.
		after := b.grains.Stats().Replicas
		if after.Answered < before.Answered+50 || after.FellBack > before.FellBack+5 {
			t.Errorf("the replica did not answer: %+v, then %+v", before, after)
		}
		if reads := a.faults.count("Chunks") - rows; c.inPlaceChunks() == 0 || reads > 0 {
			t.Errorf("%d chunks are in place, after %d reads of rows", c.inPlaceChunks(), reads)
		}
	})
}

func TestAReplicaThatLagsBehindAnErasureIsNotReloaded_N9_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, func(c *actors.Config) { c.LargeIndex = 48 }, func(t *testing.T, a, b *peer) {
		a.kb("two").addReports()
		reopenIndexes(a, b)
		loads := b.faults.count("LoadSnapshot")

		// The search finds its shard replaced by one without a document that is still live on the replica.
		goOn := b.faults.stall("Events")
		read := b.faults.hold("ReadIndexBlocks", nil)
		var search sync.WaitGroup
		search.Go(func() { b.kb("two").wantWord("day10x", "report10@1") })
		<-read.entered

		a.kb("two").do(a.kb("two").remove("report11"))
		time.Sleep(400 * time.Millisecond)
		read.release()
		search.Wait()

		time.Sleep(2 * replication.HeartbeatInterval)
		goOn()
		time.Sleep(10 * time.Second)
		b.onReplica(func(c *client) { c.wantWord("day10x", "report10@1") })
		if n := b.faults.count("LoadSnapshot") - loads; n > 0 {
			t.Errorf("the replica was loaded %d times", n)
		}
	})
}

func TestAReplicaGetsPastADamagedBlockThatTheOwnerDoesNotRead_N9_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, func(c *actors.Config) { c.LargeIndex = 48 }, func(t *testing.T, a, b *peer) {
		var fence storeapi.Fence
		a.faults.on("ChangeIndexShards", func(o op, do func() error) error { fence = o.fence; return do() })

		// The owner has built its index, so all of it is in memory.
		c := a.kb("two")
		c.addReports()
		c.do(a.tc.store.DeleteIndexBlocks(t.Context(), fence, ""))
		b.host.kill()

		for range 10 {
			time.Sleep(5 * time.Second)
			b.kb("two").wantWord("day10x", "report10@1")
		}
		time.Sleep(time.Minute)
		b.onReplica(func(c *client) { c.wantWord("day10x", "report10@1") })
	})
}

func TestASearchOfThePastSurvivesTheReplacementOfAShard_N9(t *testing.T) {
	t.Parallel()
	withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
		past := c.keepVersions(time.Hour).version("added", "a note")
		c.version("added", "another note")

		read := env.faults.hold("ReadIndexBlocks", nil)
		m := searchCall("day10x", 0)
		m.GetSearch().AsOfRevision = past
		search := c.startCall(m)
		<-read.entered

		c.do(c.remove("report11"))
		time.Sleep(time.Second)
		read.release()

		got := <-search
		if found := documentsOf(got.reply.GetSearch()); got.err != nil || found[0] != "report10@1" {
			t.Errorf("found %v, %v", found, got.err)
		}
	})
}

func TestAReplicaCopiesRescoringVectorsThatTheOwnerReadsInPlace_A11_N9(t *testing.T) {
	t.Parallel()
	opts := reportOptions
	opts.rescorer = true
	withReports(t, opts, func(t *testing.T, env *testEnv, c *client) {
		c.found("report")
		attempts, err := env.store.AttemptsOf(t.Context(), c.scope())
		c.do(err)

		wanted := &nodev1.RescoringVectors{}
		for _, a := range attempts {
			d := &nodev1.RescoringVectors_Document{Id: a.Document, Attempt: a.ID}
			wanted.Documents = append(wanted.Documents, d)
		}
		read := &nodev1.KnowledgeBaseCall_ReadRescoringVectors{ReadRescoringVectors: wanted}

		env.failRead(1)
		_, err = c.call(&nodev1.KnowledgeBaseCall{Operation: read})
		wantUnavailable(t, "a failed read", err, apierror.ReasonUnavailable)

		found := c.must(&nodev1.KnowledgeBaseCall{Operation: read}).GetRescoringVectors().GetDocuments()
		if len(found) != reports || len(found[0].GetVectors()) != chunksPerReport {
			t.Errorf("the owner has sent %v", found)
		}
	})
}

func TestNoBlockHasTheWordsOrTheVectorOfAnErasedDocument_I3_P17(t *testing.T) {
	t.Parallel()
	withStoredNotes(t, envOptions{largeIndex: 16}, func(t *testing.T, env *testEnv, c *client) {
		blocksWith := func(note int) (words, vectors int) {
			vector := string(search.QuantizeRow(vectorOf(noteText(note))))
			for _, block := range env.blocks() {
				words += strings.Count(block, fmt.Sprintf("day%dx", note))
				vectors += strings.Count(block, vector)
			}
			return words, vectors
		}
		if words, vectors := blocksWith(30); words == 0 || vectors == 0 {
			t.Fatalf("the blocks have its word %d times, and its vector %d times", words, vectors)
		}

		env.faults.on("Append", func(o op, do func() error) error {
			if hasEvent("document.deleted")(o) {
				if words, vectors := blocksWith(30); words+vectors > 0 {
					t.Errorf("at the receipt, the blocks have %d words and %d vectors", words, vectors)
				}
			}
			return do()
		})
		c.removeNotes(30)

		time.Sleep(time.Second)
		if words, vectors := blocksWith(31); env.countEvents("notes", "document.deleted") != 1 || words*vectors == 0 {
			t.Error("there is no receipt, or the next note has gone too")
		}
	})
}

func TestBlocksAreDeletedInStepsBeforeTheRestOfAKnowledgeBase_N9_I3(t *testing.T) {
	t.Parallel()
	withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
		env.faults.failOnce("DeleteIndexBlocks", nil, storeapi.ErrUnavailable, false)
		env.faults.on("Erase", func(_ op, do func() error) error {
			if n := len(env.blocks()); n > 0 {
				t.Errorf("%d blocks are left for one commit", n)
			}
			return do()
		})

		c.do(c.deleteKB())
		if time.Sleep(time.Minute); len(env.shards()) > 0 || env.grains.Stats().ErasedKnowledgeBases != 1 {
			t.Errorf("%d values are left, or there is no receipt", len(env.shards()))
		}
	})
}

func TestAnInterruptedSaveLeavesNoBlocksBehind_N9(t *testing.T) {
	t.Parallel()
	withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
		stored := len(env.shards())
		env.faults.on("ChangeIndexShards", func(o op, do func() error) error {
			if len(o.change.PutBlocks) > 0 {
				defer env.faults.crash()
			}
			return do()
		})
		c.version("report15", reportText(99))
		if time.Sleep(10 * time.Second); env.shardsWith("day99x") != 1 || env.shardsWith("day15x") != 1 {
			t.Fatal("the save has not stopped between the blocks and the root")
		}

		env.crash()
		c.wantWord("day99x", "report15@2")
		if time.Sleep(time.Minute); len(env.shards()) != stored || env.shardsWith("day15x") > 0 {
			t.Errorf("%d values became %d", stored, len(env.shards()))
		}
	})
}

func TestAReindexReplacesAllBlocks_N9(t *testing.T) {
	t.Parallel()
	for name, largeIndex := range map[string]int{"by shards": 16, "by a snapshot": 1000} {
		t.Run(name, func(t *testing.T) {
			withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
				before := env.blocks()
				env.opts.largeIndex, env.opts.newModel = largeIndex, true
				env.restart()

				c.found("report")
				c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model + "/next"}))
				time.Sleep(time.Minute)
				env.restart()

				for block := range env.blocks() {
					if before[block] != "" {
						t.Fatalf("block %s of the previous generation is left", block)
					}
				}
				if c.wantWord("day15x", "report15@1"); env.faults.count("Chunks") > 0 {
					t.Error("the new index is not stored")
				}

				c.do(c.rollBack())
				time.Sleep(time.Minute)
				c.wantWord("day15x", "report15@1")
			})
		})
	}
}

func (env *testEnv) hasPages() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(env.shards())), isPage)
}

func TestPagedShardsAreConvertedOnceTheUpgradeIsFinished_N9(t *testing.T) {
	t.Parallel()
	opts := reportOptions
	opts.format, opts.indexBytes = kb.FormatEighth, 1<<30

	withReports(t, opts, func(t *testing.T, env *testEnv, c *client) {
		env.createKB("empty")
		want := c.answer("with pages", asking(searchCall("walrus lantern", 0)))

		ctx, cancel := c.timeout(10 * time.Minute)
		defer cancel()
		if env.grains.ConvertShards(ctx); len(env.blocks()) > 0 {
			t.Fatal("the previous release cannot read blocks")
		}

		env.opts.format = kb.FormatNinth
		env.restart()
		env.grains.ConvertShards(t.Context())
		time.Sleep(time.Second)

		calls, loaded := env.faults.count("Passages")+env.faults.count("Chunks"), env.memory.Stats().Indexes
		if env.hasPages() || calls > 0 || loaded > 0 {
			t.Errorf("has pages: %v; %d calls for vectors or rows; %d indexes in memory", env.hasPages(), calls, loaded)
		}

		got := c.answer("with blocks", asking(searchCall("walrus lantern", 0)))
		if !proto.Equal(got, want) || c.inPlaceChunks() != reports*chunksPerReport {
			t.Errorf("with %d chunks in place, the answer is\n%v\ninstead of\n%v", c.inPlaceChunks(), got, want)
		}
	})
}

// The nodes of a cluster do not learn at the same moment that an upgrade is finished.
func TestANodeThatLagsInTheUpgradeKeepsShardsInBlocks_N9(t *testing.T) {
	t.Parallel()
	withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
		env.opts.format = kb.FormatEighth
		env.restart()

		c.version("report15", reportText(99))
		time.Sleep(time.Minute)
		c.wantWord("day14x", "report14@1")
		c.wantWord("day16x", "report16@1")
		if env.shardsWith("day99x") != 1 || env.hasPages() || env.faults.count("Chunks") > 0 {
			t.Errorf("the shards are %v, after %d reads of rows", env.shardHeads(), env.faults.count("Chunks"))
		}
	})
}
