package tally

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// F2: however often and in whatever order a user's days arrive, the user counts once per day and once per
// 30-day window.
func TestF2_ActiveUsersAreCountedOnce(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		c, known := Count(nil, nil, time.Time{}), make(map[User]*Seen)
		days := make(map[User]map[storeapi.Day]bool)
		at := storeapi.Day(20_000)
		for range 200 {
			at += storeapi.Day(r.IntN(4) / 3 * r.IntN(50))
			u, day := User{"acme", string(rune('a' + r.IntN(3)))}, at-storeapi.Day(r.IntN(Kept-month+1))
			if known[u] == nil {
				known[u], days[u] = new(Seen), make(map[storeapi.Day]bool)
			}
			if s := known[u]; s.Days != 0 && s.Last-day > Kept-month {
				continue
			}
			days[u][day] = true
			c.users = map[User]map[storeapi.Day]bool{u: {day: true}}
			c.Active(u, known[u])
			if !c.Known(u, *known[u]) {
				t.Fatalf("seed %d: day %d is not known", seed, day)
			}
		}
		for d := storeapi.Day(19_900); d <= at+month; d++ {
			var users, monthly int64
			for _, of := range days {
				in := false
				for back := range storeapi.Day(month) {
					in = in || of[d-back]
				}
				if in {
					monthly++
				}
				if of[d] {
					users++
				}
			}
			if got := c.day("acme", d); got.Users != users || got.MonthUsers != monthly {
				t.Fatalf("seed %d: day %d has %d users, %d in the month; want %d, %d",
					seed, d, got.Users, got.MonthUsers, users, monthly)
			}
		}
	}
}

// F2: tenants' calls are counted by their response code. Calls of operators, unauthenticated calls and calls of
// erased tenants are not attributed to a tenant.
func TestF2_CallsAreCountedByResponseCode(t *testing.T) {
	noon := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	call := func(tenant, credential, phase, method, code string, at time.Time) storeapi.Access {
		return storeapi.Access{
			Tenant:     tenant,
			Credential: credential,
			Phase:      phase,
			Method:     method,
			Code:       code,
			Time:       at,
			Count:      1,
		}
	}
	c := Count([]storeapi.Access{
		call(
			"acme",
			"token",
			"",
			searchMethod,
			"ok",
			noon,
		),
		call("acme", "api_key", "", searchMethod, "not_modified", noon),
		call(
			"acme@5",
			"token",
			"",
			searchMethod,
			"unavailable",
			noon,
		),
		call("acme", "token", "", "other", "not_found", noon),
		call(
			"acme",
			"token",
			storeapi.PhaseOpen,
			"watch",
			"ok",
			noon,
		),
		call("acme", "token", storeapi.PhaseEnd, "watch", "canceled", noon),
		call("acme", "operator", "", "other", "ok", noon),
		call("", "", "", "other", "unauthenticated", noon),
		call(
			"",
			"",
			storeapi.PhaseSummary,
			"",
			"unauthenticated",
			noon,
		),
		call("acme", "token", "", searchMethod, "ok", noon.Add(12*time.Hour)),
		call("gone", "token", "", searchMethod, "ok", noon),
	}, map[string]time.Time{"gone": noon.Add(time.Hour)}, noon)
	day := storeapi.DayOf(noon)
	want := []Row{
		{"", storeapi.DayUsage{Day: day, Usage: storeapi.Usage{Calls: 1, Searches: 1}}},
		{"acme", storeapi.DayUsage{Day: day, Usage: storeapi.Usage{Calls: 5, Failed: 1, Searches: 2}}},
		{"acme", storeapi.DayUsage{Day: day + 1, Usage: storeapi.Usage{Calls: 1, Searches: 1}}},
	}
	if got := c.Rows(); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	if !day.Time().Equal(noon.Add(-12*time.Hour)) || storeapi.DayOf(time.Unix(-1, 0)) != -1 {
		t.Errorf("day %d begins at %v", day, day.Time())
	}
}

// F2: user activity is forgotten after a while. A record that arrives later counts no user, rather than risk
// counting one twice.
func TestF2_RecordsThatComeTooLateCountNoUser(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	for days, users := range map[int]int{0: 1, Kept - month: 1, Kept - month + 1: 0} {
		a := storeapi.Access{
			Tenant:     "acme",
			Credential: "token",
			Code:       "ok",
			Time:       now.AddDate(0, 0, -days),
			User:       []byte("u"),
			Count:      1,
		}
		if c := Count([]storeapi.Access{a}, nil, now); len(c.Users()) != users || len(c.Rows()) != 1 {
			t.Errorf("%d days later: %d users, %d rows", days, len(c.Users()), len(c.Rows()))
		}
	}
}

// Each field of storeapi.Usage has a column, in the same order.
func TestColumnsAreTheFields(t *testing.T) {
	var u storeapi.Usage
	v := reflect.ValueOf(&u).Elem()
	values := Values(&u)
	if v.NumField() != len(values) || len(values) != len(columns) {
		t.Fatalf("%d fields, %d values, %d columns", v.NumField(), len(values), len(columns))
	}
	for i, p := range values {
		*p = int64(i + 1)
		if v.Field(i).Int() != int64(i+1) {
			t.Errorf("field %d is not value %d", i, i)
		}
	}
}
