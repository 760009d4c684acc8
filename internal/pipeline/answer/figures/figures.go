// Package figures checks that the numbers, dates and quotations of a statement are in its sources. It allows for
// notation, units, rounding and one step of arithmetic.
//
// It does not understand the statement: a figure that the source states about something else passes, and so does a wrong sign.
package figures

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/clip"
)

// Limits that bound the time of a check, and its result.
const (
	maxSourceBytes = 64 << 10
	maxReported    = 10
	maxFigureRunes = 80
)

// Source is a parsed passage.
type Source struct {
	letters string // see lettersOf
	rows    []row
	scales  []float64 // that its numbers may have without stating one
}

// row is a row of a table, or a sentence.
type row struct {
	text    string
	figures []figure
	columns []int // of each figure, counted from 1; 0 in a sentence
}

var (
	sentenceEnd = regexp.MustCompile(`([\p{Ll}\d)%][.!?]) +(\p{Lu}\p{Ll}*[ ,]+\D)`)
	// scaleNotes find a scale that is stated for a whole table.
	scaleNotes = map[float64]*regexp.Regexp{
		1e3: regexp.MustCompile(`thousands|in thousand|[$€£'’‘(] ?000|000'?s|[$€£]k\b|\b(?:teur|tsd)`),
		1e6: regexp.MustCompile(`millions|[^\d ] ?(?:million|mio)|[$€£] ?['’]?m[nm]?\b`),
		1e9: regexp.MustCompile(`billions|[^\d ] ?(?:billion|mrd)|[$€£] ?bn?\b`),
	}
)

// NewSource parses a passage. The cells of a table are separated by vertical bars.
func NewSource(text string) *Source {
	text = normalize(clip.Bytes(text, maxSourceBytes))
	s := &Source{letters: lettersOf(text)}
	for scale, note := range scaleNotes {
		if note.MatchString(strings.ToLower(text)) {
			s.scales = append(s.scales, scale)
		}
	}
	for line := range strings.Lines(text) {
		if strings.Contains(line, "|") {
			s.addRow(line, 1)
			continue
		}
		for sentence := range strings.Lines(sentenceEnd.ReplaceAllString(line, "$1\n$2")) {
			s.addRow(sentence, 0)
		}
	}
	return s
}

func (s *Source) addRow(text string, firstColumn int) {
	r := row{text: text}
	for i, cell := range strings.Split(text, "|") {
		for _, f := range parse(cell) {
			if parts := strings.FieldsFunc(
				f.text,
				isSeparator,
			); f.dates == nil && len(parts) > 1 &&
				(f.amounts == nil || spacedDigits.MatchString(f.text)) {
				for _, part := range parts { // several numbers, as in a table without bars
					f.amounts = append(f.amounts, readNumber(strings.Trim(part, "$€£%"))...)
				}
			}
			r.figures, r.columns = append(r.figures, f), append(r.columns, firstColumn+i)
		}
	}
	if r.figures != nil {
		s.rows = append(s.rows, r)
	}
}

func isSeparator(r rune) bool { return r == ' ' || r == ',' }

// Context is what a statement may use besides its sources.
type Context struct {
	Question string // its numbers can be operands
	Today    time.Time
}

var (
	spacedDigits = regexp.MustCompile(`\d \d`)
	// numbering matches the numbers of list items and passages, and the indexes and exponents of variables.
	numbering = regexp.MustCompile(`(?im)^[\s#>]*\d{1,2}[.)](?:\s|$)|\bpassages? \d+|\pL(?:[_^]\{?\d\}?)+\b`)
	code      = regexp.MustCompile("(?s)```.*?```|`[^`]*`")
	quotation = regexp.MustCompile(`\B"([^"\n]+)"|„([^“”\n]+)[“”]|“([^”\n]+)”|«([^»\n]+)»|「([^」\n]+)」`)
	omission  = regexp.MustCompile(`\.\.\.|\[[^\]]*\]`)
	hedge     = regexp.MustCompile(
		`(?i)(?:\b(?:about|around|roughly|approx\w*\.?|nearly|almost|some|over|under|than|circa|ca\.|etwa|rund|knapp|environ|unos)|[~≈]) ?$`,
	)
)

// Unsupported returns the first figures of a statement in Markdown that its sources do not support.
func Unsupported(statement string, sources []*Source, c Context) (out []string) {
	statement = numbering.ReplaceAllString(normalize(statement), " ")
	var known, open []figure
	for _, f := range parse(statement) {
		if before, _, _ := strings.Cut(statement, f.text); hedge.MatchString(before[max(0, len(before)-20):]) {
			for i, a := range f.amounts {
				f.amounts[i] = a.rounded()
			}
		}
		switch y, m, d := c.Today.UTC().Date(); {
		case slices.ContainsFunc(sources, func(s *Source) bool { return s.states(f) }):
			known = append(known, f)
		case f.spelled && (f.amounts[0].value <= 2 || f.amounts[0].dimension == "" && f.amounts[0].scale == 0): // "three reasons", "one day"
		case !slices.Contains(f.dates, date{y, int(m), d}):
			open = append(open, f)
		}
	}
	for _, f := range underivable(statement, open, known, sources, c.Question) {
		out = append(out, f.text)
	}
	for _, m := range quotation.FindAllStringSubmatch(code.ReplaceAllString(statement, ""), -1) {
		if !isQuoted(strings.Join(m[1:], ""), sources) {
			out = append(out, m[0])
		}
	}
	return distinct(out)
}

func distinct(figures []string) (out []string) {
	for _, f := range figures {
		if f = clip.Runes(f, maxFigureRunes); len(out) < maxReported && !slices.Contains(out, f) {
			out = append(out, f)
		}
	}
	return out
}

func isQuoted(text string, sources []*Source) bool {
	for _, part := range omission.Split(text, -1) {
		part = lettersOf(part)
		if !slices.ContainsFunc(sources, func(s *Source) bool { return strings.Contains(s.letters, part) }) {
			return false
		}
	}
	return true
}

// lettersOf returns the letters and digits of a text in lower case, so that line breaks and punctuation do not count.
func lettersOf(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
}

// states reports whether the source has a figure.
func (s *Source) states(claimed figure) bool {
	return s.has(func(f figure, _ bool) bool { return f.text == claimed.text }) ||
		slices.ContainsFunc(
			claimed.dates,
			s.statesDate,
		) || slices.ContainsFunc(claimed.amounts[:min(len(claimed.amounts), 1)], s.statesAmount) ||
		slices.ContainsFunc(claimed.amounts, func(a amount) bool { a.step = 0; return s.statesAmount(a) })
}

func (s *Source) has(match func(f figure, inTable bool) bool) bool {
	return slices.ContainsFunc(s.rows, func(r row) bool {
		return slices.ContainsFunc(r.figures, func(f figure) bool { return match(f, r.columns[0] > 0) })
	})
}

// statesAmount allows rounding only of a number's likeliest reading: 4,900 does not support 5.
func (s *Source) statesAmount(claimed amount) bool {
	exact := claimed
	exact.step = 0
	return s.has(func(f figure, inTable bool) bool {
		return len(f.amounts) > 0 && f.amounts[0].supports(claimed, s.impliedScales(claimed, inTable)) ||
			slices.ContainsFunc(f.amounts, func(a amount) bool { return a.supports(exact, s.scales) }) ||
			claimed.isYear() && slices.ContainsFunc(f.dates, func(d date) bool {
				return float64(d.year) == claimed.value
			})
	})
}

// impliedScales returns the scales that a number may have without stating one. A table's note may be in another passage.
func (s *Source) impliedScales(claimed amount, inTable bool) []float64 {
	if s.scales == nil && inTable && claimed.scale != 0 {
		return []float64{1e3, 1e6, claimed.scale}
	}
	return s.scales
}

// statesDate also accepts a year that stands apart from its day, as in the header of a table.
func (s *Source) statesDate(claimed date) bool {
	hasYear := s.statesAmount(amount{value: float64(claimed.year), step: 1})
	return s.has(func(f figure, _ bool) bool {
		return slices.ContainsFunc(f.dates, func(d date) bool {
			return d.implies(claimed) || d.year == 0 && hasYear && d.implies(date{0, claimed.month, claimed.day})
		})
	})
}
