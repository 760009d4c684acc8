package cache

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

var texts = Codec[string]{
	Encode: func(s string) ([]byte, error) { return []byte(s), nil },
	Decode: func(b []byte) (string, int, error) {
		if strings.Contains(string(b), "garbage") {
			return "", 0, errors.New("unreadable")
		}
		return string(b), len(b), nil
	},
}

// node returns a cache that uses a shared second level.
func node(t *testing.T, with storeapi.SharedCache, basis string) *Cache {
	t.Helper()
	c := open(t, 1<<20)
	t.Cleanup(c.Share(Shared{Store: with, TTL: 30 * time.Minute, Basis: basis}))
	return c
}

// get looks up a value and reports whether it had to be computed.
func get(t *testing.T, c *Cache, tenant, question string) (computed bool) {
	t.Helper()
	v, err := GetShared(
		t.Context(),
		c,
		Questions,
		KeyOf(tenant, question),
		texts,
		func(context.Context) (string, int, error) {
			computed = true
			return tenant + question, 1000, nil
		},
	)
	if v != tenant+question || err != nil {
		t.Fatalf("%q, %v", v, err)
	}
	synctest.Wait() // for the background write to the shared cache
	return computed
}

// D1: a node finds a value that another one computed, and caches it locally until the shared entry expires.
func TestNodesShareValues_D1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var between storagetest.SharedCache
		a, b, other := node(t, &between, "1"), node(t, &between, "1"), node(t, &between, "2")
		if !get(t, a, "acme", "how") || get(t, b, "acme", "how") || get(t, b, "acme", "how") {
			t.Error("not computed once")
		}
		if s := b.Stats(); s.Questions != (Counts{1, 1}) || s.Shared.Questions != (Counts{1, 0}) ||
			a.Stats().Shared.Questions != (Counts{0, 1}) {
			t.Errorf("%+v", s)
		}
		if !get(t, other, "acme", "how") || !get(t, b, "globex", "how") {
			t.Error("shared by nodes that differ, or by tenants")
		}
		time.Sleep(20 * time.Minute)
		if get(t, a, "acme", "how") {
			t.Error("computed again though the other level has it")
		}
		time.Sleep(20 * time.Minute)
		if !get(t, a, "acme", "how") {
			t.Error("kept for longer than set")
		}
	})
}

// Identical lookups query the second level once, and a miss there adds no further cost.
func TestSecondLevelFailuresDoNotFailLookups_D1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		between := storagetest.SharedCache{Fail: func() error {
			asked.Add(1)
			return errors.New("away")
		}}
		c := node(t, &between, "")
		if !get(t, c, "acme", "how") || get(t, c, "acme", "how") || asked.Load() != 2 {
			t.Errorf("asked %d times", asked.Load())
		}
		if s := c.Stats().Shared; s.Failures != 2 || s.Questions != (Counts{0, 1}) {
			t.Errorf("%+v", s)
		}
		between.Fail = nil
		asked.Store(0)
		if !get(t, c, "acme", "garbage") || !get(t, node(t, &between, ""), "acme", "garbage") {
			t.Error("something unreadable was taken")
		}
		end := c.Share(Shared{Store: &between, TTL: time.Hour})
		end()
		end()
		if !get(t, c, "acme", "why") || c.Stats().Shared != (SharedStats{}) {
			t.Error("it is asked after its end")
		}
	})
}

// D2: invalidation clears the local cache, and results of computations that started earlier are not stored
// at either level.
func TestInvalidatedValuesAreNotStoredAgain_D2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var between storagetest.SharedCache
		c := node(t, &between, "")
		get(t, c, "acme", "how")
		get(t, c, "globex", "how")
		begun, goOn := make(chan bool), make(chan bool)
		go func() {
			_, _ = GetShared(
				t.Context(),
				c,
				Questions,
				KeyOf("acme", "slow"),
				texts,
				func(context.Context) (string, int, error) {
					close(begun)
					<-goOn
					return "acmeslow, from before", 100, nil
				},
			)
		}()
		<-begun
		g := c.Group(Answers, "acme", "notes")
		g.Put("", 100, "x")
		p := storeapi.CachePattern{Tenant: "acme"}
		if n := c.Drop(p); n != 2 {
			t.Errorf("%d values dropped", n)
		}
		if err := between.Forget(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		close(goOn)
		synctest.Wait()
		if !get(t, c, "acme", "slow") || !get(t, c, "acme", "how") || get(t, c, "globex", "how") {
			t.Error("the wrong ones are dropped")
		}
		if g.Put("", 100, "x"); !g.Dropped() || c.Group(Answers, "acme", "notes").Dropped() {
			t.Error("a group from before a drop goes on")
		}
		if _, ok := Find(g, always, "x"); ok {
			t.Error("a group from before a drop keeps values")
		}
		other := c.Group(Answers, "globex", "notes")
		for range 2 * maxDrops {
			c.Drop(storeapi.CachePattern{Tenant: "nobody"})
		}
		if !other.Dropped() || len(c.dropped.Load().recent) != maxDrops || c.dropSeq() != 2*maxDrops+1 {
			t.Error("drops are not remembered in bounds")
		}
		var none *Cache
		none.Share(Shared{})()
		if none.Drop(p) != 0 || !get(t, none, "acme", "how") {
			t.Error("no cache has something")
		}
	})
}
