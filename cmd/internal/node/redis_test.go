package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/redistest"
)

// startReranker starts a reranking service that prefers long texts and counts its requests.
func startReranker(t *testing.T) (url string, asked *atomic.Int64) {
	t.Helper()
	asked = new(atomic.Int64)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Texts []string }
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		asked.Add(1)
		var out []map[string]any
		for i, text := range q.Texts {
			out = append(out, map[string]any{"index": i, "score": 1 - 1/float64(1+len(text))})
		}
		_ = json.NewEncoder(w).Encode(out)
	}))
	t.Cleanup(server.Close)
	return server.URL, asked
}

// find searches, and returns the names of the documents found.
func find(t *testing.T, m *nodetest.Member, kb, question string) string {
	t.Helper()
	r, err := m.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: kb, Query: question})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, h := range r.GetHits() {
		names = append(names, h.GetDisplayName())
	}
	return strings.Join(names, " ")
}

// sharedCacheHits returns a node's cache hits in Redis.
func sharedCacheHits(t *testing.T, m *nodetest.Member, kind string) float64 {
	t.Helper()
	return m.Metrics(t).Sum("granary_cache_hits_total", `level="redis"`, fmt.Sprintf("kind=%q", kind))
}

// Two nodes share cached results, never serve one from before a write, and keep working when Redis is
// killed.
func TestNodesShareACacheInRedis_D1_D2_I2(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.Options{})
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte(server.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	url, reranked := startReranker(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, func(cfg *node.Config) {
		// The machine may be busy, and this test is not about time.
		cfg.Redis = node.RedisConfig{
			Addresses:    []string{server.Addr()},
			PasswordFile: password,
			Timeout:      20 * time.Second,
		}
		cfg.Rerank = node.RerankConfig{Provider: "tei", URL: url, Timeout: 20 * time.Second}
	})
	n1, n2 := c.Nodes[0], c.Nodes[1]
	first, second := c.KBs(n1, "dev", "first", 1)[0], c.KBs(n2, "dev", "second", 1)[0]
	for _, kb := range []string{first, second} {
		n1.CreateKB(t, kb)
		for _, name := range []string{"one", "two"} {
			n1.Settle(
				t,
				n1.AddText(t, kb, name, "The xylophone canary sings in the cellar of house "+name+".").GetName(),
			)
		}
	}
	db := server.Client()
	defer db.Close()
	in := func(pattern string) int {
		keys, err := db.Keys(t.Context(), pattern).Result()
		if err != nil {
			t.Fatal(err)
		}
		return len(keys)
	}

	const question = "where does the xylophone canary sing?"
	want := find(t, n1, first, question)
	nodetest.Await(t, "the question and its answer are in Redis", func() bool {
		return in("*:questions:dev:*") > 0 && in("*:answers:dev:"+first+":*") > 0
	})
	find(t, n1, second, question)
	if sharedCacheHits(t, n2, "questions") == 0 {
		t.Error("a question that one node embedded was embedded again by the other")
	}
	dump := server.Dump(t)
	for _, secret := range []string{"canary", "xylophone", "cellar"} {
		if bytes.Contains(dump, []byte(secret)) {
			t.Errorf("%s can be read in Redis", secret)
		}
	}

	// The next owner's memory cache is empty, and a write invalidates everything.
	before := reranked.Load()
	if err := relocate(t, n1, "dev", "n2"); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "n2 answers by what n1 found", func() bool {
		if got := find(t, n1, first, question); got != want {
			t.Fatalf("found %q, want %q", got, want)
		}
		return sharedCacheHits(t, n2, "answers") > 0
	})
	if n := reranked.Load() - before; n != 0 {
		t.Errorf("reranked %d times more", n)
	}
	for i := range 5 {
		name := fmt.Sprint("new-", i)
		n2.Settle(
			t,
			n2.AddText(
				t,
				first,
				name,
				"Where does the xylophone canary sing? In the attic "+strings.Repeat("and on the roof ", i),
			).GetName(),
		)
		for _, m := range c.Nodes {
			if got := find(t, m, first, question); !strings.Contains(got, name) {
				t.Errorf("%s finds %q after %s was added", m.Name, got, name)
			}
		}
	}

	t.Run("invalidated", func(t *testing.T) { checkInvalidation(t, c, first, question, reranked, in) })
	t.Run("killed", func(t *testing.T) { checkRedisOutage(t, c, server, first, in) })
}

// checkInvalidation drops the cache through one node, and checks the other node and Redis.
func checkInvalidation(
	t *testing.T,
	c *nodetest.Cluster,
	kb, question string,
	reranked *atomic.Int64,
	in func(string) int,
) {
	n1, n2 := c.Nodes[0], c.Nodes[1]
	find(t, n1, kb, question)
	before := reranked.Load()
	find(t, n1, kb, question)
	if reranked.Load() != before {
		t.Error("not cached")
	}
	r, err := n1.Operator.Cluster.InvalidateCache(t.Context(), &granaryv1.InvalidateCacheRequest{
		Pattern: "answers/" + kb[:4] + "*",
		Tenant:  "dev",
	})
	if err != nil || len(r.GetNodes()) != 2 || len(r.GetUnreachableNodes()) != 0 || r.GetValueCount() == 0 ||
		r.GetSharedCache() != granaryv1.SharedCacheState_SHARED_CACHE_STATE_DROPPED {
		t.Errorf("%v, %v", r, err)
	}
	if in("*:answers:dev:"+kb+":*") != 0 || in("*:questions:*") == 0 {
		t.Error("the wrong values are left in Redis")
	}
	if find(t, n2, kb, question); reranked.Load() != before+1 {
		t.Errorf("reranked %d times after all was dropped", reranked.Load()-before)
	}
	n2.Actors.Cut()
	defer n2.Actors.Mend()
	r, err = n1.Operator.Cluster.InvalidateCache(t.Context(), &granaryv1.InvalidateCacheRequest{})
	if err != nil || len(r.GetNodes()) != 1 || len(r.GetUnreachableNodes()) != 1 ||
		r.GetUnreachableNodes()[0] != "nodes/n2" {
		t.Errorf("with a node cut off: %v, %v", r, err)
	}
}

// checkRedisOutage kills and restarts Redis during searches.
func checkRedisOutage(t *testing.T, c *nodetest.Cluster, server *redistest.Server, kb string, in func(string) int) {
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	var asked atomic.Int64
	for i, m := range c.Nodes {
		all.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				r, err := m.Search.Search(ctx, &granaryv1.SearchRequest{
					KnowledgeBase: kb,
					Query:         fmt.Sprintf("canary %d of %d", n, i),
				})
				if ctx.Err() == nil && (err != nil || len(r.GetHits()) == 0 || r.GetFallbackUsed() != "") {
					t.Errorf("%v, %v", r, err)
				}
				asked.Add(1)
			}
		})
	}
	more := func(what string) {
		t.Helper()
		had := asked.Load()
		nodetest.Await(t, "searches are answered "+what, func() bool { return asked.Load() > had+20 })
	}
	more("with Redis")
	server.Kill()
	more("without Redis")
	r, err := c.Nodes[0].Operator.Cluster.InvalidateCache(
		t.Context(),
		&granaryv1.InvalidateCacheRequest{Pattern: "questions"},
	)
	if err != nil || r.GetSharedCache() != granaryv1.SharedCacheState_SHARED_CACHE_STATE_UNREACHABLE {
		t.Errorf("dropped by a dead Redis: %v, %v", r, err)
	}
	if err := server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "Redis is used again", func() bool { return in("*:questions:*") > 0 })
	more("with Redis again")
}
