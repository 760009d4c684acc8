package actors_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// deletedSet records the documents whose deletion was acknowledged.
type deletedSet struct {
	mu  sync.Mutex
	ids map[string]bool
}

func (g *deletedSet) add(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ids[id] = true
}

func (g *deletedSet) snapshot() map[string]bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := make(map[string]bool, len(g.ids))
	for id := range g.ids {
		out[id] = true
	}
	return out
}

// C4, C5, INV8: during concurrent writes, a search finds one version of each unchanged document that was
// ready when it started, and no document that was deleted before then.
func TestSearchIsCorrectWhileDocumentsChange_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		created, err := c.create()
		if err != nil {
			t.Fatal(err)
		}
		c.mustAdd("rock", page("common rock", 2))
		c.ready("rock")
		c.mustAdd("tide", page("common tide 0", 2))
		c.ready("tide")
		deleted := &deletedSet{ids: make(map[string]bool)}
		stop := make(chan struct{})
		var workers, searchers sync.WaitGroup
		for n := range 3 {
			workers.Go(func() {
				for i := range 12 {
					c.addAndDelete(fmt.Sprintf("d%d-%d", n, i), deleted)
				}
			})
		}
		workers.Go(func() {
			for i := range 12 {
				c.mustAdd("tide", page(fmt.Sprintf("common tide %d", i+1), 2))
				c.waitFor("tide", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == int64(i+2) })
			}
		})
		searches := make([]int, 2)
		for n := range searches {
			searchers.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						c.checkSearch(deleted.snapshot())
						searches[n]++
					}
				}
			})
		}
		workers.Wait()
		close(stop)
		searchers.Wait()
		synctest.Wait()
		left, err := env.store.AttemptsOf(t.Context(), storeapi.Scope{Tenant: tenant, UID: created.GetUid()})
		if err != nil || len(left) != 2 {
			t.Errorf("rows are left of %v, %v; want rock and tide", left, err)
		}
		t.Logf("%v searches", searches)
	})
}

// addAndDelete takes one document through its lifecycle, and checks that searches see each write.
func (c *client) addAndDelete(id string, deleted *deletedSet) {
	c.mustAdd(id, page("common "+id, 2))
	d := c.ready(id)
	r, err := c.call(searchCall("common "+id, d.GetRevision()))
	if err != nil || !strings.Contains(fmt.Sprint(documentsOf(r.GetSearch())), id+"@1") {
		c.t.Errorf("%s is ready and not found: %v, %v", id, documentsOf(r.GetSearch()), err)
	}
	if err := c.remove(id); err != nil {
		c.t.Errorf("remove %s: %v", id, err)
		return
	}
	deleted.add(id)
}

func (c *client) checkSearch(deleted map[string]bool) {
	r, err := c.search("common rock tide")
	if err != nil {
		c.t.Errorf("search: %v", err)
		return
	}
	found := make(map[string]bool)
	for _, d := range documentsOf(r) {
		id, _, _ := strings.Cut(d, "@")
		if found[id] {
			c.t.Errorf("two versions of %s in one answer", id)
		}
		found[id] = true
		if deleted[id] {
			c.t.Errorf("%s was deleted before the search", id)
		}
	}
	if !found["rock"] || !found["tide"] {
		c.t.Errorf("missing: %v", found)
	}
}
