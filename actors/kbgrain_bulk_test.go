package actors_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func noteText(i int) string { return fmt.Sprintf("the note of day%dx", i) }

// loadNotes adds notes in one call, waits until they are ready, and returns their sources.
func (c *client) loadNotes(n int) (blobs []string) {
	c.t.Helper()
	each := &nodev1.AddEach{}
	for i := range n {
		add := c.addCall(fmt.Sprint("note", i), noteText(i)).GetAddDocument()
		each.Documents = append(each.Documents, add)
		blobs = append(blobs, add.GetSource().GetBlob())
	}

	_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddEach{AddEach: each}})
	c.do(err)
	for i := range n {
		c.ready(fmt.Sprint("note", i))
	}
	return blobs
}

// wantAtMost checks how often work causes each of some operations.
func (env *testEnv) wantAtMost(limit int, operations []string, work func()) {
	env.t.Helper()
	before := make(map[string]int)
	for _, name := range operations {
		before[name] = env.faults.count(name)
	}

	work()
	for _, name := range operations {
		if n := env.faults.count(name) - before[name]; n > limit {
			env.t.Errorf("%d operations %s, want at most %d", n, name, limit)
		}
	}
}

func (c *client) awaitPromotion() {
	c.t.Helper()
	c.generations("promoted", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
		return all[former] != nil
	})
}

func TestAReindexSharesCommitsAndEmbeddingCalls_P18(t *testing.T) {
	t.Parallel()
	const notes = 150
	operations := []string{"Append", "Passages", "PutVectors", "PutChunks", "AddAttempts", "Chunks", "OpenBlob"}

	for name, test := range map[string]struct{ external, replaced, rechunk bool }{
		"to a new model":              {},
		"with rechunking":             {rechunk: true},
		"in an external vector store": {external: true},
		"without the previous model":  {replaced: true},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(
				t,
				envOptions{children: 2, slots: 8, externalVectors: test.external},
				func(t *testing.T, env *testEnv) {
					c := env.createKB("notes")
					c.loadNotes(notes)
					c.mustAdd("large", page("swordfish", 50))
					c.mustAdd("refused", unembeddable)
					c.ready("large")
					c.ready("refused")

					want := model
					if !test.rechunk {
						env.opts.newModel, env.opts.replacedModel, want = !test.replaced, test.replaced, nextModel
						env.restart()
					}
					env.wantAtMost(notes/6, operations, func() {
						if test.rechunk {
							c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
							c.awaitPromotion()
						}
						c.serves(want)
					})

					if n := env.countEvents("notes", "document.built"); n != notes+2 {
						t.Errorf("%d documents were built", n)
					}
					if d := c.ready("refused"); len(d.GetWarnings()) != 1 {
						t.Errorf("the warnings are %q", d.GetWarnings())
					}
					for _, i := range []int{0, notes / 2, notes - 1} {
						c.wantNearest(noteText(i))
					}
				},
			)
		})
	}
}

func TestOneBadDocumentDoesNotFailItsReindexBatch_P18(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 2, slots: 8}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.loadNotes(60)
		env.faults.on("Parse", func(o op, do func() error) error {
			if strings.Contains(o.text, "day7x") {
				return &pipeline.Error{Stage: "parse", Reason: "MALFORMED", Message: "broken"}
			}
			return do()
		})

		env.wantAtMost(15, []string{"Append", "PutChunks"}, func() {
			c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
			c.awaitPromotion()
		})
		kept := c.currentState().GetGenerations()[0].GetKept()
		if len(kept) != 1 || !strings.HasSuffix(kept[0].GetDocument(), "/note7") {
			t.Errorf("these documents kept their chunks: %v", kept)
		}
		c.wantNotes(0, 60)
	})
}

func TestAReindexFallsBackToSingleBuildsIfItsBatchesKeepFailing_P18(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 2, slots: 8}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.loadNotes(40)
		env.faults.on("AddAttempts", func(op, func() error) error { return storeapi.ErrUnavailable })

		c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
		time.Sleep(time.Hour)
		c.awaitPromotion()
		c.wantNotes(0, 40)
	})
}

// No chunk of a deleted or replaced document outlives the batch that was rebuilding it, however the batch ends.
func TestDocumentsChangeWhileTheirReindexBatchRuns_P18_I3(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testEnv, *heldOp){
		"goes on": func(_ *testEnv, h *heldOp) { h.release() },
		"fails":   func(_ *testEnv, h *heldOp) { h.fail(storeapi.ErrUnavailable) },
		"crashes": func(env *testEnv, _ *heldOp) { env.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{children: 4, slots: 8, waker: true}, func(t *testing.T, env *testEnv) {
				const notes = 50
				c := env.createKB("notes")
				c.loadNotes(notes)

				// The batch has stored its new chunks, and looks up their vectors.
				reading := env.faults.holdIgnoringContext("VectorsByHash", nil)
				c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
				<-reading.entered
				for i := range notes / 10 {
					c.do(c.remove(fmt.Sprint("note", 10*i)))
				}
				c.mustAdd("note1", "replaced by a walrus")
				if name == "crashes" {
					go func() { time.Sleep(time.Second); reading.fail(storeapi.ErrUnavailable) }()
				}
				end(env, reading)

				env.skipIdleTime(48 * time.Hour) // the previous generation ends
				c.wantNotes(0, notes, 0, 1, 10, 20, 30, 40)
				c.wantWord("walrus", "note1@2")
				state := c.currentState()
				if n := env.countChunkRows(
					state.GetUid(),
				); n != notes-notes/10 ||
					state.GetGenerations()[0].GetNumber() == 0 {
					t.Errorf("%d chunks are stored, in the generations %v", n, state.GetGenerations())
				}
				if n := len(env.receipts()); n != notes/10 {
					t.Errorf("%d receipts", n)
				}
			})
		})
	}
}

func TestAMassDeletionSharesItsStoreCallsAndCountsEachDocument_P18_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4, slots: 8}, func(t *testing.T, env *testEnv) {
		const notes = 200
		c := env.createKB("notes")
		blobs := c.loadNotes(notes)
		c.mustAdd("twin", noteText(5)) // shares its vector
		c.ready("twin")

		operations := []string{"Append", "CountAttempts", "DeleteAttempts", "DeleteBlob", "PurgeDeleted"}
		env.wantAtMost(6, operations, func() {
			_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchChange{
				BatchChange: &granaryv1.BatchChangeDocumentsRequest{
					Filter: &granaryv1.DocumentFilter{},
					Action: granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE,
				},
			}})
			c.do(err)
			time.Sleep(time.Minute)
		})

		uid := c.currentState().GetUid()
		if n := env.countChunkRows(uid) + env.countVectors(uid) + env.countBlobs(blobs); n != 0 {
			t.Errorf("%d chunks, vectors and sources are left", n)
		}

		receipts, vectors := env.receipts(), int64(0)
		isMiscounted := func(r kb.Receipt) bool { return r.Counts.Chunks != 1 || r.Counts.Blobs != 1 || r.Counts.Vectors > 1 }
		for _, r := range receipts {
			vectors += r.Counts.Vectors
		}
		if len(receipts) != notes+1 || vectors != notes || slices.ContainsFunc(receipts, isMiscounted) {
			t.Errorf("%d receipts count %d vectors: %+v", len(receipts), vectors, receipts)
		}
	})
}
