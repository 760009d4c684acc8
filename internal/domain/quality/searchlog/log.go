// Package searchlog keeps hourly search counts for one knowledge base, its most frequent queries, and those
// that had no good result.
//
// A search only updates memory. Pending counts are merged into one stored value after a minute, so
// a crash loses up to a minute. The value is bounded by [Days] and [MaxQuestions].
//
// Invariants:
//   - Nothing names who asked. A question is dated only by its day.
//   - A member's question is listed only if it got no answer, or once [MinAskers] members have asked it. Until then its
//     text is not stored.
package searchlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
)

// The bounds of a log.
const (
	Days          = 30
	MaxQuestions  = 200
	maxQueryBytes = 512
	maxPartBytes  = 100
	day           = 24 * time.Hour
	retention     = Days * day
)

// Count aggregates the searches of a period.
type Count struct {
	Searches   int64         `json:"n"`
	Unanswered int64         `json:"u,omitempty"`
	Took       time.Duration `json:"t"` // total latency

	// UnansweredThatDay counts the questions of members in the first hour of their day. Only the sums of days have them.
	UnansweredThatDay int64 `json:"d,omitempty"`
}

func (c Count) plus(o Count) Count {
	return Count{
		Searches:          c.Searches + o.Searches,
		Unanswered:        c.Unanswered + o.Unanswered,
		Took:              c.Took + o.Took,
		UnansweredThatDay: c.UnansweredThatDay + o.UnansweredThatDay,
	}
}

// Question is a query and its counts.
type Question struct {
	Query    string    `json:"query"`
	Searches int64     `json:"searches,omitempty"`
	Reports  int64     `json:"reports,omitempty"` // by feedback
	Last     time.Time `json:"last"`
	Review   kb.Review `json:"review,omitempty"`

	// These need [kb.FeaturePartialAnswers].
	Partial  int64  `json:"partial,omitempty"`   // answers that left a part open, which Searches does not count
	OpenPart string `json:"open_part,omitempty"` // the latest such part that is known

	ByMembers int64 `json:"by_members,omitempty"` // of its uses, in [Log.Queries] and [Log.Shared]
}

func (q Question) frequency() int64 { return q.Searches + q.Reports + q.Partial }

// Log holds the search statistics. Its JSON is the stored format.
type Log struct {
	Hours     map[int64]Count `json:"hours,omitempty"`     // since 1970
	Questions tally           `json:"questions,omitempty"` // those without a good result
	Queries   tally           `json:"queries,omitempty"`   // all
	// Shared has the queries to several knowledge bases that none of them answered. They may concern any of those, so
	// only an admin of the tenant reads them.
	Shared tally `json:"shared,omitempty"`

	Candidates candidates `json:"candidates,omitempty"`
}

func hourOf(t time.Time) int64 { return t.Unix() / 3600 }

// Sum counts the searches of whole hours from a time on.
func (l *Log) Sum(from time.Time, span time.Duration) (sum Count) {
	for hour := hourOf(from); hour < hourOf(from.Add(span)); hour++ {
		sum = sum.plus(l.Hours[hour])
	}

	if span >= day {
		sum.Unanswered += sum.UnansweredThatDay
	}
	sum.UnansweredThatDay = 0
	return sum
}

// Unanswered lists the questions that no reviewer has closed, the most frequent first.
func (l *Log) Unanswered() []Question {
	return slices.DeleteFunc(l.Questions.sorted(), func(q Question) bool { return q.Review != kb.ReviewOpen })
}

// IncludeShared adds [Log.Shared] to the other queries.
func (l *Log) IncludeShared() {
	l.add(Log{Questions: l.Shared})

	// The frequent queries count each use alike. Those of members are left to the unanswered questions.
	for key, q := range l.Shared {
		q.Searches, q.Partial = q.Searches+q.Partial-q.ByMembers, 0
		if q.Searches > 0 {
			l.Queries = l.Queries.with(key, q)
		}
	}
	l.prune()
}

// Frequent lists the most frequent queries, in that order.
func (l *Log) Frequent() []Question { return l.Queries.sorted()[:min(len(l.Queries), MaxQuestions/2)] }

// tally counts a bounded number of queries, by [kb.QuestionKey].
type tally map[string]Question

func (t tally) sorted() []Question { return slices.SortedFunc(maps.Values(t), byFrequency) }

func byFrequency(a, b Question) int {
	return cmp.Or(cmp.Compare(b.frequency(), a.frequency()), byRecency(a, b))
}

func byRecency(a, b Question) int {
	return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Query, b.Query))
}

func (l *Log) empty() bool {
	return len(l.Hours)+len(l.Questions)+len(l.Queries)+len(l.Shared)+len(l.Candidates) == 0
}

func (l *Log) count(hour int64, c Count) {
	if l.Hours == nil {
		l.Hours = make(map[int64]Count)
	}
	l.Hours[hour] = l.Hours[hour].plus(c)
}

// with counts a query, and returns the tally. It accepts nil.
func (t tally) with(key string, q Question) tally {
	if key == "" {
		return t
	}
	if t == nil {
		t = make(tally)
	}
	if was, ok := t[key]; ok {
		q.Query, q.Searches, q.Reports = was.Query, q.Searches+was.Searches, q.Reports+was.Reports
		q.Partial, q.OpenPart = q.Partial+was.Partial, cmp.Or(q.OpenPart, was.OpenPart)
		q.ByMembers += was.ByMembers
		if was.Last.After(q.Last) {
			q.Last = was.Last
		}
		if q.Review != was.Review { // it went unanswered again
			q.Review = kb.ReviewOpen
		}
	}
	if t[key] = q; len(t) > 2*MaxQuestions { // amortized, to keep searches cheap
		t.prune()
	}
	return t
}

func (t tally) review(key string, review kb.Review) {
	if q, ok := t[key]; ok {
		q.Review = review
		t[key] = q
	}
}

// prune keeps the most frequent questions in half of the capacity and the newest in the other
// half. Otherwise a new question could never become frequent.
func (t tally) prune() {
	if len(t) <= MaxQuestions {
		return
	}
	rare := t.sorted()[MaxQuestions/2:]
	slices.SortFunc(rare, byRecency)
	for _, q := range rare[MaxQuestions/2:] {
		delete(t, kb.QuestionKey(q.Query))
	}
}

func (l *Log) add(more Log) {
	for hour, c := range more.Hours {
		l.count(hour, c)
	}
	for key, q := range more.Questions {
		l.Questions = l.Questions.with(key, q)
	}
	for key, q := range more.Queries {
		l.Queries = l.Queries.with(key, q)
	}
	for key, q := range more.Shared {
		l.Shared = l.Shared.with(key, q)
	}
	for hash, c := range more.Candidates {
		l.Candidates = l.Candidates.with(hash, c)
	}
	l.promote()
}

func (l *Log) prune() {
	l.Questions.prune()
	l.Queries.prune()
	l.Shared.prune()
	l.Candidates.prune()
}

func (l *Log) expire(now time.Time) {
	oldest := now.Add(-retention)
	maps.DeleteFunc(l.Hours, func(hour int64, _ Count) bool { return hour < hourOf(oldest) })
	for _, t := range l.tallies() {
		maps.DeleteFunc(t, func(_ string, q Question) bool { return q.Last.Before(oldest) })
	}
	maps.DeleteFunc(l.Candidates, func(_ string, c candidate) bool { return c.Last.Before(oldest) })
}

// Key returns what the queries that count as one have in common.
func Key(query string) string { return kb.QuestionKey(truncateQuery(query)) }

// truncateQuery returns the stored form of a query. Control characters, which take six bytes in
// JSON, become spaces. The copy releases the memory of a long query.
func truncateQuery(query string) string {
	if query = strings.TrimSpace(query); len(query) > maxQueryBytes {
		query = strings.Clone(clip.Bytes(query, maxQueryBytes))
	}
	return strings.Map(func(r rune) rune { return max(r, ' ') }, query)
}
