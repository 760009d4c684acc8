package storeapi

import (
	"context"
	"time"
)

// Usage for reporting and billing is kept as daily totals. Each total is updated in the
// transaction that stores what it counts, so a node crash neither loses nor double-counts
// anything.

// Day is a day of UTC, counted from 1970-01-01.
type Day int32

// DayOf returns the day of a time.
func DayOf(t time.Time) Day {
	const day = 24 * 60 * 60
	s := t.Unix()
	if s < 0 {
		s -= day - 1
	}
	return Day(s / day)
}

// Time is the beginning of the day.
func (d Day) Time() time.Time { return time.Unix(int64(d)*24*60*60, 0).UTC() }

// Usage holds the totals of one day.
type Usage struct {
	Calls      int64 // completed tenant calls
	Failed     int64 // calls that failed with a server error
	Searches   int64 // successful searches
	Users      int64 // distinct users with a successful call
	MonthUsers int64 // distinct users in the 30 days ending with this one

	KnowledgeBases int64 // created
	Begun          int64 // knowledge bases that got their first document
	Filled         int64 // those that have finished their initial load
	FillMillis     int64 // total duration of those initial loads
	Documents      int64 // versions that became ready
	DocumentMillis int64 // their total time from acceptance to ready

	Ratings   int64 // feedback ratings
	RatingSum int64
}

// DayUsage is the usage of a day.
type DayUsage struct {
	Day Day
	Usage
}

// Add adds another's sums.
func (u *Usage) Add(o Usage) {
	u.Calls, u.Failed, u.Searches = u.Calls+o.Calls, u.Failed+o.Failed, u.Searches+o.Searches
	u.Users, u.MonthUsers = u.Users+o.Users, u.MonthUsers+o.MonthUsers
	u.KnowledgeBases, u.Begun, u.Filled, u.FillMillis = u.KnowledgeBases+o.KnowledgeBases, u.Begun+o.Begun, u.Filled+o.Filled, u.FillMillis+o.FillMillis
	u.Documents, u.DocumentMillis = u.Documents+o.Documents, u.DocumentMillis+o.DocumentMillis
	u.Ratings, u.RatingSum = u.Ratings+o.Ratings, u.RatingSum+o.RatingSum
}

// AddUsage merges entries into a list that has one entry per day.
func AddUsage(list []DayUsage, more ...DayUsage) []DayUsage {
next:
	for _, m := range more {
		for i := range list {
			if list[i].Day == m.Day {
				list[i].Add(m.Usage)
				continue next
			}
		}
		list = append(list, m)
	}
	return list
}

// NodeDay is one node incarnation's report for one day.
type NodeDay struct {
	Life string // name#boot
	Day  Day
	Up   []byte // uptime bitmap: minute m is bit 1<<(m%8) of byte m/8
	// Searches counts searches with a relevance score. Relevance is the sum of those scores, in millionths.
	Searches, Relevance int64
}

// UsageStore stores the totals. [Store.Append] adds a batch's usage, and [AuditStore.PutAccesses]
// adds the usage of new access records.
type UsageStore interface {
	BillingStore

	// Usage lists the days in [from, to] that have any usage. The tenant "" selects all tenants,
	// including erased ones.
	Usage(ctx context.Context, tenant string, from, to Day) ([]DayUsage, error)
	// EndUsage anonymizes the usage of f's tenant and deletes its user hashes. The same applies to
	// work that began before at and is recorded later. The tenant's storage ends on that day. It is idempotent.
	EndUsage(ctx context.Context, f Fence, at time.Time) error
	// PutLife stores a node incarnation's report for a day, replacing its previous one.
	PutLife(ctx context.Context, l NodeDay) error
	// Lives lists the reports for the days in [from, to], ordered by day and incarnation. first is
	// the earliest day ever reported.
	Lives(ctx context.Context, from, to Day) (list []NodeDay, first Day, err error)
}
