package report

import (
	"math"
	"math/bits"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	minutesADay = 24 * 60
	millionth   = 1e-6
)

// Figures is the usage of a range of days. An average of no values is NaN.
type Figures struct {
	Tenant   string // "" for all
	From, To storeapi.Day
	// Usage has the sums. Distinct users cannot be summed across days: MonthUsers counts those of the 30 days up to the
	// last one.
	storeapi.Usage

	Relevance       float64 // average score of the best hit, 0 to 1
	Satisfaction    float64 // average rating, 1 to 5
	Completion      float64 // share of new knowledge bases that became usable, 0 to 1
	FillMinutes     float64 // average time until they did
	DocumentSeconds float64 // average processing time of a document
	// Availability is the percentage of minutes in which a node served, times the share of calls without a server
	// error.
	Availability float64

	// What is billed. [Recent] lacks it.
	Meters          map[storeapi.Meter]int64
	StorageBytes    int64 // at the end of the last day
	StorageByteDays int64 // the sum of that over all days
}

// hasUsage reports whether anything was counted or stored.
func (f Figures) hasUsage() bool {
	return f.Calls > 0 || f.Documents > 0 || len(f.Meters) > 0 || f.StorageByteDays > 0
}

// history holds the stored usage of a range of days.
type history struct {
	tenant string // "" for all
	now    time.Time
	days   map[storeapi.Day]storeapi.Usage
	uptime map[storeapi.Day]*served
	first  storeapi.Day // the first day with data

	meters map[storeapi.Day][]storeapi.MeterDay
	stored map[storeapi.Day]int64
}

// served is the sum of all nodes' reports for a day.
type served struct {
	up                  [minutesADay / 8]byte
	searches, relevance int64
}

func newHistory(now time.Time, days []storeapi.DayUsage, lives []storeapi.NodeDay, first storeapi.Day) *history {
	h := &history{
		now:    now,
		days:   make(map[storeapi.Day]storeapi.Usage),
		uptime: make(map[storeapi.Day]*served),
		first:  first,
	}
	for _, d := range days {
		h.days[d.Day] = d.Usage
	}
	for _, l := range lives {
		s := h.uptime[l.Day]
		if s == nil {
			s = new(served)
			h.uptime[l.Day] = s
		}
		for i := range min(len(l.Up), len(s.up)) {
			s.up[i] |= l.Up[i]
		}
		s.searches, s.relevance = s.searches+l.Searches, s.relevance+l.Relevance
	}
	return h
}

// figures sums up the days from … to.
func (h *history) figures(from, to storeapi.Day) Figures {
	f := Figures{Tenant: h.tenant, From: from, To: to, Meters: make(map[storeapi.Meter]int64)}
	var up, minutes int
	var searches, relevance int64
	for day := from; day <= to; day++ {
		f.Add(h.days[day])
		for _, m := range h.meters[day] {
			f.Meters[m.Meter] += m.Amount
		}
		f.StorageByteDays += h.stored[day]

		u, m := h.minutes(day)
		up, minutes = up+u, minutes+m
		if s := h.uptime[day]; s != nil && h.tenant == "" { // nodes do not report relevance by tenant
			searches, relevance = searches+s.searches, relevance+s.relevance
		}
	}

	f.StorageBytes = h.stored[to]
	f.MonthUsers = h.days[to].MonthUsers
	if from != to {
		f.Users = 0
	}
	f.Relevance = share(float64(relevance)*millionth, searches)
	f.Satisfaction = share(float64(f.RatingSum), f.Ratings)
	f.Completion = share(float64(f.Filled), f.Begun)
	f.FillMinutes = share(float64(f.FillMillis)/60_000, f.Filled)
	f.DocumentSeconds = share(float64(f.DocumentMillis)/1000, f.Documents)
	f.Availability = 100 * share(float64(up), int64(minutes))
	if f.Calls > 0 {
		f.Availability *= 1 - float64(f.Failed)/float64(f.Calls)
	}
	return f
}

func share(sum float64, n int64) float64 {
	if n == 0 {
		return math.NaN()
	}
	return sum / float64(n)
}

// minutes returns a day's minutes of uptime, and its total: the completed minutes since any node first served.
func (h *history) minutes(day storeapi.Day) (up, all int) {
	s, from, to := h.uptime[day], 0, minutesADay
	switch today := storeapi.DayOf(h.now); {
	case day < h.first || day > today:
		return 0, 0
	case day == today:
		to = h.now.UTC().Hour()*60 + h.now.UTC().Minute()
	}
	if s == nil {
		return 0, to
	}
	if day == h.first {
		for from < to && s.up[from/8]&(1<<(from%8)) == 0 {
			from++
		}
	}
	for i, b := range s.up {
		if keep := to - 8*i; keep < 8 { // only completed minutes count
			b &= 1<<max(keep, 0) - 1
		}
		up += bits.OnesCount8(b)
	}
	return up, to - from
}
