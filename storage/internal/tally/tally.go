// Package tally derives the usage counters for reports (F2) from access records, in the same way for every
// store. A store counts new records in the transaction that inserts them.
package tally

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// columns are the names of the daily usage columns, in the order of [Values].
var columns = [...]string{
	"calls", "failed", "searches", "users", "month_users", "kbs", "kbs_begun", "kbs_filled", "fill_ms",
	"documents", "document_ms", "ratings", "rating_sum",
}

// Values returns pointers to the counters of u, in column order.
func Values(u *storeapi.Usage) []*int64 {
	return []*int64{
		&u.Calls,
		&u.Failed,
		&u.Searches,
		&u.Users,
		&u.MonthUsers,
		&u.KnowledgeBases,
		&u.Begun,
		&u.Filled,
		&u.FillMillis,
		&u.Documents,
		&u.DocumentMillis,
		&u.Ratings,
		&u.RatingSum,
	}
}

// Fields returns the destinations of a row that has a day and its [Columns].
func Fields(u *storeapi.DayUsage) []any {
	dest := []any{&u.Day}
	for _, v := range Values(&u.Usage) {
		dest = append(dest, v)
	}
	return dest
}

// Columns applies a format, such as "sum(%[1]s)", to each column's name, and joins the results with commas.
func Columns(format string) string {
	out := make([]string, len(columns))
	for i, c := range columns {
		out[i] = fmt.Sprintf(format, c)
	}
	return strings.Join(out, ", ")
}

// Values of access record fields, as the gateway writes them.
const (
	searchMethod       = "granary.v1.SearchService/Search"
	explainMethod      = "granary.v1.SearchService/ExplainSearch"
	operatorCredential = "operator"
)

// Row is one tenant's usage on one day.
type Row struct {
	Tenant string
	storeapi.DayUsage
}

// User identifies a tenant's user by a hash.
type User struct{ Tenant, Hash string }

type dayKey struct {
	tenant string
	day    storeapi.Day
}

// Counter aggregates access records by tenant and day.
type Counter struct {
	days  map[dayKey]*storeapi.Usage
	users map[User]map[storeapi.Day]bool

	// Meters has the outcomes of the calls.
	Meters *Meters
}

// Tenants returns the distinct tenants of the records, sorted.
func Tenants(list []storeapi.Access) []string {
	seen := make(map[string]bool)
	for i := range list {
		if t, _ := storeapi.ParseAuditScope(list[i].Tenant); t != "" {
			seen[t] = true
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// Count aggregates new records. ended has the time at which each erased tenant ended; earlier records are
// counted under the anonymous tenant "". A record that is too old to check against its user's history counts as
// a call, but not as an active user.
func Count(list []storeapi.Access, ended map[string]time.Time, now time.Time) *Counter {
	oldestTracked := storeapi.DayOf(now) - (Kept - month)
	c := &Counter{
		days:   make(map[dayKey]*storeapi.Usage),
		users:  make(map[User]map[storeapi.Day]bool),
		Meters: SumMeters(nil, ended),
	}
	for i := range list {
		a := &list[i]
		tenant, _ := storeapi.ParseAuditScope(a.Tenant)
		if tenant == "" || a.Credential == operatorCredential || a.Phase == storeapi.PhaseSummary {
			continue
		}
		day, erased := storeapi.DayOf(a.Time), a.Time.Before(ended[tenant])
		if erased {
			tenant = ""
		}
		// A stream is counted by its end record, and a call with several records by one of them.
		if a.Phase != storeapi.PhaseOpen && a.Count > 0 {
			c.call(tenant, a)
		}
		if len(a.User) > 0 && !erased && day >= oldestTracked {
			u := User{tenant, string(a.User)}
			if c.users[u] == nil {
				c.users[u] = make(map[storeapi.Day]bool)
			}
			c.users[u][day] = true
		}
	}
	return c
}

func (c *Counter) day(tenant string, day storeapi.Day) *storeapi.Usage {
	p := dayKey{tenant, day}
	if c.days[p] == nil {
		c.days[p] = new(storeapi.Usage)
	}
	return c.days[p]
}

func (c *Counter) call(tenant string, a *storeapi.Access) {
	count := func(meter storeapi.Meter) {
		c.Meters.add(storeapi.Consumption{Tenant: tenant, Began: a.Time, Meter: meter, Amount: 1})
	}

	u := c.day(tenant, storeapi.DayOf(a.Time))
	u.Calls++
	switch a.Code {
	case "internal", "unavailable", "unknown", "data_loss", "deadline_exceeded":
		u.Failed++
	case "ok", "not_modified":
		count(storeapi.MeterServedCalls)
		if a.Method == searchMethod || a.Method == explainMethod {
			u.Searches++
		}
	case "canceled": // the caller left, so the call was neither served nor refused
	case "resource_exhausted":
		count(storeapi.MeterRefusedCalls)
		count(storeapi.MeterLimitedCalls)
	default:
		count(storeapi.MeterRefusedCalls)
	}
}

// Users lists the active users, sorted so that concurrent transactions lock their rows in the same order.
func (c *Counter) Users() []User {
	return slices.SortedFunc(maps.Keys(c.users), func(a, b User) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Hash, b.Hash))
	})
}

// Known reports whether s already has all of the user's active days.
func (c *Counter) Known(u User, s Seen) bool {
	for day := range c.users[u] {
		if _, _, fresh := s.Mark(day); fresh {
			return false
		}
	}
	return true
}

// Active adds the user's new days to s and to the counts of active users.
func (c *Counter) Active(u User, s *Seen) {
	for _, day := range slices.Sorted(maps.Keys(c.users[u])) {
		from, to, fresh := s.Mark(day)
		if !fresh {
			continue
		}
		c.day(u.Tenant, day).Users++
		for d := from; d <= to; d++ {
			c.day(u.Tenant, d).MonthUsers++
		}
	}
}

// Rows lists the increments, sorted so that concurrent transactions lock their rows in the same order.
func (c *Counter) Rows() []Row {
	out := make([]Row, 0, len(c.days))
	for p, u := range c.days {
		out = append(out, Row{p.tenant, storeapi.DayUsage{Day: p.day, Usage: *u}})
	}
	slices.SortFunc(out, func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Day, b.Day))
	})
	return out
}
