package node_test

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embeddedtest"
)

// report returns the usage total of the last two days from the operator API.
func report(t *testing.T, s *nodetest.Server, tenant string) *granaryv1.UsageFigures {
	t.Helper()
	// the test may run at midnight
	r, err := s.Operator.Cluster.GetUsageReport(t.Context(), &granaryv1.GetUsageReportRequest{Days: 2, Tenant: tenant})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetTotal()
}

// F2: calls, searches, users and documents are each counted once across nodes, even if a node stopped
// before it could flush its counts to the store.
func TestF2_ReportsAreExactAcrossNodesAndRestarts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 2)
	one, two := c.Nodes[0], c.Nodes[1]
	var calls, searches atomic.Int64
	dial := func(m *nodetest.Member) *nodetest.Clients {
		return nodetest.Dial(t, m.URL, m.Token, func(path string) {
			if strings.HasPrefix(path, "/granary.v1.") {
				calls.Add(1)
			}
		})
	}
	ask := func(c *nodetest.Clients, within time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		if _, err := c.Search.Search(
			ctx,
			&granaryv1.SearchRequest{KnowledgeBase: "handbook", Query: "signing key"},
		); err == nil {
			searches.Add(1)
		}
	}
	a, b := dial(one), dial(two)
	a.CreateKB(t, "handbook")
	for _, name := range []string{"a.md", "b.md"} {
		a.Settle(t, a.AddText(t, "handbook", name, rotation+name).GetName())
	}
	for range 5 {
		ask(a, time.Minute)
		ask(b, time.Minute)
	}
	two.Store.Cut()
	// Rejected calls count too. But the node must see them, and respond in time for this test to count
	// them.
	for range 3 {
		ask(b, 10*time.Second)
	}
	two.StopCutOff()
	two.Store.Mend()
	if err := two.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	ask(dial(two), time.Minute)

	var r *granaryv1.UsageFigures
	nodetest.Await(t, "all calls are counted", func() bool {
		r = report(t, one.Server, "")
		return r.GetCalls() >= calls.Load()
	})
	if r.GetCalls() != calls.Load() || r.GetSearches() != searches.Load() || r.GetActiveUsersMonth() != 1 ||
		r.GetDocumentsProcessed() != 2 ||
		r.GetKnowledgeBasesCreated() != 1 ||
		r.GetKnowledgeBaseCompletion() != 1 ||
		r.GetDocumentProcessingSeconds() <= 0 {
		t.Errorf("after %d calls and %d searches the report says %v", calls.Load(), searches.Load(), r)
	}
	if dev := report(
		t,
		two.Server,
		"dev",
	); dev.GetCalls() != r.GetCalls() ||
		report(t, two.Server, "other").GetCalls() != 0 {
		t.Errorf("of the tenant: %v", dev)
	}
}

// C6, F2: feedback is stored with its knowledge base, counted once, and deleted with it.
func TestC6_FeedbackIsKeptListedAndCounted_F2(t *testing.T) {
	t.Parallel()
	const secret = "The chapter on holidays is a fib."
	s := nodetest.Start(t)
	s.CreateKB(t, "handbook")
	doc := s.Settle(t, s.AddText(t, "handbook", "a.md", rotation).GetName()).GetName()
	give := func(f *granaryv1.Feedback, key string) (*granaryv1.Feedback, error) {
		r, err := s.Search.GiveFeedback(t.Context(), &granaryv1.GiveFeedbackRequest{
			KnowledgeBase: "handbook",
			Feedback:      f,
			RequestId:     key,
		})
		return r.GetFeedback(), err
	}
	chunk := int32(0)
	var ids []string
	for _, f := range []*granaryv1.Feedback{
		{Rating: 4, Query: "keys", Comment: secret},
		{Kind: granaryv1.FeedbackKind_FEEDBACK_KIND_WRONG, SearchId: "r-1", Document: doc, Chunk: &chunk},
		{Kind: granaryv1.FeedbackKind_FEEDBACK_KIND_MISSING, Query: "what is for lunch?"},
	} {
		first, err := give(f, "key of "+f.GetQuery())
		if err != nil || first.GetId() == "" || first.GetRating() == 0 || first.GetPrincipal() != "dev" ||
			first.GetCreateTime() == nil {
			t.Fatalf("%v, %v", first, err)
		}
		if again, err := give(f, "key of "+f.GetQuery()); err != nil || again.GetId() != first.GetId() {
			t.Fatalf("the same request again: %v, %v", again, err)
		}
		ids = append(ids, first.GetId())
	}
	for want, f := range map[string]*granaryv1.Feedback{
		"REQUEST_INVALID":    {Query: "says nothing"},
		"DOCUMENT_NOT_FOUND": {Rating: 1, Document: "nowhere"},
	} {
		if _, err := give(f, ""); reason(t, err) != want {
			t.Errorf("%v: %v", f, err)
		}
	}
	if _, err := give(&granaryv1.Feedback{Rating: 1}, ""); reason(t, err) != "REQUEST_INVALID" {
		t.Errorf("about nothing: %v", err)
	}

	list := func(kind granaryv1.FeedbackKind) (got []string) {
		t.Helper()
		for token := ""; ; {
			page, err := s.Search.ListFeedback(t.Context(), &granaryv1.ListFeedbackRequest{
				KnowledgeBase: "handbook",
				PageSize:      2,
				PageToken:     token,
				Kind:          kind,
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range page.GetFeedback() {
				got = append(got, f.GetId())
			}
			if token = page.GetNextPageToken(); token == "" {
				return got
			}
		}
	}
	check := func() {
		t.Helper()
		if got := list(0); strings.Join(got, " ") != ids[2]+" "+ids[1]+" "+ids[0] {
			t.Errorf("listed %v, given %v", got, ids)
		}
		if got := list(granaryv1.FeedbackKind_FEEDBACK_KIND_MISSING); len(got) != 1 || got[0] != ids[2] {
			t.Errorf("without an answer: %v", got)
		}
		if r := report(t, s, "dev"); r.GetRatings() != 3 || r.GetSatisfaction() != 2 {
			t.Errorf("the report says %v", r)
		}
	}
	check()
	s.Restart()
	check()
	s.Stop()
	for path, data := range embeddedtest.ReadFiles(t, s.Data) {
		if bytes.Contains(data, []byte(secret)) {
			t.Errorf("%s has a comment in plain", path)
		}
	}
	s.Restart()
	if _, err := s.KBs.DeleteKnowledgeBase(
		t.Context(),
		&granaryv1.DeleteKnowledgeBaseRequest{Name: "handbook"},
	); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the name is free", func() bool {
		_, err := s.KBs.CreateKnowledgeBase(
			t.Context(),
			&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "handbook"},
		)
		return err == nil
	})
	if got := list(0); len(got) != 0 {
		t.Errorf("the next knowledge base of the name has %v", got)
	}
	if r := report(t, s, ""); r.GetRatings() != 3 || r.GetKnowledgeBasesCreated() != 2 {
		t.Errorf("after the deletion: %v", r)
	}
}
