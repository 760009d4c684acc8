package evidence

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// period is a range of calendar days, each given as midnight UTC.
type period struct{ first, last time.Time }

// maxPeriods keeps the filter for a question's days within the limits of filters.
const maxPeriods = 6

// The rules know English words for days, and dates with the months that file names may have. The LLM's rewrite
// names the days for everything else.
var (
	numericDate  = lazyregexp.New(`\b\d{4}[-/.年]\d\d?[-/.月]\d\d?[日号]?|\b\d\d?[-/.]\d\d?[-/.]\d{4}\b`)
	spelledDates = []*lazyregexp.Regexp{
		lazyregexp.New(
			`\b(?P<day>\d\d?)(?:st|nd|rd|th|er|\.)? (?:of |de )?(?P<month>\pL+)(?:[.,]? (?:de )?(?P<year>\d{4})\b)?`,
		),
		lazyregexp.New(`(?P<month>\pL+)\.? (?P<day>\d\d?)(?:st|nd|rd|th)?\b(?:,? ?(?P<year>\d{4})\b)?`),
	}
)

// daysIn returns the days that a question in lower case names.
func daysIn(question string, now time.Time) (periods []period) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)

	var days []time.Time
	for _, written := range numericDate.FindAllString(question, -1) {
		days = append(days, kb.DateInName(written))
	}
	for _, form := range spelledDates {
		for _, m := range form.FindAllStringSubmatch(question, -1) {
			day, _ := strconv.Atoi(m[form.SubexpIndex("day")])
			year, _ := strconv.Atoi(m[form.SubexpIndex("year")]) // 0 if there is none
			days = append(days, readingsOf(year, kb.MonthNamed(m[form.SubexpIndex("month")]), day, today)...)
		}
	}

	periods = relativePeriods(question, today)
	for _, day := range days {
		if !day.IsZero() {
			periods = append(periods, period{day, day})
		}
	}
	return periods[:min(len(periods), maxPeriods)]
}

// readingsOf returns the days that a date may mean. Without a year, they are its last occurrence and its next.
func readingsOf(year, month, day int, today time.Time) (days []time.Time) {
	in := func(year int) time.Time { return time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC) }

	years := []int{year}
	if year == 0 {
		last := today.Year()
		if in(last).After(today) {
			last--
		}
		years = []int{last, last + 1}
	}

	for _, year := range years {
		if date := in(year); int(date.Month()) == month && date.Day() == day {
			days = append(days, date)
		}
	}
	return days
}

// filter selects the documents of a period, as a user in zone sees it.
func (p period) filter(zone *time.Location) string {
	midnight := func(day time.Time, zone *time.Location) string {
		return time.Date(day.Year(), day.Month(), day.Day(), 0, 0, 0, 0, zone).UTC().Format(time.RFC3339)
	}
	after := p.last.AddDate(0, 0, 1)

	// A date without a time, as in a file name, is stored as midnight UTC and means that day in every zone.
	return fmt.Sprintf("date = %s OR (date >= %s AND date < %s AND date != %s)",
		midnight(p.first, time.UTC), midnight(p.first, zone), midnight(after, zone), midnight(after, time.UTC))
}

// periodFilter selects the documents of any of the periods, or all if there is none.
func (e *Evidence) periodFilter(periods []period) string {
	key := e.found.GetApplied().GetConfig().GetRetrieval().GetDateKey()

	var conditions []string
	for _, p := range periods {
		condition := p.filter(e.now.Location())
		if key != "" {
			condition = fmt.Sprintf(
				`(%[1]s >= %[2]s AND %[1]s < %[3]s) OR (NOT %[1]s : "*" AND (%[4]s))`,
				"metadata."+inprocess.Quote(key),
				p.first.Format(time.DateOnly),
				p.last.AddDate(0, 0, 1).Format(time.DateOnly),
				condition,
			)
		}
		conditions = append(conditions, condition)
	}
	return strings.Join(conditions, " OR ")
}

// addPeriods adds the documents of the days that a question names, and reports whether there are any. A few are
// read, and more are searched.
func (e *Evidence) addPeriods(ctx context.Context, n needs, b Budget) (found bool, err error) {
	filter := e.periodFilter(n.periods)

	var names []string
	count := 0
	if e.api.req.GetAsOfRevision() == 0 { // an earlier revision can only be searched
		selected, err := e.tools.Select(ctx, tools.Selection{Filter: filter, Limit: maxNamed})
		if err != nil || selected.Count == 0 {
			return false, err
		}
		names, count = namesOf(selected.Documents), selected.Count
	}
	if n.summary && count > 0 && count <= maxNamed {
		return true, e.addDocuments(ctx, names, n.question, true, b)
	}

	best, err := e.searchWithin(ctx, n.question, filter)
	if err != nil {
		return false, err
	}

	// "What happened yesterday?" shares no word with what happened, so the documents follow their best chunks.
	for _, name := range names {
		hits, _, err := e.tools.Chunks(ctx, name, 0, b.Prompt/2/len(names))
		if err != nil {
			return false, err
		}
		best = append(best, withoutHits(hits, best)...)
	}
	e.prepend(passages.FirstBytes(best, b.Prompt/2))

	if n.summary {
		e.Gaps = append(e.Gaps, onlyPassages)
	}
	return len(best) > 0, nil
}

// searchWithin searches the documents that match a filter.
func (e *Evidence) searchWithin(ctx context.Context, question, filter string) ([]*v1.Hit, error) {
	return e.searchBases(ctx, &v1.SearchRequest{Query: question, Filter: filter})
}

// searchBases runs a search in all knowledge bases of the question.
func (e *Evidence) searchBases(ctx context.Context, req *v1.SearchRequest) ([]*v1.Hit, error) {
	if len(e.api.bases) == 1 {
		req.KnowledgeBase = e.api.bases[0]
	} else {
		for _, id := range e.api.bases {
			req.KnowledgeBases = append(req.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: id})
		}
	}

	found, err := e.api.Search(ctx, req)
	return slices.Clone(found.GetHits()), err // the result cache shares the response
}
