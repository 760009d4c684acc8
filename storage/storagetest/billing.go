package storagetest

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func billingTests() []testCase {
	return []testCase{
		{"O5_ABatchOfMetersIsAddedOnce", metersOnce},
		{"O5_CallsAreServedOrRefusedOnce", callOutcomesOnce},
		{"O5_StorageChangesByTheDifference", storageFollowsCommits},
		{"O5_ANewTenantOfTheSameNameOwesNothing", billingEnds},
		{"O5_GrainsWithoutRecordedStorageAreListed", unrecordedHolders},
	}
}

func (s *suite) wantMeters(t *testing.T, tenant string, from, to storeapi.Day, want ...storeapi.MeterDay) {
	t.Helper()
	got, err := s.Usage.Meters(s.ctx, tenant, from, to)
	must(t, err)
	if !slices.Equal(got, want) {
		t.Fatalf("the meters of %q are %v, want %v", tenant, got, want)
	}
}

// wantStored checks the bytes that were stored at the end of a day.
func (s *suite) wantStored(t *testing.T, tenant string, day storeapi.Day, want int64) {
	t.Helper()
	changes, err := s.Usage.StorageChanges(s.ctx, tenant, day)
	must(t, err)

	var got int64
	for _, c := range changes {
		got += c.Bytes
	}
	if got != want {
		t.Fatalf("%q stores %d bytes on day %d, want %d: %v", tenant, got, day, want, changes)
	}
}

func answered(tenant string, at time.Time, n int64) storeapi.Consumption {
	return storeapi.Consumption{Tenant: tenant, Began: at, Meter: storeapi.MeterAnswers, Amount: n}
}

func answersOn(day storeapi.Day, n int64) storeapi.MeterDay {
	return storeapi.MeterDay{Day: day, Meter: storeapi.MeterAnswers, Amount: n}
}

func meterBatch(life string, number int64, list ...storeapi.Consumption) storeapi.MeterBatch {
	return storeapi.MeterBatch{Life: life, Number: number, Consumed: list}
}

func storing(day storeapi.Day, bytes int64) storeapi.Batch {
	return storeapi.Batch{Stored: &storeapi.StoredBytes{Day: day, Bytes: bytes}}
}

func metersOnce(t *testing.T, s *suite) {
	noon := yesterday()
	day := storeapi.DayOf(noon)
	list := []storeapi.Consumption{
		answered("acme", noon, 1),
		answered("acme", noon, 2),
		answered("acme", noon.AddDate(0, 0, 1), 10),
		answered("other", noon, 100),
	}

	// Two nodes send the same amounts, and their retries overlap with their first attempts.
	var all sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		all.Go(func() { errs[i] = s.Usage.AddMeters(s.ctx, meterBatch([]string{"n1#a", "n2#b"}[i%2], 1, list...)) })
	}
	all.Wait()
	must(t, errors.Join(errs...))

	// An attempt that timed out arrives after the next batch.
	must(t, s.Usage.AddMeters(s.ctx, meterBatch("n1#a", 2, answered("acme", noon, 1000))))
	s.Stores = s.Reopen(t)
	must(t, s.Usage.AddMeters(s.ctx, meterBatch("n1#a", 1, list...)))

	s.wantMeters(t, "acme", day, day+1, answersOn(day, 1006), answersOn(day+1, 20))
	s.wantMeters(t, "", 0, day, answersOn(day, 1206))
	s.wantMeters(t, "other", day+1, day+9)
}

func callOutcomesOnce(t *testing.T, s *suite) {
	noon := yesterday()
	day := storeapi.DayOf(noon)
	list := calls("acme", "n1#a", "alice", noon, 8)
	for i, code := range []string{"not_modified", "resource_exhausted", "permission_denied", "internal", "canceled"} {
		list[i].Code = code
	}
	list[7].Count = 0 // a further record of the call before

	must(t, s.Audit.PutAccesses(s.ctx, list[:5]))
	must(t, s.Audit.PutAccesses(s.ctx, list))
	s.wantMeters(t, "acme", day, day,
		storeapi.MeterDay{Day: day, Meter: storeapi.MeterLimitedCalls, Amount: 1},
		storeapi.MeterDay{Day: day, Meter: storeapi.MeterRefusedCalls, Amount: 2},
		storeapi.MeterDay{Day: day, Meter: storeapi.MeterServedCalls, Amount: 3},
	)
}

func storageFollowsCommits(t *testing.T, s *suite) {
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "a"}
	stale, _ := s.acquire(t, id)
	a, _ := s.acquire(t, id)
	b, _ := s.acquire(t, storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "b"})
	foreign, _ := s.acquire(t, storeapi.Identity{Kind: "kb", Tenant: "other", ID: "a"})

	must(t, s.Journal.Append(s.ctx, a, storing(10, 500)))
	must(t, s.Journal.Append(s.ctx, a, storing(11, 500)))
	must(t, s.Journal.Append(s.ctx, b, storing(12, 30)))
	must(t, s.Journal.Append(s.ctx, foreign, storing(12, 7)))
	wantErr(t, "a former owner", s.Journal.Append(s.ctx, stale, storing(12, 9000)), storeapi.ErrFenced)

	// The same commit may set other counters.
	shrunk := storing(20, 200)
	shrunk.SetCounters = []storeapi.Counter{{Name: "used", Value: 1}}
	must(t, s.Journal.Append(s.ctx, a, shrunk))

	for day, want := range map[storeapi.Day]int64{9: 0, 10: 500, 11: 500, 19: 530, 20: 230, 900: 230} {
		s.wantStored(t, "acme", day, want)
	}
	s.wantStored(t, "", 12, 537)
}

func billingEnds(t *testing.T, s *suite) {
	noon := yesterday()
	day := storeapi.DayOf(noon)
	f := s.owner(t, "acme")
	must(t, s.Journal.Append(s.ctx, f, storing(day-5, 400)))
	must(t, s.Usage.AddMeters(s.ctx, meterBatch("n1#a", 1, answered("acme", noon, 1), answered("other", noon, 10))))

	end := noon.Add(time.Hour + 123456*time.Microsecond)
	must(t, s.Usage.EndUsage(s.ctx, f, end))
	must(t, s.Usage.EndUsage(s.ctx, f, end))
	must(t, s.Journal.Erase(s.ctx, f))

	// A node reports work for the erased tenant late, together with work for the new one.
	late, fresh := answered("acme", noon, 100), answered("acme", end.Add(time.Minute), 1000)
	must(t, s.Usage.AddMeters(s.ctx, meterBatch("n1#a", 2, late, fresh)))
	must(t, s.Journal.Append(s.ctx, f, storing(day, 3)))

	s.wantMeters(t, "acme", 0, day, answersOn(day, 1000))
	s.wantStored(t, "acme", day-1, 0)
	s.wantStored(t, "acme", day, 3)

	s.wantMeters(t, "", 0, day, answersOn(day, 1111))
	s.wantStored(t, "", day-1, 400)
	s.wantStored(t, "", day, 3)
}

func unrecordedHolders(t *testing.T, s *suite) {
	write := func(kind, tenant, id string, b storeapi.Batch) storeapi.Fence {
		f, _ := s.acquire(t, storeapi.Identity{Kind: kind, Tenant: tenant, ID: id})
		b.Events = events(0, 1)
		must(t, s.Journal.Append(s.ctx, f, b))
		return f
	}
	must(t, s.Journal.Erase(s.ctx, write("kb", "acme", "erased", storeapi.Batch{})))
	write("kb", "acme", "new", storing(1, 0))
	old := write("kb", "acme", "old", storeapi.Batch{})
	withFile := write("tenant", "acme", "acme", storeapi.Batch{SetFiles: []storeapi.File{file("f", time.Time{})}})
	write("tenant", "other", "other", storeapi.Batch{})

	var unrecorded []storeapi.Identity
	for after := (storeapi.Identity{}); ; {
		page, err := s.Usage.StorageHolders(s.ctx, after, 2)
		must(t, err)
		if len(page) == 0 {
			break
		}
		for _, h := range page {
			if after = h.Identity; h.Unrecorded {
				unrecorded = append(unrecorded, h.Identity)
			}
		}
	}

	if want := []storeapi.Identity{old.Identity, withFile.Identity}; !slices.Equal(unrecorded, want) {
		t.Errorf("unrecorded: %v, want %v", unrecorded, want)
	}
}
