package prompts

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/lazyregexp"
)

const maxSubjectBytes = 200

var (
	// englishWord matches frequent English words that are rare in other languages.
	englishWord = lazyregexp.New(
		`(?i)^(?:is|are|do|did|was there)\s|\b(?:what|which|who|whose|when|where|why|how|the|this|that|does|can|should|have|` +
			`and|with|from|about|our|my|you|any|list|show|tell|summari[sz]e|summary)\b`,
	)
	// beyondRules matches English wordings whose intent only the model can name, such as a range of days.
	beyondRules = lazyregexp.New(
		`(?i)\b(?:(?:last|this|past|previous|next) (?:\w+ )?(?:days|weeks?|weekend|months?|night|\w+day)|ago|since|recap|rundown|synopsis)\b`,
	)
)

// mayBeEnglish reports whether a question is English, or only a keyword or two. Language detection is
// unreliable for so short a text.
func mayBeEnglish(question string) bool {
	const maxKeywords = 2
	isForeignLetter := func(r rune) bool { return r > unicode.MaxASCII && unicode.IsLetter(r) }

	return englishWord.MatchString(question) ||
		len(strings.Fields(question)) <= maxKeywords && !strings.ContainsFunc(question, isForeignLetter)
}

// parseIntent reads the JSON object of a reply, and reports whether it is a rewrite.
// It leaves out invalid fields, because the others are still of use.
func parseIntent(reply string, now time.Time) (in evidence.Intent, ok bool) {
	_, object, _ := strings.Cut(reply, "{")
	var fields map[string]any
	if json.NewDecoder(strings.NewReader("{"+object)).Decode(&fields) != nil {
		return in, false
	}
	text := func(name string) string {
		if number, ok := fields[name].(float64); ok {
			return strconv.FormatFloat(number, 'f', -1, 64)
		}
		value, _ := fields[name].(string)
		return answercheck.SanitizeLine(value, maxSubjectBytes)
	}

	task := strings.ToLower(text("task"))
	in = evidence.Intent{
		Summary: task == "summary",
		Count:   task == "count" || task == "list",
		List:    task == "list",
		Latest:  task == "latest",
		Across:  task == "collect",
		Subject: text("subject"),
	}
	if page, err := strconv.Atoi(text("page")); err == nil && page > 0 && page <= math.MaxInt32 {
		in.Page = int32(page)
	}
	in.From, in.To = parseDays(text("from"), text("to"), now)

	return in, fields["queries"] != nil || in != evidence.Intent{}
}

// parseDays returns a range of days, or zeros. One without an end lasts until today.
func parseDays(from, to string, now time.Time) (first, last time.Time) {
	const minYear, maxYear = 1900, 2199 // within the range of documents' dates

	first, err := time.Parse(time.DateOnly, from)
	if err != nil {
		return time.Time{}, time.Time{}
	}
	if last, err = time.Parse(time.DateOnly, to); err != nil {
		last = time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	}
	if last.Before(first) {
		last = first
	}

	if first.Year() < minYear || last.Year() > maxYear {
		return time.Time{}, time.Time{}
	}
	return first, last
}
