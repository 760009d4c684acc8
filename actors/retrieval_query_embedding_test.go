package actors_test

import (
	"sync"
	"testing"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// D1: query embeddings are cached, and equal concurrent queries are embedded once. Each search still counts
// as a vector operation (B4).
func TestRepeatedQuestionsAreEmbeddedOnce_D1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{cached: true, metered: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 3))
		c.ready("doc")
		embedded := 0
		env.faults.on("Query", func(_ op, do func() error) error {
			embedded++
			time.Sleep(10 * time.Millisecond)
			return do()
		})
		nextMinute()
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if r, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR); err != nil || len(r.GetHits()) == 0 {
					t.Errorf("%v, %v", r, err)
				}
			})
		}
		all.Wait()
		if _, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR); err != nil || embedded != 1 {
			t.Errorf("embedded %d times; %v", embedded, err)
		}
		refused := 0
		for range 200 { // the starter tier allows 100 a minute
			if _, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR); err != nil {
				refused++
			}
		}
		if refused < 50 || refused == 200 || embedded != 1 {
			t.Errorf("%d of 200 refused, embedded %d times", refused, embedded)
		}
	})
}
