//go:build unix

package node_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// qdrantLoad adds, erases and searches documents of one knowledge base, and checks what the server says about them.
type qdrantLoad struct {
	*testing.T
	*nodetest.Clients
	qdrant *qdranttest.Cluster
	kb     string

	ready, pending, erasing []string // ids of documents
	searches, fallbacks     int
	receipts                int
}

func (l *qdrantLoad) name(id string) string { return "knowledgeBases/" + l.kb + "/documents/" + id }

// step may meet the end of the test, and then does less.
func (l *qdrantLoad) step(ctx context.Context, i int) {
	// A search returns at most 100 hits.
	if id := fmt.Sprint(l.kb, "-", i); len(l.ready)+len(l.pending) < 40 {
		_, err := l.Documents.CreateDocument(ctx, &v1.CreateDocumentRequest{
			Spec:   &v1.DocumentSpec{KnowledgeBase: l.kb, DocumentId: id},
			Source: &v1.CreateDocumentRequest_Text{Text: fmt.Sprintf("Pump %d needs oil.", i)},
		})
		l.expectNoError(err)
		l.pending = append(l.pending, id)
	}
	if i%3 == 0 && len(l.ready) > 10 {
		_, err := l.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: l.name(l.ready[0])})
		l.expectNoError(err)
		l.erasing, l.ready = append(l.erasing, l.ready[0]), l.ready[1:]
	}

	l.follow(ctx)
	l.search(ctx, i)
}

func (l *qdrantLoad) expectNoError(err error) {
	l.Helper()
	if err != nil {
		l.Error(err)
	}
}

// follow notes the documents that have become ready, and looks for the vectors of those that have got a receipt.
func (l *qdrantLoad) follow(ctx context.Context) {
	l.pending = slices.DeleteFunc(l.pending, func(id string) bool {
		d, err := l.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: l.name(id)})
		l.expectNoError(err)

		isReady := d.GetDocument().GetState() == v1.DocumentState_DOCUMENT_STATE_READY
		if isReady {
			l.ready = append(l.ready, id)
		}
		return isReady
	})

	l.erasing = slices.DeleteFunc(l.erasing, func(id string) bool {
		r, err := l.Erasures.ListErasureReceipts(ctx, &v1.ListErasureReceiptsRequest{Document: l.name(id)})
		if l.expectNoError(err); len(r.GetReceipts()) == 0 {
			return false
		}

		points, err := l.qdrant.Replicas(ctx, id)
		if err != nil {
			return false // a node has just gone down
		}
		if l.receipts++; slices.ContainsFunc(points, func(n int) bool { return n > 0 }) {
			l.Errorf("%s has a receipt, and the replicas have %v of its points", id, points)
		}
		return true
	})
}

// search asks for all documents, with words that none of them has.
func (l *qdrantLoad) search(ctx context.Context, i int) {
	r, err := l.Search.Search(ctx, &v1.SearchRequest{
		KnowledgeBase: l.kb,
		Query:         fmt.Sprint("lubricating a machine x", i),
		Retrieval: &v1.RetrievalConfig{
			Mode:      v1.SearchMode_SEARCH_MODE_VECTOR.Enum(),
			TopN:      new(int32(50)),
			MinScore:  new(0.0),
			Diversity: new(0.0),
		},
	})
	l.expectNoError(err)

	if l.searches++; r.GetFallbackUsed() != "" {
		l.fallbacks++
		return
	}
	for _, id := range l.ready {
		if !slices.ContainsFunc(r.GetHits(), func(h *v1.Hit) bool { return h.GetDocument() == l.name(id) }) {
			l.Errorf(
				"%s: a search lacks %s, and does not say so: %d hits",
				time.Now().Format(time.TimeOnly),
				id,
				len(r.GetHits()),
			)
			return
		}
	}
}

func TestEachNodeOfARealQdrantClusterFailsInTurn_A9_E3_E6(t *testing.T) {
	qdrant := qdranttest.RealCluster(t, 3)
	c := nodetest.StartCluster(t, pg.Database(t), 2, withQdrant(qdrant.Addr()), func(c *node.Config) {
		c.Qdrant.HTTPURL = qdrant.HTTPURL()
	})
	operator := c.Nodes[0].Operator

	var loads []*qdrantLoad
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer running.Wait()
	defer stop()
	for _, m := range c.Nodes {
		// Each node owns the knowledge base of one tenant, and they share the collections.
		tenant := "of-" + m.Name
		clients := nodetest.Dial(t, m.URL, c.Token(tenant, "admin"))
		l := &qdrantLoad{T: t, Clients: clients, qdrant: qdrant, kb: c.KBs(m, tenant, m.Name, 1)[0]}
		l.CreateKB(t, l.kb)
		loads = append(loads, l)
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				l.step(t.Context(), i)
				time.Sleep(300 * time.Millisecond)
			}
		})
	}

	awaitHealth := func(what string, reasons ...string) {
		t.Helper()
		began := time.Now()
		for got := healthReasons(t, c.Nodes[0].Server); ; got = healthReasons(t, c.Nodes[0].Server) {
			if len(reasons)+len(got) == 0 ||
				slices.ContainsFunc(got, func(r string) bool { return slices.Contains(reasons, r) }) {
				t.Logf("%s: %q after %v", what, got, time.Since(began).Round(time.Second))
				break
			}
			if time.Sleep(time.Second); time.Since(began) > 3*time.Minute {
				t.Fatalf("%s: the health is %q, want %q", what, got, reasons)
			}
		}

		time.Sleep(5 * time.Second) // the load goes on in that state
	}
	repair := func() {
		t.Helper()
		if problems := repairVectors(t, operator); len(problems) > 0 {
			t.Fatalf("the repair leaves %q", problems)
		}
		awaitHealth("repaired")
	}
	down := []string{"VECTOR_REPLICAS_DEAD", "VECTOR_SHARDS_UNAVAILABLE", "DEPENDENCY_AWAY"}

	awaitHealth("at first")
	for _, n := range qdrant.Nodes {
		qdrant.Kill(n)
		awaitHealth("killed", down...)
		qdrant.Start(n)
		awaitHealth("restarted")

		thaw := qdrant.Freeze(n)
		awaitHealth("frozen", down...)
		thaw()
		awaitHealth("thawed")

		qdrant.Kill(n)
		qdrant.Empty(n)
		qdrant.Start(n)
		awaitHealth("emptied", "VECTOR_COPIES_MISSING")
		repair()
	}

	// With two of three nodes down, some shard has no replica.
	qdrant.Kill(qdrant.Nodes[0])
	qdrant.Kill(qdrant.Nodes[1])
	awaitHealth("two are killed", "VECTOR_SHARDS_UNAVAILABLE")
	qdrant.Start(qdrant.Nodes[0])
	qdrant.Start(qdrant.Nodes[1])
	awaitHealth("both are restarted")

	// Two nodes lose their volumes, one after the other, and with them both copies of a shard.
	for _, n := range qdrant.Nodes[:2] {
		qdrant.Kill(n)
		qdrant.Empty(n)
		qdrant.Start(n)
	}
	awaitHealth("two are emptied", "VECTOR_SHARDS_UNAVAILABLE")
	repair()

	stop()
	running.Wait()
	for _, l := range loads {
		nodetest.Await(t, "all documents are ready or have receipts", func() bool {
			l.follow(t.Context())
			return len(l.pending)+len(l.erasing) == 0
		})
		fallbacks := l.fallbacks
		if l.search(t.Context(), -1); l.fallbacks > fallbacks || l.receipts == 0 {
			t.Errorf("%s still falls back to keyword search, or has no receipt", l.kb)
		}

		for _, id := range l.ready {
			points := ok(qdrant.Replicas(t.Context(), id))(t)
			if copies := len(slices.DeleteFunc(points, func(n int) bool { return n == 0 })); copies != 2 {
				t.Errorf("%s has %d copies", id, copies)
			}
		}
		t.Logf("%s: %d of %d searches fell back, %d receipts", l.kb, l.fallbacks, l.searches, l.receipts)
	}
}
