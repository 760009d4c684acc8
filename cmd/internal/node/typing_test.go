package node_test

import (
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestTypingSharesCallsButDoesNotEscapeTheLimits_M5(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t)

	// Each key allows its visitor two calls a minute.
	admitted := func(request func(n int) *granaryv1.SearchRequest) (n int) {
		key, _ := env.publicKey("", &granaryv1.PublicKeyLimits{CallsPerMinute: 2})
		visitor := nodetest.Dial(t, env.URL, key)
		for ; n < 200; n++ {
			req := request(n)
			req.KnowledgeBase = teamKB
			if _, err := visitor.Search.Search(t.Context(), req); err != nil {
				if reason(t, err) != apierror.ReasonCallLimit {
					t.Fatal(err)
				}
				break
			}
		}
		return n
	}
	typed := func(n int) string { return "budget" + strings.Repeat("x", n) }

	for name, c := range map[string]struct {
		request func(n int) *granaryv1.SearchRequest
		want    int
	}{
		"keystrokes": {func(n int) *granaryv1.SearchRequest {
			return &granaryv1.SearchRequest{Query: typed(n), AsYouType: true}
		}, 42},
		"ordinary searches": {func(n int) *granaryv1.SearchRequest {
			return &granaryv1.SearchRequest{Query: typed(n), AsYouType: n == 0}
		}, 2},
		"unrelated queries": {func(n int) *granaryv1.SearchRequest {
			return &granaryv1.SearchRequest{Query: string(rune('a'+n%26)) + " budget", AsYouType: true}
		}, 2},
		"large searches": {func(n int) *granaryv1.SearchRequest {
			return &granaryv1.SearchRequest{Query: typed(n), AsYouType: true, Neighbours: 1}
		}, 2},
	} {
		start := time.Now()
		got := admitted(c.request)

		// The limit starts over each minute, and the keystrokes of a call expire.
		inTime := time.Now().Minute() == start.Minute() && time.Since(start) < 30*time.Second
		if got != c.want && inTime {
			t.Errorf("two calls admit %d %s, want %d", got, name, c.want)
		}
	}
}

func TestAMisspelledUnfinishedWordFindsItsDefinition_K3(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "docs")
	s.Settle(t, s.AddText(t, "docs", "a.html", `<h1>Lists</h1><p>To interleave lists, interleave their items.
		<dl><dt id="seq.flatten">seq.flatten(items)<dd>Removes nesting.
		<dt id="seq.interleave">seq.interleave(items)<dd>Takes one item of each list in turn.</dl>`).GetName())

	for query, corrected := range map[string]string{"interleave": "", "interl": "", "intrele": "interleave"} {
		request := &granaryv1.SearchRequest{KnowledgeBase: "docs", Query: query, AsYouType: true}
		found := ok(s.Search.Search(t.Context(), request))(t)
		if len(found.GetHits()) == 0 || found.GetCorrectedQuery() != corrected {
			t.Fatalf("%q finds %v", query, found)
		}

		hit := found.GetHits()[0]
		place := strings.Join(hit.GetHeadings(), " > ") + " #" + hit.GetSections()[0].GetAnchor()
		if place != "Lists > seq.interleave(items) #seq.interleave" {
			t.Errorf("%q leads to %s", query, place)
		}
	}
}
