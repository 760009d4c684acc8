package actors_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// wantPoints lets after pass, and checks the number of points in the vector store.
func wantPoints(t *testing.T, what string, got func() int, after time.Duration, want int) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if n := got(); n != want {
		t.Errorf("%s: %d points, want %d", what, n, want)
	}
}

// A9, C5: with an external vector store, hybrid search works, also after a restart, and deletion leaves no
// points.
func TestExternalVectorStore_A9(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{externalVectors: true, waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("a", page("alpha", 3))
		c.mustAdd("b", page("beta", 2))
		c.ready("a")
		c.ready("b")
		for _, when := range []string{"at first", "after a restart"} {
			r, err := c.search("alpha")
			if err != nil || r.GetFallbackUsed() != "" || len(r.GetHits()) != 5 ||
				!r.GetHits()[0].GetParts().GetHasVector() {
				t.Errorf("%s: %v, %v", when, r, err)
			}
			env.restart()
			c.t = env.t
		}
		wantPoints(t, "of both", env.points.Len, 0, 5)
		c.mustAdd("a", page("gamma", 4))
		c.waitFor("a", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		c.wantFound("gamma", "a@2", "b@1")
		wantPoints(t, "a former version goes later", env.points.Len, kb.OrphanGracePeriod-time.Minute, 9)
		wantPoints(t, "and then it is gone", env.points.Len, 2*time.Minute, 6)
		if err := c.remove("a"); err != nil {
			t.Fatal(err)
		}
		wantPoints(t, "of a deleted document", env.points.Len, time.Minute, 2)
		if n := len(env.receipts()); n != 1 {
			t.Errorf("%d receipts", n)
		}
		if err := c.deleteKB(); err != nil {
			t.Fatal(err)
		}
		wantPoints(t, "of a deleted knowledge base", env.points.Len, time.Minute, 0)
	})
}

// E3: while the vector store is down, searches fall back to keywords and report it. Documents wait
// indefinitely, and no receipt is issued for points that still exist.
func TestVectorStoreOutage_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{externalVectors: true, waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("there", page("alpha", 2))
		c.ready("there")
		away := func(op, func() error) error {
			return &storeapi.VectorStoreError{Reason: storeapi.ReasonVectorsUnavailable, Message: "away"}
		}
		for _, name := range []string{"PutPoints", "NearestPoints", "DeletePoints"} {
			env.faults.on(name, away)
		}
		c.mustAdd("waits", page("beta", 2))
		time.Sleep(6 * time.Hour) // ten attempts would be exhausted within two hours
		d, err := c.get("waits")
		if err != nil || !d.GetKeywordSearchable() || d.GetError().GetReason() != storeapi.ReasonVectorsUnavailable {
			t.Errorf("after 6 hours: %v, %v", d, err)
		}
		r, err := c.search("beta")
		if err != nil || r.GetFallbackUsed() != "keyword_search" || r.GetMessage() == "" || len(r.GetHits()) != 2 {
			t.Errorf("meanwhile: %v, %v", r, err)
		}
		if err := c.remove("there"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		c.wantFound("alpha")
		if n := len(env.receipts()); n != 0 {
			t.Errorf("%d receipts of what is still there", n)
		}
		for _, name := range []string{"PutPoints", "NearestPoints", "DeletePoints"} {
			env.faults.on(name, nil)
		}
		c.ready("waits")
		r, err = c.search("beta")
		if err != nil || r.GetFallbackUsed() != "" || !r.GetHits()[0].GetParts().GetHasVector() {
			t.Errorf("afterwards: %v, %v", r, err)
		}
		wantPoints(t, "afterwards", env.points.Len, time.Minute, 2)
		if n := len(env.receipts()); n != 1 {
			t.Errorf("%d receipts", n)
		}
	})
}

// INV8: the vector store has no fence. Late writes of a previous owner are never found, and are removed.
func TestLateVectorsOfAPreviousOwnerAreNeverFound_INV8(t *testing.T) {
	t.Parallel()
	withClusterVectors(t, kb.VectorsQdrant, func(t *testing.T, tc *testCluster, a, b *peer) {
		a.createKB("notes")
		late := a.faults.holdIgnoringContext("PutPoints", nil)
		a.kb("notes").mustAdd("doc", page("alpha", 3))
		<-late.entered
		handOver(t, tc, a, b, time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.grains.Waker().Run(ctx)
		c := b.kb("notes")
		c.ready("doc")
		c.mustAdd("doc", page("beta", 2))
		c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		c.mustAdd("other", page("gamma", 1))
		c.ready("other")
		if err := c.remove("other"); err != nil {
			t.Fatal(err)
		}
		wantPoints(t, "both versions", tc.points.Len, time.Minute, 5)
		wantPoints(t, "the last version", tc.points.Len, kb.OrphanGracePeriod, 2)
		if err := c.remove("doc"); err != nil {
			t.Fatal(err)
		}
		wantPoints(t, "none", tc.points.Len, time.Minute, 0)
		late.release()
		wantPoints(t, "those that came late", tc.points.Len, time.Second, 3)
		c.wantFound("alpha")
		wantPoints(t, "none again", tc.points.Len, kb.OrphanGracePeriod, 0)
	})
}

// moveVectors moves the vectors to another store, and waits until searches use it.
func (c *client) moveVectors(vectors string) {
	c.t.Helper()
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Rebuild{
				Rebuild: &granaryv1.RebuildKnowledgeBaseRequest{Vectors: vectors},
			},
		},
	)
	if err != nil {
		c.t.Fatalf("move to %s: %v", vectors, err)
	}
	for range 1000 {
		if k, err := c.describe(); err == nil && k.GetGenerations()[0].GetVectors() == vectors {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("never moved to %s", vectors)
}

// A9, N1: vectors move to an external store and back during searches, without re-embedding and without
// leftovers.
func TestVectorsMoveBetweenStores_A9(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{externalVectors: true, waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("a", page("alpha", 3))
		c.mustAdd("b", page("beta", 2))
		c.ready("a")
		c.ready("b")
		before, err := c.search("alpha")
		if err != nil {
			t.Fatal(err)
		}
		embedded := env.faults.count("passages")
		for i, place := range []string{"embedded", "qdrant", "embedded"} {
			c.moveVectors(place)
			asked := env.faults.count("NearestPoints")
			r, err := c.search("alpha")
			if err != nil || r.GetFallbackUsed() != "" || len(r.GetHits()) != len(before.GetHits())+i ||
				!r.GetHits()[0].GetParts().GetHasVector() {
				t.Errorf("%s: %d hits, %q, %v", place, len(r.GetHits()), r.GetFallbackUsed(), err)
			}
			if there := env.faults.count("NearestPoints") > asked; there != (place == "qdrant") {
				t.Errorf("%s: asked the store of vectors: %v", place, there)
			}
			if i == 2 {
				break
			}
			c.mustAdd("new"+place, page(place, 1))
			c.ready("new" + place)
			embedded++
		}
		if n := env.faults.count("passages"); n != embedded {
			t.Errorf("%d passages were embedded again", n-embedded)
		}
		wantPoints(t, "a way back", env.points.Len, time.Hour, 7)
		wantPoints(t, "of what was there", env.points.Len, 26*time.Hour, 0)
	})
}
