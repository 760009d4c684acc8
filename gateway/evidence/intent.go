package evidence

import (
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
)

// Intent is what a question needs besides the best chunks, as the LLM's rewrite names it in any language. Rules
// fill in what the LLM has not named.
type Intent struct {
	Summary bool // of the document that Subject names, or else the one that the conversation is about
	Count   bool // of the documents that contain the words of Subject
	List    bool // with Count: their names are wanted
	Latest  bool // of the series that Subject names
	Across  bool // it asks for a list whose items many documents may hold
	Subject string

	Page     int32
	From, To time.Time // the first and the last day of the documents, at midnight UTC; both or neither are zero

	// Unknown means that the LLM has named no intent, and that the rules may not know the question's language.
	Unknown bool
}

// needs is what [Evidence.Complete] adds for a question.
type needs struct {
	question string // in lower case
	subject  string // see [Intent.Subject]

	count   *count
	summary bool
	series  []string // the words of the series whose newest document is wanted
	page    int32
	periods []period

	byLLM   bool // the LLM has named the summary
	unknown bool // see [Intent.Unknown]
}

var asksPage = lazyregexp.New(`(?:^|\PL)(?:page|slide|p\.) ?([1-9]\d{0,4})\b`)

// PageOf returns the page or slide that a question asks about, or 0.
func PageOf(question string, in Intent) int32 {
	if m := asksPage.FindStringSubmatch(normalize(question)); m != nil && in.Page == 0 {
		page, _ := strconv.ParseInt(m[1], 10, 32) // the pattern allows only small numbers
		return int32(page)
	}
	return in.Page
}

// needsOf combines the LLM's intent with what the rules recognize.
func needsOf(question string, in Intent, now time.Time) needs {
	n := needs{
		question: normalize(question),
		subject:  normalize(in.Subject),
		page:     PageOf(question, in),
		byLLM:    in.Summary,
		unknown:  in.Unknown,
	}
	n.summary = in.Summary || asksSummary.MatchString(n.question)

	if !in.From.IsZero() {
		n.periods = []period{{in.From, in.To}}
	}

	if c, ok := parseCount(n.question); ok {
		n.count = &c
	} else if in.Count {
		n.count = &count{words: []string{""}, lists: in.List}
	}

	// The LLM picks keywords better, but only the rules split "a or b".
	if in.Count && n.subject != "" && len(n.count.words) == 1 {
		n.count.words = []string{n.subject}
	}

	if n.periods == nil && n.count == nil { // in a count, the rules take a date for a word
		n.periods = daysIn(n.question, now)
	}

	if in.Latest && n.subject != "" {
		n.series = strings.Fields(n.subject)
	} else if m := asksNewest.FindStringSubmatch(n.question); m != nil && !noSeries.MatchString(m[1]) {
		n.series = strings.Fields(m[1])
	}

	return n
}

func normalize(text string) string { return strings.Join(strings.Fields(strings.ToLower(text)), " ") }
