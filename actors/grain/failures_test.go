package grain

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func TestFailingGrainsAreReportedUntilTheyWork_O2(t *testing.T) {
	var f Failures
	now, never := time.Unix(1000, 0), time.Time{}
	clock := func() time.Time { return now }
	a := storeapi.Identity{Kind: KindKB, Tenant: "acme", ID: "a"}
	b := storeapi.Identity{
		Kind:   KindKB,
		Tenant: "acme",
		ID:     "b",
	}
	expect := func(what string, since time.Time, count int, wantStuck bool) {
		t.Helper()
		if ids, stuck := f.List(since, now); len(ids) != count || stuck != wantStuck {
			t.Errorf("%s: %v, stuck %v", what, ids, stuck)
		}
	}
	f.note(b, stepCommit, storeapi.ErrFenced, clock)
	f.note(a, stepCommit, storeapi.ErrUnavailable, clock)
	expect("one refusal", never, 0, false)
	now = now.Add(failingAfter)
	f.note(a, stepLoad, nil, clock)
	f.note(a, stepCommit, storeapi.ErrUnavailable, clock)
	expect("repeated refusals, although it loads", never, 1, true)
	expect("an outage explains them", now.Add(-time.Second), 0, false)
	f.note(b, stepCommit, nil, clock)
	expect("another grain commits", never, 1, false)
	f.note(a, stepCommit, nil, clock)
	expect("it commits", never, 0, false)

	f.note(a, stepLoad, storeapi.ErrCorrupt, clock)
	now = now.Add(damageLife)
	expect("damage", now, 1, false)
	now = now.Add(time.Second)
	expect("damage that nobody meets any more", never, 0, false)
}
