//go:build unix

package sealed_test

import (
	"bytes"
	"crypto/sha256"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

// I2: entries of the shared cache cannot be read, guessed or moved, and die with the tenant's keys.
func TestSharedCachesAreSealed_I2_D1(t *testing.T) {
	w := &testEnv{master: newMaster(t), dir: t.TempDir()}
	s, below := w.open(t), &storagetest.SharedCache{}
	c := s.Cache(below)
	at := func(tenant, what string) storeapi.CacheKey {
		return storeapi.CacheKey{
			Kind:          "answers",
			Tenant:        tenant,
			KnowledgeBase: "notes",
			Key:           sha256.Sum256([]byte(what)),
		}
	}
	put := func(tenant, what string) {
		check(t, c.Remember(t.Context(), at(tenant, what), []byte("SECRET of "+tenant), time.Hour))
	}
	want := func(tenant, what, want string) {
		t.Helper()
		if v, err := c.Recall(t.Context(), at(tenant, what)); err != nil || string(v) != want {
			t.Errorf("%s has %q for %s, want %q; %v", tenant, v, what, want, err)
		}
	}
	put("nobody", "how")
	if len(below.Values()) != 0 {
		t.Error("something is kept of a tenant without keys")
	}
	putBlob(t, s, "acme", []byte("x"))
	putBlob(t, s, "globex", []byte("x"))
	put("acme", "how")
	put("acme", "why")
	put("globex", "how")
	for at, v := range below.Values() {
		if bytes.Contains(v, []byte("SECRET")) || at.Key == sha256.Sum256([]byte("how")) {
			t.Errorf("%v shows what it is: %q", at, v)
		}
	}
	want("acme", "how", "SECRET of acme")
	want("acme", "when", "")
	_, err := s.Rotate(t.Context(), "acme")
	check(t, err)
	want("acme", "how", "SECRET of acme")

	all := below.Values()
	for from, v := range all { // copy each value to every other cache key
		for to := range all {
			if from != to {
				check(t, below.Remember(t.Context(), to, v, time.Hour))
				for _, tenant := range []string{"acme", "globex"} {
					for _, what := range []string{"how", "why"} {
						if got, _ := c.Recall(
							t.Context(),
							at(tenant, what),
						); got != nil &&
							string(got) != "SECRET of "+tenant {
							t.Errorf("%s has %q for %s", tenant, got, what)
						}
					}
				}
				check(t, below.Remember(t.Context(), to, all[to], time.Hour))
			}
		}
	}
	if s.Stats().Tampered != 0 {
		t.Error("a cache that anybody may break raises an alert")
	}

	check(t, s.Destroy(t.Context(), "acme"))
	want("acme", "how", "")
	putBlob(t, s, "acme", []byte("y")) // a new tenant with the same name
	want("acme", "how", "")
	want("globex", "how", "SECRET of globex")
}
