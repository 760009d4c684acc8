package actors_test

import (
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func checkCall(repair bool) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Check{Check: &granaryv1.CheckKnowledgeBaseRequest{Repair: repair}},
	}
}

func (c *client) check(repair bool) *granaryv1.CheckKnowledgeBaseResponse {
	c.t.Helper()
	r, err := c.call(checkCall(repair))
	if err != nil {
		c.t.Fatalf("check: %v", err)
	}
	return r.GetChecked()
}

// E3: a repair rewrites lost vectors without re-embedding, and removes orphans. Chunks that the embedder
// rejected do not count as missing.
func TestACheckFindsAndRepairs_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{externalVectors: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("whole", page("alpha", 3))
		c.mustAdd("lost", page("beta", 2)+page(unembeddable, 1))
		c.mustAdd("old", page("gamma", 4))
		for _, id := range []string{"whole", "lost", "old"} {
			c.ready(id)
		}
		if got := c.check(
			false,
		); !proto.Equal(
			got,
			&granaryv1.CheckKnowledgeBaseResponse{Vectors: "qdrant", Documents: 3, Chunks: 10},
		) {
			t.Errorf("when all is well: %v", got)
		}
		c.mustAdd("old", page("delta", 1))
		c.waitFor("old", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		scope := storeapi.Scope{Tenant: tenant, UID: func() string { k, _ := c.describe(); return k.GetUid() }()}
		if err := env.points.EraseDocumentPoints(t.Context(), scope, []string{"lost"}); err != nil {
			t.Fatal(err)
		}
		embedded := env.faults.count("passages")
		if got := c.check(false); !proto.Equal(got, &granaryv1.CheckKnowledgeBaseResponse{
			Vectors:          "qdrant",
			Documents:        3,
			Chunks:           7,
			MissingChunks:    2,
			MissingDocuments: 1,
			Missing:          []string{"lost"},
			LeftOverChunks:   4,
		}) {
			t.Errorf("when some are lost: %v", got)
		}
		if got := c.check(
			true,
		); !proto.Equal(
			got,
			&granaryv1.CheckKnowledgeBaseResponse{
				Vectors:       "qdrant",
				Documents:     3,
				Chunks:        7,
				WrittenChunks: 2,
				RemovedChunks: 4,
			},
		) {
			t.Errorf("repaired: %v", got)
		}
		if n := env.faults.count("passages"); n != embedded || env.points.Len() != 6 {
			t.Errorf("embedded %d passages again, %d points", n-embedded, env.points.Len())
		}
		env.faults.on("AttemptPoints", func(op, func() error) error {
			return &storeapi.VectorStoreError{Reason: storeapi.ReasonVectorsUnavailable, Message: "away"}
		})
		_, err := c.call(checkCall(false))
		wantUnavailable(t, "without the store", err, apierror.ReasonUnavailable)
	})
}

// E3, N1: a repair deletes the vectors of unused models, which must not include a model that came into use meanwhile.
func TestRepairKeepsVectorsOfConcurrentReindex_E3(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"AttemptPoints", "DeletePoints"} {
		t.Run(step, func(t *testing.T) {
			withEnv(t, envOptions{newModel: true, externalVectors: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 3))
				c.ready("doc")
				c.mustAdd("doc", page("beta", 2)) // orphans the first version
				c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })

				held := env.faults.hold(step, nil)
				var repair sync.WaitGroup
				repair.Go(func() {
					if got := c.check(true); got.GetRemovedChunks() != 3 {
						t.Errorf("repair: %v, want 3 removed chunks", got)
					}
				})
				<-held.entered
				if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				held.release()
				repair.Wait()

				c.serves(model)
				if got := c.check(false); got.GetChunks() != 4 || got.GetMissingChunks() != 0 {
					t.Errorf("after the reindex: %v, want 2 chunks for each model", got)
				}
			})
		})
	}
}

// E3, N1: generations share the chunks of a document, and the vector store deletes them for all models at once.
func TestRepairKeepsVectorsOfOtherGeneration_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true, externalVectors: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		var attempt storeapi.Attempt
		c.mustAdd("doc", page("alpha", 3))
		c.ready("doc")
		if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model}); err != nil {
			t.Fatal(err)
		}
		c.serves(model)
		k, _ := c.describe()
		attempt.Scope, attempt.Document = storeapi.Scope{Tenant: tenant, UID: k.GetUid()}, "doc"
		counts, _ := env.points.AttemptPoints(t.Context(), attempt.Scope, model)
		for attempt.ID = range counts {
			if err := env.points.PutPoints(
				t.Context(),
				attempt,
				model,
				[]storeapi.Point{{Ordinal: 3, Vectors: [][]float32{{1}}}},
			); err != nil {
				t.Fatal(err)
			}
		}
		if n := env.points.Len(); n != 7 {
			t.Fatalf("%d points, want 3 for each model and a surplus one", n)
		}

		c.check(true)
		if got := c.check(false); got.GetMissingChunks() != 0 || env.points.Len() != 6 {
			t.Errorf("after the repair: %v with %d points, want 3 for each model", got, env.points.Len())
		}
	})
}

func TestEmbeddedVectorsNeedNoCheck(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 3))
		c.ready("doc")
		if got := c.check(true); !proto.Equal(got, &granaryv1.CheckKnowledgeBaseResponse{Vectors: "embedded"}) {
			t.Errorf("%v", got)
		}
	})
}

// I3: a repair must not write the vectors of a document back after its erasure receipt.
func TestRepairDoesNotUndoErasure_I3(t *testing.T) {
	t.Parallel()
	erasures := map[string]func(*client) error{
		"document":       func(c *client) error { return c.remove("doc") },
		"knowledge base": (*client).deleteKB,
	}
	for target, erase := range erasures {
		for _, step := range []string{"AttemptPoints", "PutPoints"} {
			t.Run(target+"/"+step, func(t *testing.T) {
				withEnv(t, envOptions{externalVectors: true}, func(t *testing.T, env *testEnv) {
					c := env.createKB("notes")
					c.mustAdd("doc", page("alpha", 3))
					c.ready("doc")
					if err := env.points.EraseTenantPoints(t.Context(), tenant); err != nil {
						t.Fatal(err)
					}

					held := env.faults.holdIgnoringContext(step, nil)
					var repair sync.WaitGroup
					repair.Go(func() { _, _ = c.call(checkCall(true)) }) // it may fail because of the erasure
					<-held.entered
					if err := erase(c); err != nil {
						t.Fatal(err)
					}
					time.Sleep(5 * time.Second)
					held.release()
					repair.Wait()

					wantPoints(t, "after the erasure", env.points.Len, time.Minute, 0)
					if n := len(env.receipts()); n != 1 {
						t.Errorf("%d receipts, want 1", n)
					}
				})
			})
		}
	}
}
