// Package searchlog counts the searches of one knowledge base by the hour, and remembers the
// questions that found nothing good.
//
// A search only adds to memory. What has gathered is added to one stored value a minute later, so
// a crash loses that minute. The value is bounded: [Days] of hours, and [MaxQuestions].
package searchlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// The bounds of a log.
const (
	Days          = 30
	MaxQuestions  = 200
	maxQueryBytes = 512
	kept          = Days * 24 * time.Hour
)

// Count is of the searches in some time.
type Count struct {
	Searches   int64         `json:"n"`
	Unanswered int64         `json:"u,omitempty"`
	Took       time.Duration `json:"t"` // all together
}

func (c Count) plus(o Count) Count {
	return Count{c.Searches + o.Searches, c.Unanswered + o.Unanswered, c.Took + o.Took}
}

// Question found nothing good.
type Question struct {
	Query    string    `json:"query"`
	Searches int64     `json:"searches,omitempty"`
	Reports  int64     `json:"reports,omitempty"` // by feedback
	Last     time.Time `json:"last"`
}

// Log is what is known of searches. Its JSON is the stored form.
type Log struct {
	Hours     map[int64]Count     `json:"hours,omitempty"`     // since 1970
	Questions map[string]Question `json:"questions,omitempty"` // by kb.QuestionKey
}

func hourOf(t time.Time) int64 { return t.Unix() / 3600 }

// Sum counts the searches of whole hours from a time on.
func (l *Log) Sum(from time.Time, span time.Duration) (sum Count) {
	for hour := hourOf(from); hour < hourOf(from.Add(span)); hour++ {
		sum = sum.plus(l.Hours[hour])
	}
	return sum
}

// Unanswered lists the questions, the most frequent first.
func (l *Log) Unanswered() []Question {
	return slices.SortedFunc(maps.Values(l.Questions), byFrequency)
}

func byFrequency(a, b Question) int {
	return cmp.Or(cmp.Compare(b.Searches+b.Reports, a.Searches+a.Reports), byRecency(a, b))
}

func byRecency(a, b Question) int {
	return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Query, b.Query))
}

func (l *Log) empty() bool { return len(l.Hours) == 0 && len(l.Questions) == 0 }

func (l *Log) count(hour int64, c Count) {
	if l.Hours == nil {
		l.Hours = make(map[int64]Count)
	}
	l.Hours[hour] = l.Hours[hour].plus(c)
}

func (l *Log) ask(key string, q Question) {
	if l.Questions == nil {
		l.Questions = make(map[string]Question)
	}
	if was, ok := l.Questions[key]; ok {
		q.Query, q.Searches, q.Reports = was.Query, q.Searches+was.Searches, q.Reports+was.Reports
		if was.Last.After(q.Last) {
			q.Last = was.Last
		}
	}
	l.Questions[key] = q
	if len(l.Questions) > 2*MaxQuestions { // seldom, so that it costs a search little
		l.thin()
	}
}

func (l *Log) add(more Log) {
	for hour, c := range more.Hours {
		l.count(hour, c)
	}
	for key, q := range more.Questions {
		l.ask(key, q)
	}
}

// thin gives half of the room to the most frequent questions and half to the newest, which could
// never become frequent otherwise.
func (l *Log) thin() {
	if len(l.Questions) <= MaxQuestions {
		return
	}
	rare := l.Unanswered()[MaxQuestions/2:]
	slices.SortFunc(rare, byRecency)
	for _, q := range rare[MaxQuestions/2:] {
		delete(l.Questions, kb.QuestionKey(q.Query))
	}
}

func (l *Log) expire(now time.Time) {
	oldest := now.Add(-kept)
	maps.DeleteFunc(l.Hours, func(hour int64, _ Count) bool { return hour < hourOf(oldest) })
	maps.DeleteFunc(l.Questions, func(_ string, q Question) bool { return q.Last.Before(oldest) })
}

// shortened is as much of a query as is kept. Control characters, which take six bytes in JSON,
// become spaces, and the copy lets go of a long query.
func shortened(query string) string {
	if query = strings.TrimSpace(query); len(query) > maxQueryBytes {
		query = strings.Clone(strings.ToValidUTF8(query[:maxQueryBytes], ""))
	}
	return strings.Map(func(r rune) rune { return max(r, ' ') }, query)
}
