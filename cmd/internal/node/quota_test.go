package node_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func withTier(tier string) func(*node.Config) { return func(c *node.Config) { c.Tier = tier } }

// outcomes counts the results of one tenant's calls.
type outcomes struct {
	client   http.Client
	ok       atomic.Int64
	counted  atomic.Int64 // calls that used a token
	refused  atomic.Int64
	unserved atomic.Int64
}

// call asks for the tenant through one node, and returns the HTTP status, or 0. It has no timeout, because
// a call that the client gives up would spend a token that the test cannot count.
func (o *outcomes) call(ctx context.Context, s *nodetest.Server) int {
	req, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		s.URL+"/granary.v1.KnowledgeBaseService/ListKnowledgeBases",
		strings.NewReader("{}"),
	)
	if err != nil {
		return 0
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+s.Token)
	res, err := o.client.Do(req)
	if err != nil {
		o.unserved.Add(1)
		return 0
	}
	_, _ = io.Copy(io.Discard, res.Body)
	_ = res.Body.Close()
	switch res.StatusCode {
	case http.StatusTooManyRequests:
		o.refused.Add(1)
		return res.StatusCode
	case http.StatusOK:
		o.ok.Add(1)
	default:
		o.unserved.Add(1)
	}
	if res.Header.Get("RateLimit") != "" {
		o.counted.Add(1)
	}
	return res.StatusCode
}

// sameHour returns a function that skips the test if the hour has changed.
func sameHour(t *testing.T) func() {
	hour := time.Now().UTC().Truncate(time.Hour)
	return func() {
		if !time.Now().UTC().Truncate(time.Hour).Equal(hour) {
			t.Skip("the hour ended during the test")
		}
	}
}

// exhaust calls through all servers concurrently until each refuses. A server that refuses holds no
// tokens, and neither does the tenant's owner.
func (o *outcomes) exhaust(ctx context.Context, servers ...*nodetest.Server) {
	var wg sync.WaitGroup
	for _, s := range servers {
		for range 4 {
			wg.Go(func() {
				for status := 0; status != http.StatusTooManyRequests; {
					status = o.call(ctx, s)
				}
			})
		}
	}
	wg.Wait()
}

// spend calls through each server until it has admitted n calls, or refuses.
func (o *outcomes) spend(ctx context.Context, n int, servers ...*nodetest.Server) {
	var wg sync.WaitGroup
	for _, s := range servers {
		wg.Go(func() {
			for admitted := 0; admitted < n; {
				switch o.call(ctx, s) {
				case http.StatusOK:
					admitted++
				case http.StatusTooManyRequests:
					return
				default:
					time.Sleep(50 * time.Millisecond) // polling for the end of a failover
				}
			}
		})
	}
	wg.Wait()
}

func TestHourlyCallLimitIsExact_B4(t *testing.T) {
	check := sameHour(t)
	s := nodetest.Start(t, withTier("starter"))
	o := &outcomes{}
	for range 400 {
		o.call(t.Context(), s)
	}
	s.Restart() // a graceful restart loses no tokens
	o.exhaust(t.Context(), s)
	check()
	if o.ok.Load() != 1000 || o.counted.Load() != 1000 {
		t.Fatalf("%d calls were answered and %d counted, of 1,000", o.ok.Load(), o.counted.Load())
	}
	if _, err := s.KBs.ListKnowledgeBases(
		t.Context(),
		&granaryv1.ListKnowledgeBasesRequest{},
	); connect.CodeOf(
		err,
	) != connect.CodeResourceExhausted {
		t.Fatal(err)
	}
	if _, err := s.Tenants.GetUsage(t.Context(), &granaryv1.GetUsageRequest{}); err != nil { // usage is still readable
		t.Fatal(err)
	}
}

func TestSearchesAboveTheLimitFallBackToKeywords_B4(t *testing.T) {
	s := nodetest.Start(t, withTier("starter"))
	s.CreateKB(t, "notes")
	s.Settle(t, s.AddText(t, "notes", "a", "The quick brown fox jumps over the lazy dog.").GetName())
	search := func(mode granaryv1.SearchMode) (*granaryv1.SearchResponse, error) {
		return s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "notes", Query: "fox",
			Retrieval: &granaryv1.RetrievalConfig{Mode: &mode}})
	}
	vectors := 0
	for {
		r, err := search(granaryv1.SearchMode_SEARCH_MODE_HYBRID)
		if err != nil {
			t.Fatal(err)
		}
		if r.GetFallbackUsed() != "" {
			if r.GetFallbackUsed() != "keyword_search" ||
				!strings.Contains(r.GetMessage(), "100 vector operations per minute") ||
				len(r.GetHits()) == 0 {
				t.Fatalf("answer is %v", r)
			}
			break
		}
		if vectors++; vectors > 210 {
			t.Fatal("no limit is reached")
		}
	}
	_, err := search(granaryv1.SearchMode_SEARCH_MODE_VECTOR)
	if connect.CodeOf(err) == connect.CodeResourceExhausted {
		if got := reason(t, err); got != apierror.ReasonVectorLimit {
			t.Fatal(got, err)
		}
	} else if err != nil { // the minute may just have ended
		t.Fatal(err)
	}
	if r, err := search(granaryv1.SearchMode_SEARCH_MODE_KEYWORD); err != nil || r.GetFallbackUsed() != "" {
		t.Fatal(r, err)
	}
	u, err := s.Tenants.GetUsage(t.Context(), &granaryv1.GetUsageRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range u.GetUsage().GetQuotas() {
		if q.GetMetric() == "api_calls_per_hour" &&
			(q.GetBase() != 1000 || q.GetUsed()+q.GetGrantedUnused()+q.GetRemaining() != 1000 || q.GetUsed() < int64(vectors)/2) {
			t.Errorf("usage is %v", q)
		}
	}
}

func TestThreeNodesAdmitExactlyTheLimitThoughTheOwnerDies_B4(t *testing.T) {
	t.Parallel()
	check := sameHour(t)
	c := nodetest.StartCluster(t, pg.Database(t), 3, withTier("starter"))
	place, err := c.Nodes[0].Operator.Cluster.GetPlacement(t.Context(), &granaryv1.GetPlacementRequest{Tenant: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	var dies *nodetest.Member
	var live []*nodetest.Server
	for _, m := range c.Nodes {
		if "nodes/"+m.Name == place.GetPlacement().GetNode() {
			dies = m
		} else {
			live = append(live, m.Server)
		}
	}
	o := &outcomes{}
	o.spend(t.Context(), 120, append(live, dies.Server)...) // all nodes now hold blocks of tokens
	before := o.ok.Load()
	dies.Crash()
	// During the failover each node admits calls on credit, which its next lease pays for. If one node took
	// the remaining tokens before that, the credit would exceed the limit. 120 calls are more than a node's
	// credit and three blocks, so both have paid before the tokens run out.
	o.spend(t.Context(), 120, live...)
	o.exhaust(t.Context(), live...)
	check()
	t.Logf("%d answered before the owner died, %d in all; %d refused, %d not served",
		before, o.ok.Load(), o.refused.Load(), o.unserved.Load())
	if n := o.ok.Load(); n > 1000 || o.counted.Load() > 1000 {
		t.Errorf("%d calls were answered, %d counted, of 1,000", n, o.counted.Load())
	}
	// The crash loses the 1/32 that the owner had reserved, and its node's tokens: up to 1.5 blocks of
	// 1/64, since a node leases the next block when half is left. The other nodes' blocks are lost too if
	// they are idle, because a new owner cannot recall what it did not grant.
	if n := o.counted.Load(); n < 1000-1000/32-3*(1000/64*3/2)-2 {
		t.Errorf("only %d calls of 1,000", n)
	}
}
