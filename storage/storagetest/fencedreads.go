package storagetest

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func fencedReadTests() []testCase {
	return []testCase{
		{"INV7_VerifyKnowsTheCurrentFenceAndNoOther", verifyAcceptsOnlyCurrent},
		{"INV7_StaleOwnerIsNotShownTheKeysOfItsSuccessor", staleFindsNoKey},
		{"INV7_ReleasedOwnerFindsNoKey", releasedFindsNoKey},
	}
}

// forgeries returns fences that each differ from f in one field.
func forgeries(f storeapi.Fence) map[string]storeapi.Fence {
	out := map[string]storeapi.Fence{}
	for name, forge := range map[string]func(*storeapi.Fence){
		"activation": func(f *storeapi.Fence) { f.Activation = "00000000-0000-4000-8000-000000000000" },
		"epoch":      func(f *storeapi.Fence) { f.Epoch++ },
		"kind":       func(f *storeapi.Fence) { f.Identity.Kind = "tenant" },
		"tenant":     func(f *storeapi.Fence) { f.Identity.Tenant = "other" },
		"id":         func(f *storeapi.Fence) { f.Identity.ID += "x" },
	} {
		forged := f
		forge(&forged)
		out[name] = forged
	}
	return out
}

func verifyAcceptsOnlyCurrent(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	stale, _ := s.acquire(t, id)
	must(t, s.Journal.Verify(s.ctx, stale))
	f, _ := s.acquire(t, id)
	wantErr(t, "stale fence", s.Journal.Verify(s.ctx, stale), storeapi.ErrFenced)
	must(t, s.Journal.Verify(s.ctx, f))
	head := s.append(t, f, 0, 2)
	must(t, s.Journal.Verify(s.ctx, f)) // regardless of the head
	for name, forged := range forgeries(f) {
		wantErr(t, "another "+name, s.Journal.Verify(s.ctx, forged), storeapi.ErrFenced)
	}
	s.append(t, f, head, 1) // the forged fences had no effect
	must(t, s.Journal.Release(s.ctx, f))
	wantErr(t, "released", s.Journal.Verify(s.ctx, f), storeapi.ErrFenced)
}

func staleFindsNoKey(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	stale, _ := s.acquire(t, id)
	later := time.Now().Add(time.Hour)
	own := record(key("AddDocument", "own"), "own", later)
	must(t, s.Journal.Append(s.ctx, stale, storeapi.Batch{
		Events:      events(0, 1),
		Idempotency: []storeapi.Idempotency{own},
	}))
	s.wantKey(t, id, own)
	next, head := s.acquire(t, id)
	theirs := record(key("AddDocument", "theirs"), "theirs", later)
	must(t, s.Journal.Append(s.ctx, next, storeapi.Batch{
		Head:        head,
		Events:      events(head, 1),
		Idempotency: []storeapi.Idempotency{theirs},
	}))
	for _, k := range []storeapi.IdempotencyKey{own.IdempotencyKey, theirs.IdempotencyKey, key("AddDocument", "unknown")} {
		_, ok, err := s.Journal.FindIdempotency(s.ctx, stale, k)
		wantErr(t, "look-up of "+k.Key+" under a stale fence", err, storeapi.ErrFenced)
		if ok {
			t.Fatalf("key %q was shown to a stale owner", k.Key)
		}
	}
	for name, forged := range forgeries(next) {
		_, _, err := s.Journal.FindIdempotency(s.ctx, forged, theirs.IdempotencyKey)
		wantErr(t, "look-up with another "+name, err, storeapi.ErrFenced)
	}
	s.wantKey(t, id, own)
	s.wantKey(t, id, theirs)
}

func releasedFindsNoKey(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, rec := s.fill(t, id, 1)
	must(t, s.Journal.Release(s.ctx, f))
	_, _, err := s.Journal.FindIdempotency(s.ctx, f, rec.IdempotencyKey)
	wantErr(t, "look-up after release", err, storeapi.ErrFenced)
	s.acquire(t, id)
	s.wantKey(t, id, rec)
}
