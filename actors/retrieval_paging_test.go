package actors_test

import (
	"testing"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestALaterPageLeavesOutDocumentsThatWereAddedSinceTheFirst_L5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("old", "Barley is stored dry.")
		c.ready("old")
		first, err := c.search("barley")
		if err != nil {
			t.Fatal(err)
		}
		c.mustAdd("new", "Barley is sown in spring.")
		c.ready("new")
		call := searchCall("barley", 0)
		call.SearchPart = &nodev1.SearchPart{Revision: first.GetRevision()}
		r, err := c.call(call)
		if hits := r.GetSearch().GetHits(); err != nil || len(hits) != 1 ||
			hits[0].GetDocument() != first.GetHits()[0].GetDocument() {
			t.Errorf("reply %v, error %v", r, err)
		}
	})
}
