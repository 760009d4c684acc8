// Package figures checks that the numbers, dates and quotations of a statement are in its sources. It allows for
// notation, numbers in words, units, rounding, one step of arithmetic, and longer calculations that are written out.
//
// It does not understand the statement: a figure that the source states about something else passes, and so does a wrong sign.
package figures

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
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
	periods []amount  // see periods
}

// row is a row of a table, or a sentence.
type row struct {
	text    string
	figures []figure
	columns []int // of each figure, counted from 1; 0 in a sentence
}

var (
	sentenceEnd = lazyregexp.New(`([\p{Ll}\d)%][.!?]) +(\p{Lu}\p{Ll}*[ ,]+\D)`)
	// scaleNotes find a scale that is stated for a whole table.
	scaleNotes = map[float64]*lazyregexp.Regexp{
		1e3: lazyregexp.New(`thousands|in thousand|[$€£'’‘(] ?000|000'?s|[$€£]k\b|\b(?:teur|tsd)`),
		1e6: lazyregexp.New(`millions|[^\d ] ?(?:million|mio)|[$€£] ?['’]?m[nm]?\b`),
		1e9: lazyregexp.New(`billions|[^\d ] ?(?:billion|mrd)|[$€£] ?bn?\b`),
	}
)

// NewSource parses a passage. The cells of a table are separated by vertical bars.
func NewSource(text string) *Source {
	text = normalize(clip.Bytes(text, maxSourceBytes))
	s := &Source{letters: lettersOf(text), periods: periods(text)}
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
			if parts := strings.FieldsFunc(f.text, isSeparator); f.dates == nil && len(parts) > 1 &&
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
	// Question is what the user wrote. An answer may repeat its figures, and calculate with them.
	Question string
	Today    time.Time
	// Counts are results of tools. An answer may state their counts, and cite the counted documents.
	Counts []*Source
	// Rows are the rows of a table in the statement that have citations of their own.
	Rows []Row
	// Earlier has the figures of the answer so far, and receives those of the statement. It may be nil.
	Earlier *Ledger
	// Workings may have the calculation behind a figure. They are no source: only their correct equations count.
	Workings string
}

// Row is a row of a table in Markdown, with the sources that it cites.
type Row struct {
	Text    string
	Sources []*Source
}

var (
	spacedDigits = lazyregexp.New(`\d \d`)
	// numbering matches the numbers of list items and passages, and the indexes and exponents of variables.
	numbering = lazyregexp.New(`(?im)^[\s#>]*\d{1,2}[.)](?:\s|$)|\bpassages? \d+|\pL(?:[_^]\{?\d\}?)+\b`)
	// pageNumber matches references to pages and slides, which say where a passage is and not what it says.
	// Only a plural introduces a list: in "on page 3, 250 people", 250 is a claim.
	pageNumber = lazyregexp.New(`(?i)(?:` + strings.Join([]string{
		`\b(?:(?:pages|slides|seiten|folien|páginas|pagine) |pp\. ?)\d+(?:(?: ?[-–] ?|, | (?:and|to|und|bis|et|à|y|e) )\d+)*`,
		`(?:\b(?:page|slide|seite|folie|p[áa]gina) |(?:^|[ (])(?:p|(?-i:S)|p[áa]g|blz)\. ?)\d+(?:[-–]\d+)?`,
		`第 ?\d+ ?[页頁]|\d+ ?ページ目`,
	}, "|") + `)([.,]\d| ?%)?`)
	code      = lazyregexp.New("(?s)```.*?```|`[^`]*`")
	quotation = lazyregexp.New(`\B"([^"\n]+)"|„([^“”\n]+)[“”]|“([^”\n]+)”|«([^»\n]+)»|「([^」\n]+)」`)
	omission  = lazyregexp.New(`\.\.\.|\[[^\]]*\]`)
	hedge     = lazyregexp.New(
		`(?i)(?:\b(?:about|around|roughly|approx\w*\.?|nearly|almost|some|over|under|than|circa|ca\.|etwa|rund|knapp|environ|unos)|[~≈]) ?$`,
	)
)

// Unsupported returns the first figures of a statement in Markdown that its sources do not support.
func Unsupported(statement string, sources []*Source, c Context) (out []string) {
	question := NewSource(c.Question)

	open, known := c.check(statement, sources, question)
	for _, f := range open {
		out = append(out, f.text)
	}

	// A figure that only the sources of other rows have is in the wrong row, or has the wrong citation.
	for _, r := range c.Rows {
		open, _ := c.check(r.Text, r.Sources, question)
		for _, f := range open {
			isLabel := f.amounts != nil && f.isYear()
			if !isLabel && anyStates(sources, f) {
				out = append(out, f.text)
			}
		}
	}

	c.Earlier.add(known, sources)

	quotable := append(slices.Clone(sources), question)
	for _, m := range quotation.FindAllStringSubmatch(claimsOf(statement), -1) {
		if !isQuoted(strings.Join(m[1:], ""), quotable) {
			out = append(out, m[0])
		}
	}
	return distinct(out)
}

// check returns the unsupported and the supported figures of a statement.
func (c Context) check(statement string, sources []*Source, question *Source) (open, known []figure) {
	claims := claimsOf(statement)
	open, known = c.classify(claims, sources, question)
	if len(open) == 0 {
		return nil, known
	}

	isGiven := func(f figure) bool {
		return anyStates(sources, f) || question.states(f) || c.Earlier.repeats(f, sources)
	}
	results, constants := provenBy(statement, isGiven, sources)
	worked, _ := provenBy(c.Workings, isGiven, sources)
	proven := slices.Concat(results, worked)
	constants = append(constants, conversionsIn(statement)...)

	open = slices.DeleteFunc(open, func(f figure) bool {
		isConstant := f.isCount() && anySupports(constants, f)
		if !isConstant && !anySupports(proven, f) && !c.Earlier.repeats(f, sources) {
			return false
		}
		known = append(known, f)
		return true
	})

	return c.derive(claims, open, known, sources)
}

// claimsOf returns a statement without the parts whose numbers claim nothing.
func claimsOf(statement string) string {
	statement = code.ReplaceAllString(normalize(statement), " ; ")
	statement = pageNumber.ReplaceAllStringFunc(statement, func(match string) string {
		if isAmount := pageNumber.FindStringSubmatch(match)[1] != ""; isAmount { // "the index slides 3.5%"
			return match
		}
		return " ; "
	})
	return numbering.ReplaceAllString(statement, " ")
}

// classify returns the figures of a statement that need another explanation, and those that are stated somewhere.
func (c Context) classify(statement string, sources []*Source, question *Source) (open, known []figure) {
	y, m, d := c.Today.Date()

	for _, f := range parse(statement) {
		if before, _, _ := strings.Cut(statement, f.text); hedge.MatchString(before[max(0, len(before)-20):]) {
			for i, a := range f.amounts {
				f.amounts[i] = a.rounded()
			}
		}

		switch {
		case anyStates(sources, f), question.states(f), f.isCount() && anyStates(c.Counts, f):
			known = append(known, f)
		case f.isFigureOfSpeech(sources), slices.Contains(f.dates, date{y, int(m), d}):
		default:
			open = append(open, f)
		}
	}
	return open, known
}

func anyStates(sources []*Source, f figure) bool {
	return slices.ContainsFunc(sources, func(s *Source) bool { return s.states(f) })
}

// isCount reports whether f is a whole number without a unit.
func (f figure) isCount() bool {
	if f.amounts == nil || f.isYear() {
		return false
	}
	a := f.amounts[0]
	return a.step == 1 && a.scale == 0 && a.dimension == ""
}

// isFigureOfSpeech reports whether a number in words is probably not taken from a source. The writer may have
// counted "three reasons", and "one day" is a claim only where the sources speak of durations.
func (f figure) isFigureOfSpeech(sources []*Source) bool {
	const largestCounted = 20
	if !f.spelled {
		return false
	}

	switch a := f.amounts[0]; {
	case f.vague:
		return true
	case a.scale != 0:
		return false
	case a.dimension == "":
		return a.value <= largestCounted
	default:
		return a.value <= 2 && !slices.ContainsFunc(sources, func(s *Source) bool { return s.measures(a.dimension) })
	}
}

// measures reports whether the source has an amount of a dimension.
func (s *Source) measures(dimension string) bool {
	return s.has(func(f figure, _ bool) bool { return f.amounts != nil && f.amounts[0].dimension == dimension })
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
		slices.ContainsFunc(claimed.dates, s.statesDate) ||
		slices.ContainsFunc(claimed.amounts[:min(len(claimed.amounts), 1)], s.statesAmount) ||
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
	isPeriod := func(period amount) bool { return period.supports(exact, nil) }
	if claimed.dimension == duration && slices.ContainsFunc(s.periods, isPeriod) {
		return true
	}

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
