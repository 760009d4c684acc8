package searchlog

import (
	"maps"
	"slices"
	"time"
)

// The audit log has the time of each call with its caller, so the time of a question would name who asked it. Only its
// day is stored and shown.

func dayOf(t time.Time) time.Time { return t.UTC().Truncate(day) }

func (l *Log) tallies() []tally { return []tally{l.Questions, l.Queries, l.Shared} }

// dateByDay removes the time of day from all questions, also from those that an earlier release has stored.
func (l *Log) dateByDay() {
	l.redate(func(last time.Time, _ int) time.Time { return dayOf(last) })
}

// dateByRank is [Log.dateByDay] for the store. It keeps the order of the questions, as nanoseconds into their day,
// because pruning must know the newest.
func (l *Log) dateByRank() {
	l.redate(func(last time.Time, rank int) time.Time { return dayOf(last).Add(time.Duration(rank)) })
}

func (l *Log) redate(date func(last time.Time, rank int) time.Time) {
	for _, t := range l.tallies() {
		oldestFirst := func(a, b string) int { return byRecency(t[b], t[a]) }
		for rank, key := range slices.SortedFunc(maps.Keys(t), oldestFirst) {
			q := t[key]
			q.Last = date(q.Last, rank)
			t[key] = q
		}
	}

	cs := l.Candidates
	oldestFirst := func(a, b string) int { return cs[a].Last.Compare(cs[b].Last) }
	for rank, hash := range slices.SortedFunc(maps.Keys(cs), oldestFirst) {
		c := cs[hash]
		c.Last = date(c.Last, rank)
		cs[hash] = c
	}
}

// countUnanswered counts a question without an answer. The hour of a member's would date the question itself.
func (l *Log) countUnanswered(member string, at time.Time) {
	if member == "" {
		l.count(hourOf(at), Count{Unanswered: 1})
	} else {
		l.count(hourOf(dayOf(at)), Count{UnansweredThatDay: 1})
	}
}
