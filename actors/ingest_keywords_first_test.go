package actors_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// foundWithin waits until a query finds a version of a document.
func (c *client) foundWithin(limit time.Duration, query, version string) *granaryv1.SearchResponse {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		r, err := c.search(query)
		if err == nil && slices.Contains(documentsOf(r), version) {
			return r
		}
		if time.Since(began) > limit {
			c.t.Fatalf("%s is not found after %v: %v, %v", version, limit, documentsOf(r), err)
		}
	}
}

// slowEmbedder delays each embedding batch by d.
func (f *faults) slowEmbedder(d time.Duration) {
	f.on("Passages", func(o op, do func() error) error {
		if err := sleepCtx(o, d); err != nil {
			return err
		}
		return do()
	})
}

// K5: while the embedder hangs, a short document queued behind long ones is found by keyword immediately,
// in any knowledge base of the tenant. Responses count the pending documents, and all become READY in the
// end.
func TestKeywordSearchWorksWhileTheEmbedderHangs_K5(t *testing.T) {
	t.Parallel()
	for _, bases := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d knowledge bases", bases), func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) { // starter: 5 at a time
				goOn := env.faults.stall("Passages")
				var all []*client
				for i := range bases {
					c := env.createKB(fmt.Sprint("kb", i))
					for j := range 6 {
						c.mustAdd(fmt.Sprint("long", j), page(fmt.Sprint("long", i, j), 50))
					}
					all = append(all, c)
				}
				time.Sleep(10 * time.Second) // until the embedder is saturated
				c := all[bases-1]
				c.mustAdd("short", "the password is swordfish")
				c.foundWithin(time.Second, "swordfish", "short@1")
				synctest.Wait() // a search during its commit may still count it as pending
				r, err := c.search("swordfish")
				if err != nil {
					t.Fatal(err)
				}
				if env.faults.count("passages") != 0 {
					t.Fatal("something was embedded")
				}
				if on := r.GetOnTheWay(); on.GetNotFound() != 0 || on.GetFoundByWords() != 7 {
					t.Errorf("on the way: %v", on)
				}
				goOn()
				for _, c := range all {
					for j := range 6 {
						c.ready(fmt.Sprint("long", j))
					}
				}
				c.ready("short")
				if r, err := c.search("swordfish"); err != nil || r.GetOnTheWay() != nil {
					t.Errorf("in the end on the way: %v, %v", r.GetOnTheWay(), err)
				}
			})
		})
	}
}

// K5: with a concurrency of one, a long document yields between two batches, and no chunk is embedded
// twice.
func TestLongDocumentYieldsToKeywordIndexing_K5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		env.faults.slowEmbedder(500 * time.Millisecond)
		c.mustAdd("long", page("long", 400))
		time.Sleep(1200 * time.Millisecond)
		for i := range 3 {
			c.mustAdd(fmt.Sprint("short", i), fmt.Sprintf("the password is swordfish%d", i))
			c.foundWithin(time.Second, fmt.Sprintf("swordfish%d", i), fmt.Sprintf("short%d@1", i))
		}
		for i := range 3 {
			c.ready(fmt.Sprint("short", i))
		}
		if d := c.ready("long"); d.GetAttempts() != 1 {
			t.Errorf("%d attempts", d.GetAttempts())
		}
		if n := env.faults.count("passages"); n != 403 {
			t.Errorf("%d chunks were embedded, there are 403", n)
		}
	})
}

// K5: an update is not searchable until it has vectors, so it is embedded before new documents, which are
// already found by keyword.
func TestUpdateDoesNotWaitForLongDocuments_K5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", "the password is swordfish")
		c.ready("doc")
		env.faults.slowEmbedder(500 * time.Millisecond)
		for i := range 6 {
			c.mustAdd(fmt.Sprint("long", i), page(fmt.Sprint("long", i), 400))
		}
		time.Sleep(3 * time.Second)
		c.mustAdd("doc", "the password is marlin")
		if r, err := c.search("password"); err != nil || r.GetOnTheWay().GetNotFound() != 1 {
			t.Errorf("on the way: %v, %v", r.GetOnTheWay(), err)
		}
		c.foundWithin(2*time.Second, "marlin", "doc@2")
	})
}

// K5: an endless stream of slow fetches does not starve embedding.
func TestStreamOfDocumentsDoesNotStarveEmbedding_K5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 4}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		env.faults.on("Fetch", func(o op, do func() error) error {
			if err := sleepCtx(o, 10*time.Second); err != nil {
				return err
			}
			return do()
		})
		for i := range 200 {
			if err := c.addURL(fmt.Sprint("page", i), fmt.Sprintf("https://example.org/page%d", i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Minute)
		r, err := c.describe()
		if err != nil {
			t.Fatal(err)
		}
		if n := r.GetDocumentCounts(); n["READY"] < 80 || n["QUEUED"] == 0 {
			t.Errorf("after five minutes there are %v", n)
		}
	})
}

// A document also reports a wait reason when it waits for others in its own knowledge base.
func TestDocumentReportsWaitingWithinItsKnowledgeBase_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 2}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		h := env.faults.hold("Parse", nil)
		second := env.faults.holdIgnoringContext("PutChunks", nil)
		for i := range 3 {
			c.mustAdd(fmt.Sprint("doc", i), page(fmt.Sprint("doc", i), 1))
		}
		<-h.entered
		<-second.entered
		synctest.Wait()
		if d, err := c.get("doc2"); err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_QUEUED ||
			d.GetWaitReason() != apierror.ReasonConcurrencyLimit {
			t.Errorf("waits as %v, %v", d, err)
		}
		h.release()
		second.release()
		for i := range 3 {
			if d := c.ready(fmt.Sprint("doc", i)); d.GetWaitReason() != "" {
				t.Errorf("ended as %v", d)
			}
		}
	})
}
