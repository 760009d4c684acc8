// Package tally counts what records of calls tell for reports (F2), alike in every store:
// those that are new, in the transaction that takes them.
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

// columns are the sums of a day as tables have them, in the order of [Values].
var columns = [...]string{
	"calls",
	"failed",
	"searches",
	"users",
	"month_users",
	"kbs",
	"kbs_begun",
	"kbs_filled",
	"fill_ms",
	"documents",
	"document_ms",
	"ratings",
	"rating_sum",
}

// Values are the fields of a day's usage.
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

// Columns writes each column's name into a format, such as "sum(%[1]s)", with commas between.
func Columns(format string) string {
	out := make([]string, len(columns))
	for i, c := range columns {
		out[i] = fmt.Sprintf(format, c)
	}
	return strings.Join(out, ", ")
}

// What records say; see gateway/audited.go.
const (
	searchMethod       = "granary.v1.SearchService/Search"
	explainMethod      = "granary.v1.SearchService/ExplainSearch"
	operatorCredential = "operator"
)

// Row is a day of a tenant.
type Row struct {
	Tenant string
	storeapi.DayUsage
}

// User is somebody of a tenant.
type User struct{ Tenant, Hash string }

type dayKey struct {
	tenant string
	day    storeapi.Day
}

// Counter sums records up.
type Counter struct {
	days  map[dayKey]*storeapi.Usage
	users map[User]map[storeapi.Day]bool
}

// Tenants names the tenants that records are of.
func Tenants(list []storeapi.Access) []string {
	seen := make(map[string]bool)
	for i := range list {
		if t, _ := storeapi.ParseAuditScope(list[i].Tenant); t != "" {
			seen[t] = true
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// Count begins with records that are new. Those of before a tenant's end, if it has one, are
// counted as nobody's. Those that come so late that nobody may know any more who called on their
// day count no users.
func Count(list []storeapi.Access, ended map[string]time.Time, now time.Time) *Counter {
	oldestTracked := storeapi.DayOf(now) - (Kept - month)
	c := &Counter{make(map[dayKey]*storeapi.Usage), make(map[User]map[storeapi.Day]bool)}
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
		if a.Phase != storeapi.PhaseOpen { // its end will count
			c.call(c.day(tenant, day), a)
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

func (c *Counter) call(u *storeapi.Usage, a *storeapi.Access) {
	u.Calls++
	switch a.Code {
	case "internal", "unavailable", "unknown", "data_loss", "deadline_exceeded":
		u.Failed++
	case "ok", "not_modified":
		if a.Method == searchMethod || a.Method == explainMethod {
			u.Searches++
		}
	}
}

// Users lists who called, in one order for all who lock their rows.
func (c *Counter) Users() []User {
	return slices.SortedFunc(maps.Keys(c.users), func(a, b User) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Hash, b.Hash))
	})
}

// Known tells whether the days of a user are all in what is known of them.
func (c *Counter) Known(u User, s Seen) bool {
	for day := range c.users[u] {
		if _, _, fresh := s.Mark(day); fresh {
			return false
		}
	}
	return true
}

// Active counts the days of a user that are new, and notes them.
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

// Rows lists what is to be added, in one order for all who lock those rows.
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
