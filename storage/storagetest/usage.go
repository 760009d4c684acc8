package storagetest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func usageTests() []testCase {
	return []testCase{
		{"F2_UsageIsCountedWithTheCommitThatHasIt", usageIsAtomicWithCommit},
		{"F2_CallsAreCountedOnceHoweverOftenTheyCome", callsOnce},
		{"F2_CallsOfManyNodesAtOnceAreAllCounted", callsOfMany},
		{"F2_UsageOfATenantThatIsGoneIsNobodys", usageEnds},
		{"F2_LivesOfNodesTellTheirDays", nodeDaysRoundTrip},
	}
}

func (s *suite) wantUsage(t *testing.T, tenant string, from, to storeapi.Day, want ...storeapi.DayUsage) {
	t.Helper()
	got, err := s.Usage.Usage(s.ctx, tenant, from, to)
	must(t, err)
	if !slices.Equal(got, want) {
		t.Fatalf("usage of tenant %q is %+v, want %+v", tenant, got, want)
	}
}

func usageIsAtomicWithCommit(t *testing.T, s *suite) {
	one := storeapi.DayUsage{
		Day:   20_000,
		Usage: storeapi.Usage{Documents: 2, DocumentMillis: 900, KnowledgeBases: 1},
	}
	two := storeapi.DayUsage{Day: 20_001, Usage: storeapi.Usage{Ratings: 1, RatingSum: 4}}
	f, _ := s.acquire(t, grain("acme", "k1"))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Events: events(0, 1), Usage: []storeapi.DayUsage{one, two}}))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Head: 1, Usage: []storeapi.DayUsage{two}}))
	wantErr(t, "at a wrong head",
		s.Journal.Append(s.ctx, f, storeapi.Batch{Head: 0, Usage: []storeapi.DayUsage{one}}), storeapi.ErrFenced)
	wantErr(t, "with a blob that is not there", s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:       1,
		Events:     events(1, 1),
		Usage:      []storeapi.DayUsage{one},
		ClaimBlobs: []string{"none"},
	}), storeapi.ErrNotFound)
	other, _ := s.acquire(t, grain("acme", "k2"))
	must(t, s.Journal.Append(s.ctx, other, storeapi.Batch{Usage: []storeapi.DayUsage{one}}))
	foreign, _ := s.acquire(t, grain("other", "k1"))
	must(t, s.Journal.Append(s.ctx, foreign, storeapi.Batch{Usage: []storeapi.DayUsage{one}}))

	twice := storeapi.DayUsage{Day: two.Day, Usage: storeapi.Usage{Ratings: 2, RatingSum: 8}}
	s.wantUsage(
		t,
		"acme",
		0,
		30_000,
		storeapi.DayUsage{Day: one.Day, Usage: storeapi.Usage{Documents: 4, DocumentMillis: 1800, KnowledgeBases: 2}},
		twice,
	)
	s.wantUsage(t, "other", 0, 30_000, one)
	s.wantUsage(t, "", 20_000, 20_000, storeapi.DayUsage{
		Day:   one.Day,
		Usage: storeapi.Usage{Documents: 6, DocumentMillis: 2700, KnowledgeBases: 3},
	})
	s.wantUsage(t, "nobody", 0, 30_000)
	s.Stores = s.Reopen(t)
	s.wantUsage(t, "acme", 20_001, 30_000, twice)
}

// yesterday returns noon of the previous day. It must be recent, because old user activity is forgotten.
func yesterday() time.Time { return time.Now().UTC().Truncate(24 * time.Hour).Add(-12 * time.Hour) }

// calls returns the access records of n successful searches by one user.
func calls(tenant, stream, user string, from time.Time, n int) []storeapi.Access {
	out := accesses(tenant, stream, 0, nil, n)
	for i := range out {
		out[i].Phase, out[i].Code, out[i].Reason, out[i].Time, out[i].User = "", "ok", "", from, []byte(user)
	}
	return out
}

func callsOnce(t *testing.T, s *suite) {
	noon := yesterday()
	day := storeapi.DayOf(noon)
	list := calls("acme", "n1#a", "alice", noon, 6)
	list[5].User = []byte("bob")
	must(t, s.Audit.PutAccesses(s.ctx, list[:4]))
	must(t, s.Audit.PutAccesses(s.ctx, list[:4]))
	must(t, s.Audit.PutAccesses(s.ctx, list[2:]))
	// The same user calls another node.
	must(t, s.Audit.PutAccesses(s.ctx, calls("acme", "n2#b", "alice", noon.Add(time.Hour), 1)))
	// A node that was down delivers an old record.
	must(t, s.Audit.PutAccesses(s.ctx, calls("acme", "n3#c", "alice", noon.AddDate(0, 0, -2), 1)))
	want := []storeapi.DayUsage{{Day: day - 2, Usage: storeapi.Usage{Calls: 1, Searches: 1, Users: 1, MonthUsers: 1}},
		{Day: day - 1, Usage: storeapi.Usage{MonthUsers: 1}}, {
			Day:   day,
			Usage: storeapi.Usage{Calls: 7, Searches: 7, Users: 2, MonthUsers: 2},
		}}
	s.wantUsage(t, "acme", 0, day, want...)
	s.wantUsage(t, "", 0, day, want...)
	s.wantUsage(t, "", day+29, day+40, storeapi.DayUsage{Day: day + 29, Usage: storeapi.Usage{MonthUsers: 2}})
}

func callsOfMany(t *testing.T, s *suite) {
	const nodes, tenants, each = 6, 5, 10
	noon := yesterday()
	day := storeapi.DayOf(noon)
	var all sync.WaitGroup
	errs := make([]error, nodes)
	for n := range nodes {
		all.Go(func() {
			for round := range 2 { // every record is sent twice
				for k := range tenants {
					tenant := fmt.Sprint("t", (n+k)%tenants)
					list := calls(tenant, fmt.Sprintf("n%d#a", n), "alice", noon, each)
					list = append(
						list,
						calls(
							fmt.Sprint("t", (n+k+1)%tenants),
							fmt.Sprintf("n%d#%d", n, k),
							fmt.Sprint("user of ", n),
							noon,
							1,
						)...)
					for err := errors.New("first"); err != nil; {
						if err = s.Audit.PutAccesses(s.ctx, list); s.ctx.Err() != nil {
							errs[n] = errors.Join(fmt.Errorf("round %d: %w", round, s.ctx.Err()), err)
							return
						}
					}
				}
			}
		})
	}
	all.Wait()
	must(t, errors.Join(errs...))
	for k := range tenants {
		u := storeapi.Usage{
			Calls:      nodes * (each + 1),
			Searches:   nodes * (each + 1),
			Users:      1 + nodes,
			MonthUsers: 1 + nodes,
		}
		s.wantUsage(t, fmt.Sprint("t", k), day, day, storeapi.DayUsage{Day: day, Usage: u})
	}
}

func usageEnds(t *testing.T, s *suite) {
	noon := yesterday()
	day := storeapi.DayOf(noon)
	id := storeapi.Identity{Kind: "tenant", Tenant: "acme", ID: "acme"}
	stale, _ := s.acquire(t, id)
	f, _ := s.acquire(t, id)
	must(t, s.Audit.PutAccesses(s.ctx, calls("acme", "n1#a", "alice", noon, 3)))
	must(t, s.Audit.PutAccesses(s.ctx, calls("other", "n1#a", "alice", noon, 1)))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Usage: []storeapi.DayUsage{{
		Day:   day,
		Usage: storeapi.Usage{Documents: 1},
	}}}))
	end := noon.Add(time.Hour)
	wantErr(t, "end by a former owner", s.Usage.EndUsage(s.ctx, stale, end), storeapi.ErrFenced)
	must(t, s.Usage.EndUsage(s.ctx, f, end))
	must(t, s.Usage.EndUsage(s.ctx, f, end))
	s.wantUsage(t, "acme", 0, day+40)
	sum := storeapi.Usage{Calls: 4, Searches: 4, Users: 2, MonthUsers: 2, Documents: 1}
	s.wantUsage(t, "", 0, day, storeapi.DayUsage{Day: day, Usage: sum})

	// Late records of the erased tenant count as anonymous. A new tenant with the same name starts at zero.
	must(t, s.Audit.PutAccesses(s.ctx, calls("acme", "n2#b", "bob", noon, 1)))
	s.wantUsage(t, "acme", 0, day+40)
	must(
		t,
		s.Audit.PutAccesses(s.ctx, calls(storeapi.AuditScope("acme", end), "n2#b", "alice", end.Add(time.Minute), 1)),
	)
	s.wantUsage(t, "acme", 0, day, storeapi.DayUsage{
		Day:   day,
		Usage: storeapi.Usage{Calls: 1, Searches: 1, Users: 1, MonthUsers: 1},
	})
	sum.Calls, sum.Searches, sum.Users, sum.MonthUsers = sum.Calls+2, sum.Searches+2, sum.Users+1, sum.MonthUsers+1
	s.wantUsage(t, "", 0, day, storeapi.DayUsage{Day: day, Usage: sum})
}

func nodeDaysRoundTrip(t *testing.T, s *suite) {
	want := func(from, to, first storeapi.Day, lives ...storeapi.NodeDay) {
		t.Helper()
		got, begun, err := s.Usage.Lives(s.ctx, from, to)
		must(t, err)
		if !reflect.DeepEqual(got, lives) || begun != first {
			t.Fatalf("lives from %d to %d are %+v since day %d, want %+v since day %d",
				from, to, got, begun, lives, first)
		}
	}
	want(5, 9, 9)
	one := storeapi.NodeDay{Life: "n1#a", Day: 7, Up: []byte{1, 2}, Searches: 3, Relevance: 4}
	two := storeapi.NodeDay{Life: "n2#b", Day: 7, Up: []byte{4}}
	must(t, s.Usage.PutLife(s.ctx, one))
	must(t, s.Usage.PutLife(s.ctx, two))
	one.Up, one.Searches = []byte{1, 3}, 9
	must(t, s.Usage.PutLife(s.ctx, one))
	later := storeapi.NodeDay{Life: "n1#a", Day: 8, Up: []byte{0}}
	must(t, s.Usage.PutLife(s.ctx, later))
	want(0, 7, 7, one, two)
	want(8, 9, 7, later)
	if err := s.Usage.PutLife(s.ctx, storeapi.NodeDay{}); err == nil {
		t.Fatal("a life without a name was taken")
	}
}
