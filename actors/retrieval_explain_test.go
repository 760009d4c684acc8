package actors_test

import (
	"strings"
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// D3: an explained search reports its plan, the reason for it, and the duration of each step.
func TestExplainReportsThePlan_D3(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*granaryv1.SearchRequest){
		"words":          func(r *granaryv1.SearchRequest) { r.Retrieval.Mode = ptr(granaryv1.SearchMode_SEARCH_MODE_KEYWORD) },
		"exact":          func(*granaryv1.SearchRequest) {},
		"filtered_exact": func(r *granaryv1.SearchRequest) { r.Filter = `name = "one"` },
	}
	explain(t, envOptions{}, ways)
	explain(
		t,
		envOptions{externalVectors: true},
		map[string]func(*granaryv1.SearchRequest){"vector_store": ways["exact"]},
	)
}

func explain(t *testing.T, s envOptions, ways map[string]func(*granaryv1.SearchRequest)) {
	t.Helper()
	withEnv(t, s, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("one", page("alpha", 3))
		c.mustAdd("two", page("alpha", 3))
		c.ready("one")
		c.ready("two")
		for want, edit := range ways {
			m := searchCall("alpha paragraph", 0)
			m.GetSearch().Explain = true
			edit(m.GetSearch())
			r, err := c.call(m)
			if err != nil {
				t.Fatal(err)
			}
			e := r.GetSearch().GetExplain()
			if e.GetWay() != want || e.GetReason() == "" ||
				strings.HasPrefix(e.GetPlan(), "keyword") != (want == "words") ||
				len(e.GetSteps()) < 5 {
				t.Errorf("want %s: %v", want, e)
			}
		}
	})
}
