package tally

import "granary.dev/granary/internal/domain/storeapi"

const (
	// month is for how many days somebody who called counts as active.
	month = 30
	// Kept is for how many days back it is known who called.
	Kept = 64
)

// Seen is on which days somebody called: the last one, and those of the 63 before it.
type Seen struct {
	Last storeapi.Day
	Days uint64 // bit i: called i days before the last one; 0: never
}

// Mark notes a day. If it is new, the user becomes one of the active users of the months that
// end on the days from … to (of none when to is before from): those that no other day of theirs
// is in. Days that come too late to tell are taken as known.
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
