package journal

import (
	"context"
	"time"
)

// What people report and bill by is counted here: sums by day, each moved in the transaction
// that takes what it counts. So a node that dies loses and doubles nothing.

// Day is a day of UTC, counted from 1970-01-01.
type Day int32

// DayOf gives the day of a time.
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

// Usage is what was done in a day.
type Usage struct {
	Calls      int64 // of tenants, that ended
	Failed     int64 // of them, by the server's fault
	Searches   int64 // that were answered
	Users      int64 // different ones whose calls were answered
	MonthUsers int64 // different ones in the 30 days that end with this one

	KnowledgeBases int64 // created
	Begun          int64 // knowledge bases that got their first document
	Filled         int64 // of those, the ones that have come to be of use since
	FillMillis     int64 // that they took, together
	Documents      int64 // versions that became ready
	DocumentMillis int64 // that they took since they were accepted, together

	Ratings   int64 // of answers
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

// AddUsage adds to a list in which each day is once.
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

// LifeDay is what a life of a node tells of a day.
type LifeDay struct {
	Life string // name#boot
	Day  Day
	Up   []byte // a bit for each minute in which it served: minute m is 1<<(m%8) of byte m/8
	// Searches whose relevance was judged, and its sum in millionths.
	Searches, Relevance int64
}

// UsageStore keeps the sums. [Store.Append] adds what a batch has, and [AuditStore.PutAccesses]
// what records tell that are new.
type UsageStore interface {
	// Usage lists the days from … to on which anything was counted, of one tenant or, for "",
	// of all, former ones too.
	Usage(ctx context.Context, tenant string, from, to Day) ([]DayUsage, error)
	// EndUsage makes what was counted of f's tenant nobody's, and forgets who its users were.
	// So it does with calls of before at that are recorded later. It may be repeated.
	EndUsage(ctx context.Context, f Fence, at time.Time) error
	// PutLife keeps what a life tells of a day, in place of what it told of it before.
	PutLife(ctx context.Context, l LifeDay) error
	// Lives lists what was told of the days from … to, by day and life. first is the first day
	// of which anything was ever told.
	Lives(ctx context.Context, from, to Day) (list []LifeDay, first Day, err error)
}
