package actors_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/internal/domain/apierror"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// rateLimiters returns the node's rate limiters, or nil unless the test enables them.
func (env *testEnv) rateLimiters() actors.Meters {
	if !env.opts.metered {
		return nil
	}
	return ratelimit.New(fmt.Sprint("node-1#", env.boot), leaseClient{env})
}

// leaseClient leases tokens from the test's tenant, as the real node does.
type leaseClient struct{ env *testEnv }

func (l leaseClient) Lease(
	ctx context.Context,
	_ string,
	m tenancy.Meter,
	from string,
	q tenancy.TokenRequest,
) (tenancy.TokenLease, string, error) {
	r, err := l.env.ask(
		ctx,
		grain.KindTenant,
		tenant,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_LeaseTokens{LeaseTokens: &nodev1.LeaseTokens{
			Meter: string(
				m,
			),
			Holder:     q.Holder,
			Lessor:     from,
			Seq:        q.Seq,
			Window:     q.Window,
			Held:       q.Held,
			Used:       q.Used,
			Want:       q.Want,
			Background: q.Background,
			Credit:     q.Credit,
			Charged:    q.Charged,
		}}},
	)
	if err != nil {
		return tenancy.TokenLease{}, "", err
	}
	a := r.(*nodev1.TenantReply).GetTokenLease()
	return tenancy.TokenLease{
		Seq:        a.GetSeq(),
		Window:     a.GetWindow(),
		Left:       a.GetLeft().AsDuration(),
		Held:       a.GetHeld(),
		Base:       a.GetBase(),
		Remaining:  a.GetRemaining(),
		Charged:    a.GetCharged(),
		RetryAfter: a.GetRetryAfter().AsDuration(),
	}, a.GetLessor(), nil
}

// nextMinute waits for the start of the next rate limit window.
func nextMinute() { time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute))) }

func (c *client) searchBy(mode granaryv1.SearchMode) (*granaryv1.SearchResponse, error) {
	m := searchCall("alpha", 0)
	m.GetSearch().Retrieval.Mode = &mode
	r, err := c.call(m)
	return r.GetSearch(), err
}

// B4: above the tenant's limit of vector operations, documents wait with a reason and do not fail. A share
// of each minute is reserved for searches.
func TestDocumentsWaitForVectorOperationsAndSayWhy_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{metered: true, children: 8}, func(t *testing.T, env *testEnv) { // starter: 100 a minute
		c := env.createKB("notes")
		nextMinute()
		began := time.Now()
		for i := range 130 {
			add := c.addCall(fmt.Sprint("d", i), page(fmt.Sprint("alpha", i), 1))
			// keeps it out of batches, which share operations
			add.GetAddDocument().Spec.Chunking = &granaryv1.ChunkingConfig{MaxWords: ptr(int32(40))}
			c.must(add)
		}
		waits := c.waitFor("d129", func(*granaryv1.Document) bool {
			list, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDocuments{
				ListDocuments: &granaryv1.ListDocumentsRequest{PageSize: 1000}}})
			if err != nil {
				t.Fatal(err)
			}
			ready, waiting := 0, 0
			for _, d := range list.GetDocuments().GetDocuments() {
				switch {
				case d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_READY:
					ready++
				case d.GetWaitReason() == apierror.ReasonVectorLimit:
					waiting++
					if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_EMBEDDING || d.GetError() != nil ||
						!d.GetKeywordSearchable() || d.GetWaitUntil().AsTime().Before(time.Now()) {
						t.Errorf("waits as %v", d)
					}
				}
			}
			return ready == 80 && waiting == 4 // starter: 5 permits, of which one is for keyword indexing
		})
		if time.Since(began) >= time.Minute || waits == nil {
			t.Fatalf("80 were ready and 4 waited after %v", time.Since(began))
		}
		for i := range 20 { // the share that is reserved for searches
			if r, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_HYBRID); err != nil || r.GetFallbackUsed() != "" {
				t.Fatalf("search %d: %v, %v", i, r, err)
			}
		}
		for i := range 130 {
			d := c.ready(fmt.Sprint("d", i))
			if d.GetWaitReason() != "" || d.GetAttempts() != 1 {
				t.Fatalf("ended as %v", d)
			}
		}
		if took := time.Since(began); took < time.Minute || took > 70*time.Second {
			t.Fatalf("130 documents took %v", took)
		}
	})
}

func TestSearchesAboveTheVectorLimitFallBackOrAreRejected_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{metered: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("d", page("alpha", 1))
		c.ready("d")
		nextMinute()
		for i := range 100 + 99/4 { // the limit, plus a quarter of what was unused before
			mode := []granaryv1.SearchMode{granaryv1.SearchMode_SEARCH_MODE_HYBRID, granaryv1.SearchMode_SEARCH_MODE_VECTOR}[i%2]
			if r, err := c.searchBy(mode); err != nil || r.GetFallbackUsed() != "" {
				t.Fatalf("search %d: %v, %v", i, r, err)
			}
			if r, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_KEYWORD); err != nil || r.GetFallbackUsed() != "" {
				t.Fatalf("by words: %v, %v", r, err) // it uses no vector operation
			}
		}
		embedded := env.faults.count("Query")
		r, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_HYBRID)
		if err != nil || r.GetFallbackUsed() != "keyword_search" ||
			!strings.Contains(r.GetMessage(), "limit of 100 vector operations per minute") ||
			len(r.GetHits()) == 0 {
			t.Fatalf("beyond the limit: %v, %v", r, err)
		}
		_, err = c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR)
		if !apierror.Is(err, apierror.ReasonVectorLimit) {
			t.Fatal(err)
		}
		if n := env.faults.count("Query"); n != embedded {
			t.Fatalf("%d queries embedded for nothing", n-embedded)
		}
		nextMinute()
		if r, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_HYBRID); err != nil || r.GetFallbackUsed() != "" {
			t.Fatal(r, err)
		}
	})
}
