package storagetest

import (
	"math"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

func counterTests() []testCase {
	return []testCase{
		{"B4_CountersAreSetReplacedAndClearedWithEventsAndWithout", countersAreUpdated},
		{"B4_CountersAndEventsAreOneCommit", countersAreAtomicWithCommit},
		{"INV1_FencedBatchSetsAndClearsNoCounter", fencedMovesNoCounter},
		{"INV13_CountersOfGrainsDoNotMixAndAreErasedWithTheirs", eraseRemovesCounters},
		{"B4_CountersOutliveTheStoreThatWroteThem", countersAreDurable},
	}
}

func (s *suite) wantCounters(t *testing.T, id storeapi.Identity, want ...storeapi.Counter) {
	t.Helper()
	got, err := s.Counters.Counters(s.ctx, id)
	must(t, err)
	if !slices.Equal(got, want) {
		t.Fatalf("counters of %s are %+v, want %+v", id, got, want)
	}
}

func countersAreUpdated(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	s.wantCounters(t, id)
	f, _ := s.acquire(t, id)
	s.wantCounters(t, id)
	calls := storeapi.Counter{Name: "calls", Epoch: 7, Value: 20}
	stored := storeapi.Counter{
		Name:  "storage/ŻÓŁĆ",
		Value: -1,
	}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Events:      events(0, 2),
		SetCounters: []storeapi.Counter{stored, calls},
	}))
	s.wantCounters(t, id, calls, stored)
	// Without events: replaced, cleared, set twice, and set and cleared at once, where setting wins.
	most := storeapi.Counter{Name: "a", Epoch: math.MinInt64, Value: math.MaxInt64}
	again := storeapi.Counter{Name: "calls", Epoch: 8, Value: 0}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:          2,
		SetCounters:   []storeapi.Counter{calls, again, most},
		ClearCounters: []string{"unknown", stored.Name, "a"},
	}))
	s.wantCounters(t, id, most, again)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Head: 2, ClearCounters: []string{"a", "calls"}}))
	s.wantCounters(t, id)
	checkGapless(s.ctx, t, s.Journal, id)
}

func countersAreAtomicWithCommit(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	kept := storeapi.Counter{Name: "calls", Epoch: 1, Value: 1}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Events: events(0, 1), SetCounters: []storeapi.Counter{kept}}))
	moved := storeapi.Counter{Name: "calls", Epoch: 1, Value: 2}
	for what, b := range map[string]storeapi.Batch{
		"at a wrong head, without events": {Head: 0, SetCounters: []storeapi.Counter{moved}},
		"at a wrong head":                 {Head: 2, Events: events(2, 1), SetCounters: []storeapi.Counter{moved}},
		"clearing at a wrong head":        {Head: 0, ClearCounters: []string{"calls"}},
	} {
		wantErr(t, what, s.Journal.Append(s.ctx, f, b), storeapi.ErrFenced)
	}
	// A failure in a later part of the batch rolls back the counters too.
	wantErr(t, "with a blob that is not there", s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:        1,
		Events:      events(1, 1),
		SetCounters: []storeapi.Counter{moved},
		ClaimBlobs:  []string{"none"},
	}), storeapi.ErrNotFound)
	if err := s.Journal.Append(
		s.ctx,
		f,
		storeapi.Batch{Head: 1, SetCounters: []storeapi.Counter{moved, {}}},
	); err == nil {
		t.Fatal("a counter without a name was taken")
	}
	if err := s.Journal.Append(
		s.ctx,
		f,
		storeapi.Batch{Head: 1, SetCounters: []storeapi.Counter{{Name: strings.Repeat("n", 5000)}}},
	); err == nil {
		t.Fatal("a name of 5,000 bytes was taken")
	}
	s.wantCounters(t, id, kept)
}

func fencedMovesNoCounter(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	stale, _ := s.acquire(t, id)
	kept := storeapi.Counter{Name: "kept", Epoch: 1, Value: 1}
	must(t, s.Journal.Append(s.ctx, stale, storeapi.Batch{SetCounters: []storeapi.Counter{kept}}))
	f, _ := s.acquire(t, id)
	for _, b := range []storeapi.Batch{
		{SetCounters: []storeapi.Counter{{Name: "kept", Epoch: 9, Value: 9}, {Name: "new"}}},
		{ClearCounters: []string{"kept"}},
		{Events: events(0, 1), SetCounters: []storeapi.Counter{{Name: "new"}}, ClearCounters: []string{"kept"}},
	} {
		wantErr(t, "append", s.Journal.Append(s.ctx, stale, b), storeapi.ErrFenced)
	}
	s.wantCounters(t, id, kept)
	must(t, s.Journal.Release(s.ctx, f))
	wantErr(t, "after the release",
		s.Journal.Append(s.ctx, f, storeapi.Batch{ClearCounters: []string{"kept"}}), storeapi.ErrFenced)
	s.wantCounters(t, id, kept)
}

func eraseRemovesCounters(t *testing.T, s *suite) {
	list := []storeapi.Identity{
		grain("acme", "k1"),
		grain("acme", "k2"),
		{Kind: "tenant", Tenant: "acme", ID: "k1"},
		grain("other", "k1"),
	}
	for i, id := range list {
		f, _ := s.acquire(t, id)
		must(
			t,
			s.Journal.Append(s.ctx, f, storeapi.Batch{SetCounters: []storeapi.Counter{{Name: "n", Value: int64(i)}}}),
		)
	}
	must(t, s.Journal.Erase(s.ctx, s.current(t, list[0])))
	s.wantCounters(t, list[0])
	for i, id := range list[1:] {
		s.wantCounters(t, id, storeapi.Counter{Name: "n", Value: int64(i + 1)})
	}
}

func countersAreDurable(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	want := storeapi.Counter{Name: "calls", Epoch: 490_000, Value: 1_000}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{SetCounters: []storeapi.Counter{want}}))
	s.checkDurable(t, func(s *suite) { s.wantCounters(t, id, want) })
}
