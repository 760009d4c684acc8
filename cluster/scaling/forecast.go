package scaling

import (
	"math"
	"time"
)

// Horizon is the forecast horizon.
const Horizon = 15 * time.Minute

// Method is how a forecast was made.
type Method string

// Methods, part of the API.
const (
	// ByCalendar is a seasonal forecast by time of day, weekday and date, adjusted by the current deviation from it.
	ByCalendar Method = "CALENDAR"
	// ByTrend extrapolates the last hour. It is the fallback when there is no seasonal forecast, or that was less
	// accurate yesterday.
	ByTrend Method = "TREND"
)

// Forecast is the load at the [Horizon].
type Forecast struct {
	Load float64 // in instances that are fully used
	By   Method
}

// LearnEvery is how often a [Model] is refitted.
const LearnEvery = 6 * time.Hour

const (
	quarters       = 96                         // quarter hours in a day
	perQuarter     = samplesADay / quarters     // samples
	ahead          = int(Horizon / SampleEvery) // samples
	samplesPerHour = int(time.Hour / SampleEvery)
	checked        = int(24 * time.Hour / SampleEvery) // samples on which methods are compared
	learnDays      = 8 * 7                             // training window
	minDays        = 2                                 // minimum history for a seasonal forecast
	halfLife       = 3 * 7.                            // days after which a sample counts half
	loadOffset     = .05                               // added to loads, because the logarithm of 0 is not finite
	sweeps         = 4
)

// Regularization of each effect, in samples: with few samples, an effect shrinks toward zero.
const (
	ridgeQuarter, ridgeWeekday, ridgeBoth, ridgeDate = 3, 30, 2, 60
)

// Model is a fitted model of a group's load.
type Model struct {
	history  History
	group    Group
	calendar bool // otherwise the trend is more accurate
	baseline
	first  int            // day before the one it was learned on
	days   [3]assumed     // from that one on
	totals map[int]*total // of days
}

// assumed holds a forecast's inputs for one day.
type assumed struct {
	level float64 // of the week before it
	date  float64 // that date's deviation from the baseline a year ago
}

// Learn fits a model to a group's history. It takes a few milliseconds.
func Learn(h History, g Group, now time.Time) *Model {
	m := &Model{history: h, group: g, first: DayOf(now) - 1, totals: make(map[int]*total)}
	end := sampleOf(now)
	if !m.learn(end - checked) {
		return m
	}
	if own, trend := m.errors(end-checked, end); own < trend {
		m.calendar = m.learn(end)
	}
	return m
}

// point is a training sample.
type point struct {
	sample  int
	y       float64 // logarithm of the load, without the level of the week before
	weight  float64
	weekday int
	quarter int
}

// learn fits the weeks before a sample. It reports false if there is too little history.
func (m *Model) learn(end int) bool {
	m.baseline = baseline{}
	points := make([]point, 0, learnDays*samplesADay)
	last := end / samplesADay
	for day := last - learnDays; day <= last; day++ {
		t := m.total(day)
		level, ok := m.level(day)
		if !ok || t.n == 0 {
			continue
		}
		weight := math.Exp2(-float64(last-day) / halfLife)
		for i, y := range t.logs {
			if sample := day*samplesADay + i; sample < end && !math.IsNaN(y) {
				points = append(points, point{sample, y - level, weight, weekdayOf(day), i / perQuarter})
			}
		}
	}
	if len(points) < minDays*samplesADay {
		return false
	}
	m.fit(points)
	m.persistence(points)
	for i := range m.days {
		m.days[i].level, _ = m.level(m.first + i)
		m.days[i].date = m.date(m.first + i)
	}
	return true
}

// total holds a day's log loads, with NaN for unknown ones.
type total struct {
	logs [samplesADay]float64
	sum  float64
	n    int
}

func (m *Model) total(day int) *total {
	t := m.totals[day]
	if t != nil {
		return t
	}
	t = new(total)
	m.totals[day] = t
	d := m.history[day]
	for i := range t.logs {
		t.logs[i] = math.NaN()
		if d != nil && d[i][m.group].Instances > 0 {
			t.logs[i] = math.Log(d[i][m.group].Load + loadOffset)
			t.sum, t.n = t.sum+t.logs[i], t.n+1
		}
	}
	return t
}

// level is the mean of the week before a day; false when half of that day is not known.
func (m *Model) level(day int) (float64, bool) {
	sum, n := 0., 0
	for d := day - 7; d < day; d++ {
		t := m.total(d)
		sum, n = sum+t.sum, n+t.n
	}
	return sum / float64(max(n, 1)), n >= samplesADay/2
}

// date returns the same date's deviation from the baseline last year.
func (m *Model) date(day int) float64 {
	day = DayOf(startOf(day).AddDate(-1, 0, 0))
	level, ok := m.level(day)
	t := m.total(day)
	if !ok || t.n == 0 {
		return 0
	}
	sum := 0.
	for i, y := range t.logs {
		if !math.IsNaN(y) {
			sum += y - level - m.at(day*samplesADay+i)
		}
	}
	return sum / float64(t.n+ridgeDate)
}

// day returns the forecast's inputs for the day of a sample.
func (m *Model) day(sample int) assumed {
	return m.days[min(max(sample/samplesADay-m.first, 0), len(m.days)-1)]
}

// Forecast predicts the load at the horizon, from the mean of the last five minutes.
func (m *Model) Forecast(now time.Time, load float64) Forecast {
	if !m.calendar {
		return Forecast{Load: m.trend(sampleOf(now), load), By: ByTrend}
	}
	return Forecast{Load: m.byCalendar(sampleOf(now), load), By: ByCalendar}
}

func (m *Model) byCalendar(sample int, load float64) float64 {
	then := sample + ahead
	today, thatDay := m.day(sample), m.day(then)
	apart := math.Log(load+loadOffset) - today.level - today.date - m.at(sample)
	// A deviation that has lasted an hour persists. A newer one persists in part.
	slow, n := apart, 1.
	for i := sample - samplesPerHour; i < sample; i++ {
		if s := m.history.sample(i, m.group); s.Instances > 0 {
			day := m.day(i)
			slow, n = slow+math.Log(s.Load+loadOffset)-day.level-day.date-m.at(i), n+1
		}
	}
	slow /= n
	return max(0, math.Exp(today.level+thatDay.date+m.at(then)+slow+m.stays*(apart-slow))-loadOffset)
}

// trend extrapolates the last hour, to at most twice the load.
func (m *Model) trend(sample int, load float64) float64 {
	// The slope of the least-squares line.
	var n, sx, sy, sxx, sxy float64
	add := func(x, y float64) { n, sx, sy, sxx, sxy = n+1, sx+x, sy+y, sxx+x*x, sxy+x*y }
	add(0, load)
	for i := 1; i <= samplesPerHour; i++ {
		if s := m.history.sample(sample-i, m.group); s.Instances > 0 {
			add(-float64(i), s.Load)
		}
	}
	if n <= float64(samplesPerHour)/2 {
		return load
	}
	slope := (n*sxy - sx*sy) / (n*sxx - sx*sx)
	return min(max(load+slope*float64(ahead), 0), 2*load)
}

// errors are the mean errors of both methods between two samples, in instances.
func (m *Model) errors(from, to int) (calendar, trend float64) {
	n := 0.
	for i := from; i < to-ahead; i++ {
		now, then := m.history.sample(i, m.group), m.history.sample(i+ahead, m.group)
		if now.Instances > 0 && then.Instances > 0 {
			calendar += math.Abs(m.byCalendar(i, now.Load) - then.Load)
			trend += math.Abs(m.trend(i, now.Load) - then.Load)
			n++
		}
	}
	return calendar / max(n, 1), trend / max(n, 1)
}
