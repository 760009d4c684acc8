package actors_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/testkit/testsize"
)

// Documents that still wait for their erasure when their knowledge base is deleted get one receipt each, with their
// counts, whichever operation of the store the node crashes in.
func TestDeletingAKnowledgeBaseLosesNoReceiptOfItsDocuments_I3(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		for n, done := 1, false; !done; n += testsize.Of(1, 5) {
			if n > maxDeletionSteps {
				t.Fatalf("a deletion takes more than %d operations", maxDeletionSteps)
			}
			t.Run(fmt.Sprintf("operation %d late=%v", n, late), func(t *testing.T) {
				withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
					done = pendingErasuresWithCrash(t, env, n, late)
				})
			})
		}
	}
}

// pendingErasuresWithCrash reports whether the deletion was over before the crash.
func pendingErasuresWithCrash(t *testing.T, env *testEnv, n int, late bool) (over bool) {
	c := env.kb("notes")
	created, err := c.create()
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"alpha", "beta", "gamma"} {
		c.mustAdd(id, page(id, 3))
		c.ready(id)
	}
	synctest.Wait()

	// One document is in the eraser's batch, and one in its queue.
	counting := env.faults.hold("CountAttempts", nil)
	for _, id := range []string{"alpha", "beta"} {
		if err := c.remove(id); err != nil {
			t.Fatal(err)
		}
		<-counting.entered
	}

	env.faults.crashAt(n, late)
	deleted := c.deleteKB()
	time.Sleep(time.Minute)
	counting.release()
	synctest.Wait()
	over = !env.faults.hasCrashed()

	env.crash()
	isAcknowledged := deleted == nil
	if !isAcknowledged {
		if err := c.deleteKB(); err != nil && !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("delete again: %v", err)
		}
	}
	time.Sleep(time.Minute) // the waker finds what is left
	synctest.Wait()

	counts := make(map[string][]kb.ErasureCounts)
	for _, r := range env.receipts() {
		if r.UID == created.GetUid() {
			r.Counts.CachedChunks = 0
			counts[r.Target] = append(counts[r.Target], r.Counts)
		}
	}
	want := kb.ErasureCounts{Documents: 1, Chunks: 3, Vectors: 3, Blobs: 1}
	for _, id := range []string{"alpha", "beta"} {
		if got := counts["knowledgeBases/notes/documents/"+id]; len(got) != 1 || got[0] != want {
			t.Errorf("the receipts of %s count %+v, want one with %+v", id, got, want)
		}
	}
	if len(counts) != 3 || len(counts["knowledgeBases/notes"]) != 1 {
		t.Errorf("want receipts for the two documents and the knowledge base: %+v", counts)
	}
	return over
}
