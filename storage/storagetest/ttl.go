package storagetest

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// RunTTL runs the conformance tests of storeapi.TTLStore, which need not be part of a store. open is called
// once for each test, and must return an empty one.
func RunTTL(t *testing.T, open func(t *testing.T) storeapi.TTLStore) {
	t.Helper()
	for _, p := range []struct {
		name string
		run  func(context.Context, *testing.T, storeapi.TTLStore)
	}{
		{"C3_ValuesAreThereUntilTheyAreReplacedOrDropped", ttlEntriesAreStored},
		{"C3_ValuesAreGoneWhenTheirTimeIsOver", ttlEntriesExpire},
		{"M6_ShorteningNeverExtendsOrCreatesAValue", ttlEntriesAreShortened},
		{"INV13_ValuesOfTenantsAreKeptApartAndClearedAlone", ttlIsolation},
		{"C3_WhatIsNoKeyIsRefused", ttlRejectsInvalidKeys},
	} {
		t.Run(p.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			p.run(ctx, t, open(t))
		})
	}
}

func wantEntry(ctx context.Context, t *testing.T, s storeapi.TTLStore, tenant, key string, want []byte) {
	t.Helper()
	got, err := s.GetEntry(ctx, tenant, key)
	if want == nil {
		wantErr(t, tenant+"'s "+key, err, storeapi.ErrNotFound)
		return
	}
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("%s's %s has %d bytes, other than the %d that were put", tenant, key, len(got), len(want))
	}
}

func ttlEntriesAreStored(ctx context.Context, t *testing.T, s storeapi.TTLStore) {
	wantEntry(ctx, t, s, "acme", "k", nil)
	large := noise(1, 1<<20)
	must(t, s.PutEntry(ctx, "acme", "k", []byte("one"), time.Hour))
	must(t, s.PutEntry(ctx, "acme", "draft/żółć 1", large, time.Hour))
	must(t, s.PutEntry(ctx, "acme", "empty", nil, time.Hour))
	wantEntry(ctx, t, s, "acme", "k", []byte("one"))
	wantEntry(ctx, t, s, "acme", "draft/żółć 1", large)
	wantEntry(ctx, t, s, "acme", "empty", []byte{})
	must(t, s.PutEntry(ctx, "other", "draft/2", nil, time.Hour))
	if keys, err := s.ListEntries(ctx, "acme", "draft/"); err != nil || !slices.Equal(keys, []string{"draft/żółć 1"}) {
		t.Errorf("the keys with a prefix are %q: %v", keys, err)
	}
	keys, err := s.ListEntriesByPrefixes(ctx, "acme", []string{"draft/", "none", "k"})
	if slices.Sort(keys); err != nil || !slices.Equal(keys, []string{"draft/żółć 1", "k"}) {
		t.Errorf("the keys with some prefixes are %q: %v", keys, err)
	}
	must(t, s.PutEntry(ctx, "acme", "k", []byte("two"), 30*24*time.Hour))
	wantEntry(ctx, t, s, "acme", "k", []byte("two"))
	must(t, s.DeleteEntry(ctx, "acme", "k"))
	must(t, s.DeleteEntry(ctx, "acme", "k"))
	must(t, s.DeleteEntry(ctx, "acme", "unknown"))
	wantEntry(ctx, t, s, "acme", "k", nil)
	wantEntry(ctx, t, s, "acme", "draft/żółć 1", large)
}

func ttlEntriesExpire(ctx context.Context, t *testing.T, s storeapi.TTLStore) {
	must(t, s.PutEntry(ctx, "acme", "short", []byte("v"), 20*time.Millisecond))
	must(t, s.PutEntry(ctx, "acme", "renewed", []byte("v"), 20*time.Millisecond))
	must(t, s.PutEntry(ctx, "acme", "renewed", []byte("w"), time.Hour))
	must(t, s.PutEntry(ctx, "acme", "long", []byte("v"), time.Hour))
	awaitExpiry(ctx, t, s, "short")
	wantEntry(ctx, t, s, "acme", "renewed", []byte("w"))
	wantEntry(ctx, t, s, "acme", "long", []byte("v"))
}

func ttlEntriesAreShortened(ctx context.Context, t *testing.T, s storeapi.TTLStore) {
	for _, key := range []string{"removed", "shortened", "kept", "untouched"} {
		must(t, s.PutEntry(ctx, "acme", key, []byte("v"), time.Hour))
		must(t, s.PutEntry(ctx, "other", key, []byte("v"), time.Hour))
	}
	must(t, s.PutEntry(ctx, "acme", "short", []byte("v"), 20*time.Millisecond))

	must(t, s.ShortenEntries(ctx, "acme", map[string]time.Duration{
		"removed":   0,
		"shortened": 20 * time.Millisecond,
		"kept":      time.Minute,
		"short":     time.Hour,
		"unknown":   time.Hour,
	}))
	if keys, err := s.ListEntries(ctx, "acme", "removed"); err != nil || len(keys) > 0 {
		t.Errorf("a value without time left is still listed: %q, %v", keys, err)
	}

	awaitExpiry(ctx, t, s, "shortened")
	awaitExpiry(ctx, t, s, "short")
	wantEntry(ctx, t, s, "acme", "unknown", nil)
	wantEntry(ctx, t, s, "acme", "kept", []byte("v"))
	wantEntry(ctx, t, s, "acme", "untouched", []byte("v"))
	wantEntry(ctx, t, s, "other", "removed", []byte("v"))
	wantEntry(ctx, t, s, "other", "shortened", []byte("v"))
}

// awaitExpiry returns once a value of the tenant acme has expired.
func awaitExpiry(ctx context.Context, t *testing.T, s storeapi.TTLStore, key string) {
	t.Helper()
	for {
		_, err := s.GetEntry(ctx, "acme", key)
		if errors.Is(err, storeapi.ErrNotFound) {
			return
		}
		must(t, err)
		runtime.Gosched()
	}
}

func ttlIsolation(ctx context.Context, t *testing.T, s storeapi.TTLStore) {
	for _, tenant := range []string{"acme", "acme2", "other"} {
		must(t, s.PutEntry(ctx, tenant, "k", []byte(tenant), time.Hour))
		must(t, s.PutEntry(ctx, tenant, "k2", []byte(tenant), time.Hour))
	}
	wantEntry(ctx, t, s, "acme", "k", []byte("acme"))
	must(t, s.DeleteEntry(ctx, "acme2", "k"))
	wantEntry(ctx, t, s, "acme", "k", []byte("acme"))
	must(t, s.ClearEntries(ctx, "acme"))
	must(t, s.ClearEntries(ctx, "nobody"))
	wantEntry(ctx, t, s, "acme", "k", nil)
	wantEntry(ctx, t, s, "acme", "k2", nil)
	wantEntry(ctx, t, s, "acme2", "k2", []byte("acme2"))
	wantEntry(ctx, t, s, "other", "k", []byte("other"))
}

func ttlRejectsInvalidKeys(ctx context.Context, t *testing.T, s storeapi.TTLStore) {
	for what, err := range map[string]error{
		"a value of nobody's":       s.PutEntry(ctx, "", "k", nil, time.Hour),
		"a value without a key":     s.PutEntry(ctx, "acme", "", nil, time.Hour),
		"a value for no time":       s.PutEntry(ctx, "acme", "k", nil, 0),
		"clearing what is nobody's": s.ClearEntries(ctx, ""),
	} {
		if err == nil {
			t.Errorf("%s was taken", what)
		}
	}
	wantEntry(ctx, t, s, "acme", "k", nil)
}

func ttlTests() []testCase {
	return []testCase{
		{"C3_ValuesPastTheirTimeAreCollectedAndNoOthers", ttlEntriesAreCollected},
		{"C3_ValuesOutliveTheStoreThatWroteThem", ttlEntriesAreDurable},
	}
}

func ttlEntriesAreCollected(t *testing.T, s *suite) {
	if s.CollectAt == nil {
		t.Skip("this adapter collects elsewhere")
	}
	must(t, s.TTLStore.PutEntry(s.ctx, "acme", "an hour", []byte("v"), time.Hour))
	must(t, s.TTLStore.PutEntry(s.ctx, "acme", "a week", []byte("v"), 7*24*time.Hour))
	s.CollectAt(t, time.Now().Add(2*time.Hour))
	wantEntry(s.ctx, t, s.TTLStore, "acme", "an hour", nil) // not expired by the real clock, so the row was deleted
	wantEntry(s.ctx, t, s.TTLStore, "acme", "a week", []byte("v"))
}

func ttlEntriesAreDurable(t *testing.T, s *suite) {
	must(t, s.TTLStore.PutEntry(s.ctx, "acme", "k", []byte("v"), time.Hour))
	s.Stores = s.Reopen(t)
	wantEntry(s.ctx, t, s.TTLStore, "acme", "k", []byte("v"))
}
