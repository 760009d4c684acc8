package kb

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// DateInName returns the latest date in a file name or title, such as 2025, 2025-03-14, 20250314,
// 14.03.2025, "14 mars 2025" or "Q1 2025". A period counts as its first day. It returns zero if there is
// none. A date that does not exist or has two readings, such as 03-04-2025, is none, and not its year.
// It runs for every hit of a search, for which a regular expression is too slow.
func DateInName(name string) (latest time.Time) {
	for i := 0; i < len(name); i++ {
		digits := leadingRun(name[i:], isASCIIDigit)
		if len(digits) >= 4 {
			if t := dateAround(name[:i], digits, name[i+len(digits):]); t.After(latest) {
				latest = t
			}
		}
		i += len(digits)
	}
	return latest
}

// dayOfYear is what stands next to a year.
type dayOfYear struct {
	month, day int
	parts      int // 0: nothing; 1: a month or a quarter; 2: a month and a day, which may be invalid
}

func startOfMonth(month int) dayOfYear {
	if month < 1 || month > 12 {
		return dayOfYear{}
	}
	return dayOfYear{month, 1, 1}
}

// eitherOrder reads two numbers as a day and a month. The result is invalid if their order matters.
func eitherOrder(a, b int) dayOfYear {
	if a != b && max(a, b) <= 12 {
		return dayOfYear{parts: 2}
	}
	return dayOfYear{min(a, b), max(a, b), 2}
}

// in returns the date in a year, or zero if it does not exist.
func (d dayOfYear) in(year string) time.Time {
	if d.parts == 0 {
		d = startOfMonth(1)
	}
	t := time.Date(numberOf(year), time.Month(d.month), d.day, 0, 0, 0, 0, time.UTC)
	if !isYear(year) || int(t.Month()) != d.month || t.Day() != d.day {
		return time.Time{}
	}
	return t
}

func isYear(digits string) bool {
	return len(digits) == 4 && (digits[:2] == "19" || digits[:2] == "20")
}

// dateAround reads the date whose year is in digits. It returns zero if they are part of a code.
func dateAround(before, digits, after string) time.Time {
	if len(digits) == 4 && !isYear(digits) || isPartOfCode(before, digits, after) {
		return time.Time{}
	}
	if len(digits) > 4 {
		return compactDate(digits)
	}
	next := dayAfterYear(after)
	previous, certain := dayBeforeYear(before)
	if certain || previous.parts > next.parts {
		return previous.in(digits)
	}
	return next.in(digits)
}

// isPartOfCode reports whether letters touch the digits that belong to no date.
func isPartOfCode(before, digits, after string) bool {
	prefix, suffix := trailingRun(before, isASCIILetter), leadingRun(after, isASCIILetter)
	if prefix != "" && !strings.EqualFold(prefix, "fy") && monthNamed(prefix, true) == 0 {
		return true
	}

	switch {
	case suffix == "", strings.EqualFold(suffix, "q"), strings.EqualFold(suffix, "t"):
		return false
	case strings.EqualFold(suffix, "z"), strings.EqualFold(suffix, "utc"), strings.EqualFold(suffix, "gmt"):
		return len(digits) < len("20060102") // a time zone follows only a whole date
	}
	return monthNamed(suffix, true) == 0
}

// compactDate reads 20250314, which a time may follow, or 14032025.
func compactDate(digits string) time.Time {
	switch n := len(digits); {
	case n == 8, (n == 12 || n == 14 || n == 17) && digits[8:10] < "24" && digits[10:12] < "60":
		if t := (dayOfYear{numberOf(digits[4:6]), numberOf(digits[6:8]), 2}).in(digits[:4]); !t.IsZero() || n > 8 {
			return t
		}
		return eitherOrder(numberOf(digits[:2]), numberOf(digits[2:4])).in(digits[4:])
	}
	return time.Time{}
}

// separators may stand between the parts of a date.
const separators = "-_./ "

// dayAfterYear reads "-03-14", "-3-4", "-03", "-Mar-14", "-Q1" or "年3月14日".
func dayAfterYear(s string) dayOfYear {
	next := func(in func(byte) bool) (separator, run string) {
		if s != "" && strings.IndexByte(separators, s[0]) >= 0 {
			separator, s = s[:1], s[1:]
		}
		run = leadingRun(s, in)
		s = s[len(run):]
		return separator, run
	}
	if strings.HasPrefix(s, "年") || strings.HasPrefix(s, "년") {
		s = s[len("年"):]
		_, month := next(isASCIIDigit)
		if !strings.HasPrefix(s, "月") && !strings.HasPrefix(s, "월") {
			return dayOfYear{}
		}
		s = s[len("月"):]
		if _, day := next(isASCIIDigit); strings.HasPrefix(s, "日") || strings.HasPrefix(s, "号") ||
			strings.HasPrefix(s, "일") {
			return dayOfYear{numberOf(month), numberOf(day), 2}
		}
		return startOfMonth(numberOf(month))
	}
	if q := strings.TrimLeft(s, "-_ "); len(q) > 1 && q[0]|' ' == 'q' {
		return startOfMonth(3*numberOf(leadingRun(q[1:], isASCIIDigit)) - 2)
	}
	first, month := next(isASCIIDigit)
	if month == "" {
		word := leadingRun(s, isLetterByte)
		s = s[len(word):]
		if _, day := next(isASCIIDigit); isDay(day) && monthNamed(word, true) > 0 {
			return dayOfYear{monthNamed(word, true), numberOf(day), 2}
		} else if first == " " { // 2025 may be better
			return dayOfYear{}
		}
		return startOfMonth(monthNamed(word, false))
	}
	second, day := next(isASCIIDigit)
	spaced := first == " " || second == " "
	switch {
	case isDay(month) && isDay(day) && (!spaced || first == second && len(month+day) == 4) && (len(month+day) == 4 || first == second):
		return dayOfYear{numberOf(month), numberOf(day), 2}
	case len(month) == 2 && first != " ":
		return startOfMonth(numberOf(month))
	}
	return dayOfYear{}
}

// dayBeforeYear reads "14.03.", "14-03-", "03-", "14 March", "14 de marzo de", "March 14th,", "March" or "Q1".
// certain means that whatever follows the year is not its month.
func dayBeforeYear(s string) (d dayOfYear, certain bool) {
	previous := func(in func(byte) bool) (run, separator string) {
		rest := strings.TrimRight(s, separators+",")
		run, separator = trailingRun(rest, in), s[len(rest):]
		if run != "" {
			s = rest[:len(rest)-len(run)]
		}
		return run, separator
	}
	skip := func(words ...string) {
		whole := s
		if word, _ := previous(isLetterByte); !slices.ContainsFunc(words, func(w string) bool {
			return strings.EqualFold(w, word)
		}) {
			s = whole
		}
	}
	skip("de", "del", "st", "nd", "rd", "th")
	last, second := previous(isASCIIDigit)
	if first, separator := previous(isASCIIDigit); first != "" {
		if !isDay(first) || !isDay(last) || separator != second || second == " " && len(first+last) < 4 {
			return dayOfYear{}, false
		}
		if d = eitherOrder(numberOf(first), numberOf(last)); second[0] == '.' && numberOf(last) <= 12 {
			d = dayOfYear{numberOf(last), numberOf(first), 2}
		}
		year, _ := previous(isASCIIDigit) // 2024-01-15-2025-03-14
		return d, len(first+last) == 4 && !isYear(year)
	}
	word, _ := previous(isLetterByte)
	if strings.EqualFold(word, "q") {
		return startOfMonth(3*numberOf(last) - 2), false
	}
	day := last
	if day == "" {
		skip("de", "of", "st", "nd", "rd", "th", "er", "º")
		skip("st", "nd", "rd", "th", "º")
		day, _ = previous(isASCIIDigit)
	}
	switch month := monthNamed(word, isDay(day)); {
	case month > 0 && isDay(day):
		return dayOfYear{month, numberOf(day), 2}, true
	case month == 0 && len(last) == 2 && second != " ":
		return startOfMonth(numberOf(last)), false
	default:
		return startOfMonth(month), false
	}
}

func isDay(digits string) bool {
	return len(digits) <= 2 && numberOf(digits) >= 1 && numberOf(digits) <= 31
}

// isLetterByte reports whether c may be a byte of a letter in any script.
func isLetterByte(c byte) bool { return isASCIILetter(c) || c >= utf8.RuneSelf }

// numberOf converts up to four digits, and returns 0 for anything else.
func numberOf(digits string) int {
	if digits == "" || len(digits) > 4 {
		return 0
	}
	n, _ := strconv.Atoi(digits)
	return n
}

func isASCIIDigit(c byte) bool { return c >= '0' && c <= '9' }

func isASCIILetter(c byte) bool { return c|' ' >= 'a' && c|' ' <= 'z' }

func leadingRun(s string, in func(byte) bool) string {
	n := 0
	for n < len(s) && in(s[n]) {
		n++
	}
	return s[:n]
}

func trailingRun(s string, in func(byte) bool) string {
	n := len(s)
	for n > 0 && in(s[n-1]) {
		n--
	}
	return s[n:]
}

// monthNames has the months in English, and then in Danish, Dutch, French, German, Italian, Norwegian,
// Polish, Portuguese, Russian, Spanish, Swedish and Turkish. macOS writes accents as separate marks.
var monthNames = [12][]string{
	{
		"january", "januar", "januari", "janvier", "jänner", "gennaio", "stycznia", "janeiro", "января",
		"январь", "enero", "ocak",
	},
	{
		"february", "februar", "februari", "février", "fe\u0301vrier", "fevrier", "febbraio", "lutego",
		"fevereiro", "февраля", "февраль", "febrero", "şubat",
	},
	{
		"march", "marts", "maart", "mars", "märz", "ma\u0308rz", "maerz", "marzo", "marca", "março",
		"marc\u0327o", "марта", "март", "mart",
	},
	{"april", "avril", "aprile", "kwietnia", "abril", "апреля", "апрель", "nisan"},
	{"may", "maj", "mei", "mai", "maggio", "maja", "maio", "мая", "май", "mayo", "mayıs"},
	{"june", "juni", "juin", "giugno", "czerwca", "junho", "июня", "июнь", "junio", "haziran"},
	{"july", "juli", "juillet", "luglio", "lipca", "julho", "июля", "июль", "julio", "temmuz"},
	{
		"august", "augustus", "augusti", "août", "aou\u0302t", "aout", "agosto", "sierpnia", "августа",
		"август", "ağustos",
	},
	{"september", "septembre", "settembre", "września", "setembro", "сентября", "сентябрь", "septiembre", "eylül"},
	{"october", "oktober", "octobre", "ottobre", "października", "outubro", "октября", "октябрь", "octubre", "ekim"},
	{"november", "novembre", "listopada", "novembro", "ноября", "ноябрь", "noviembre", "kasım"},
	{
		"december", "desember", "décembre", "de\u0301cembre", "decembre", //nolint:misspell // French
		"dezember", "dicembre", "grudnia", "dezembro", "декабря", "декабрь", "diciembre", "aralık",
	},
}

// monthNamed returns the number of a month by its name or abbreviation, or 0. Abbreviations in other
// languages than English count only next to a day, because many are words: set, out, ago.
func monthNamed(word string, withDay bool) int {
	if utf8.RuneCountInString(word) < 3 {
		return 0
	}
	found := 0
	for m, names := range monthNames {
		for i, name := range names {
			switch {
			case len(word) > len(name) || len(word) < len(name) && i > 0 && !withDay || !strings.EqualFold(word, name[:len(word)]):
			case found != 0 && found != m+1: // jui
				return 0
			default:
				found = m + 1
			}
		}
	}
	return found
}

// MonthNamed returns the number of the month that a word names, in one of 13 languages, or 0.
func MonthNamed(word string) int { return monthNamed(word, false) }
