package tally

import "granary.dev/granary/internal/domain/storeapi"

const (
	// month is the number of days for which a user counts as active after a call.
	month = 30
	// Kept is the number of days for which a user's activity is remembered.
	Kept = 64
)

// Seen records on which days a user was active: the latest one, and a bitmap of the 63 days before it.
type Seen struct {
	Last storeapi.Day
	Days uint64 // bit i: active i days before Last; 0 if never active
}

// Mark records activity on a day, and reports whether that day is new. If so, the user newly counts as a
// monthly active user on the days from … to: those whose 30-day window contains no other active day of the
// user. The range is empty if to is before from. A day that is too old to check against the bitmap counts as
// already known.
func (s *Seen) Mark(day storeapi.Day) (from, to storeapi.Day, fresh bool) {
	from, to = day, day+month-1
	switch back := s.Last - day; {
	case s.Days == 0:
		s.Last, s.Days = day, 1
	case back < 0:
		from = max(from, s.Last+month)
		s.Last, s.Days = day, s.Days<<uint(-back)|1
	case back > Kept-month || s.Days&(1<<uint(back)) != 0:
		return 0, 0, false
	default:
		s.Days |= 1 << uint(back)
		for b := back + 1; b < back+month; b++ {
			if s.Days&(1<<uint(b)) != 0 {
				from = max(from, s.Last-b+month)
				break
			}
		}
		for b := back - 1; b >= 0; b-- {
			if s.Days&(1<<uint(b)) != 0 {
				to = min(to, s.Last-b-1)
				break
			}
		}
	}
	return from, to, true
}
