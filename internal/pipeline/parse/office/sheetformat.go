package office

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// numberFormat is an Excel number format, reduced to what gives a number its meaning: dates, percentages,
// currencies and leading zeros. Formats that would lose digits, such as exponents, fractions and scaling by
// thousands, are ignored.
type numberFormat []formatSection

// formatSection is one of the semicolon-separated sections of a number format.
type formatSection struct {
	condition   string // such as "<=9999"
	parts       []formatPart
	dateLetters string // the letters of a date or time in it, and "H" for a duration
	plain       bool   // the number is written as it is, between the literals
	lossy       bool
	grouped     bool
	percents    int
}

// formatPart is a literal, or one of the placeholders 0 # ? and the decimal point. G stands for the unformatted
// number.
type formatPart struct {
	placeholder byte
	literal     string
}

// maxFormatBytes is enough for the 255 characters that Excel allows in a format.
const maxFormatBytes = 1024

// builtinFormat returns the code of a built-in format, which files refer to only by id. The currency formats
// have no symbol, because that depends on the viewer's locale.
func builtinFormat(id int) string {
	switch id {
	case 1, 59:
		return "0"
	case 2, 60:
		return "0.00"
	case 3, 5, 6, 37, 38, 41, 42, 61:
		return "#,##0"
	case 4, 7, 8, 39, 40, 43, 44, 62:
		return "#,##0.00"
	case 9, 67:
		return "0%"
	case 10, 68:
		return "0.00%"
	case 14, 15, 16, 27, 28, 29, 30, 31, 34, 35, 36, 50, 51, 52, 53, 54, 55, 56, 57, 58, 71, 72, 73, 81:
		return "y-m-d"
	case 17, 74:
		return "y-m"
	case 18, 20, 32, 75:
		return "h:m"
	case 19, 21, 33, 45, 76, 78:
		return "h:m:s"
	case 47, 80:
		return "h:m:s.0"
	case 22, 77:
		return "y-m-d h:m"
	case 46, 79:
		return "[h]:m:s"
	}
	return ""
}

func parseNumberFormat(code string) numberFormat {
	if code == "" || len(code) > maxFormatBytes {
		return nil
	}
	var f numberFormat
	for more := true; more && len(f) < 3; { // a fourth section is for text
		var s formatSection
		for code != "" && code[0] != ';' {
			code = s.take(code)
		}
		code, more = strings.CutPrefix(code, ";")
		f = append(f, s)
	}
	return f
}

// take reads the first token of code and returns the rest.
func (s *formatSection) take(code string) string {
	_, size := utf8.DecodeRuneInString(code)
	rest := code[size:]
	_, next := utf8.DecodeRuneInString(rest)
	starts := func(word string) bool { return len(code) >= len(word) && strings.EqualFold(code[:len(word)], word) }
	var inner string
	switch c := code[0]; {
	case c == '"':
		inner, rest, _ = strings.Cut(rest, `"`)
	case c == '[':
		inner, rest, _ = strings.Cut(rest, "]")
		inner = s.bracket(inner)
	case c == '\\':
		inner, rest = rest[:next], rest[next:]
	case c == '_', c == '*': // padding for alignment
		rest = rest[next:]
	case starts("General"), c == '@':
		s.plain, s.parts = true, append(s.parts, formatPart{placeholder: 'G'})
		if c != '@' {
			rest = code[len("General"):]
		}
	case starts("AM/PM"):
		rest = code[len("AM/PM"):]
	case starts("E+"), starts("E-"), c == '/' && s.count("0#?") > 0:
		s.lossy = true
	case c == ',' && s.count("0#?") > 0:
		if rest != "" && strings.ContainsAny(rest[:1], "0#?") {
			s.grouped = true
		} else {
			s.lossy = true
		}
	case strings.IndexByte("0#?", c) >= 0, c == '.' && s.count(".") == 0:
		s.parts = append(s.parts, formatPart{placeholder: c})
	case strings.IndexByte("ymdhsYMDHS", c) >= 0:
		s.dateLetters += strings.ToLower(code[:1])
	default:
		if inner = code[:size]; c == '%' {
			s.percents++
		}
	}
	if inner != "" {
		s.parts = append(s.parts, formatPart{literal: inner})
	}
	return rest
}

// bracket reads a condition, a unit of a duration, a colour or a currency, and returns its visible text.
func (s *formatSection) bracket(inner string) string {
	switch lower := strings.ToLower(inner); {
	case inner == "":
	case inner[0] == '$':
		currency, _, _ := strings.Cut(inner[1:], "-")
		return currency
	case strings.ContainsAny(inner[:1], "<>="):
		s.condition = inner
	case strings.ContainsAny(lower[:1], "hms") && strings.Trim(lower, lower[:1]) == "":
		s.dateLetters += "H" + lower[:1]
	}
	return ""
}

func (s *formatSection) count(placeholders string) int {
	return countPlaceholders(s.parts, placeholders)
}

func countPlaceholders(parts []formatPart, placeholders string) int {
	n := 0
	for _, p := range parts {
		if strings.IndexByte(placeholders, p.placeholder) >= 0 {
			n++
		}
	}
	return n
}

// matches reports whether v meets the condition of the section.
func (s *formatSection) matches(v float64) bool {
	number := strings.TrimLeft(s.condition, "<>=")
	op := s.condition[:len(s.condition)-len(number)]
	bound, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	return err == nil &&
		(v < bound && strings.Contains(op, "<") || v > bound && strings.Contains(op, ">") || v == bound && strings.Contains(op, "="))
}

// section returns the section that applies to v, and whether it is the one for negative numbers.
func (f numberFormat) section(v float64) (s *formatSection, negative bool) {
	if f[0].condition != "" {
		for i := range f {
			if f[i].condition == "" || f[i].matches(v) {
				return &f[i], v < 0
			}
		}
		return &formatSection{}, false
	}
	switch {
	case v < 0 && len(f) > 1 && !f[1].plain:
		return &f[1], true
	case v == 0 && len(f) > 2:
		return &f[2], false
	}
	return &f[0], false
}

// show formats v. digits is its decimal form, from [plainNumber] or more precise.
func (f numberFormat) show(v float64, digits string, date1904 bool) string {
	if len(f) == 0 || math.IsNaN(v) || math.Abs(v) >= 1e30 || strings.Contains(digits, "e") {
		return digits
	}
	s, negative := f.section(v)
	switch {
	case s.dateLetters != "":
		return cmp.Or(s.formatTime(v, date1904), digits)
	case s.lossy:
		return digits
	}
	text := strings.TrimSpace(s.fill(strings.TrimPrefix(digits, "-")))
	number := s.plain || s.count("0#?") > 0
	switch {
	case strings.Trim(text, "-–— .$€£") == "", number && !strings.ContainsAny(text, "0123456789"):
		return digits // hidden, or a dash for zero
	case v < 0 && number && (!negative || !strings.ContainsAny(text, "-−(")): // the format shows the sign only by color
		return "-" + text
	}
	return text
}

// fill substitutes digits for the placeholders of the section.
func (s *formatSection) fill(digits string) string {
	point := len(s.parts)
	for i, p := range s.parts {
		if p.placeholder == '.' {
			point = i
		}
	}
	places := countPlaceholders(s.parts[point:], "0#?")
	whole, fraction := roundDecimal(digits, 2*s.percents, places)
	whole = strings.Repeat("0", max(0, countPlaceholders(s.parts[:point], "0")-len(whole))) + whole
	fraction = fraction[:max(len(strings.TrimRight(fraction, "0")), countPlaceholders(s.parts[point:], "0"))]
	left := countPlaceholders(s.parts[:point], "0#?") // places still to fill before the point
	if s.grouped && len(whole) < 10 {                 // longer ones are ids, searched for without separators
		for i := len(whole) - 3; i > 0; i -= 3 {
			whole = whole[:i] + "," + whole[i:]
		}
	}
	var out strings.Builder
	for i, p := range s.parts {
		switch {
		case p.placeholder == 0:
			out.WriteString(p.literal)
		case p.placeholder == 'G':
			out.WriteString(digits)
		case p.placeholder == '.':
			out.WriteString(whole)
			if fraction != "" || places == 0 && i+1 < len(s.parts) {
				out.WriteByte('.')
			}
		case i < point:
			left--
			n := max(0, len(whole)-left)
			out.WriteString(whole[:n])
			whole = whole[n:]
		case fraction != "":
			out.WriteByte(fraction[0])
			fraction = fraction[1:]
		}
	}
	return out.String()
}

// roundDecimal shifts the decimal point to the right, and rounds half up to the given places. It works on
// decimal digits, because 1.005 is slightly less than that as a float.
func roundDecimal(digits string, shift, places int) (whole, fraction string) {
	whole, fraction, _ = strings.Cut(digits, ".")
	fraction += strings.Repeat("0", shift+places+1)
	kept := []byte("0" + whole + fraction[:shift+places])
	if fraction[shift+places] >= '5' {
		i := len(kept) - 1
		for ; kept[i] == '9'; i-- {
			kept[i] = '0'
		}
		kept[i]++
	}
	return strings.TrimLeft(string(kept[:len(kept)-places]), "0"), string(kept[len(kept)-places:])
}

// plainNumber formats a number without an exponent, unless it is extremely large or small. An integer keeps all
// digits. Other numbers keep 15 significant digits, which hides floating-point error.
func plainNumber(v float64) string {
	size := math.Abs(v)
	switch {
	case v == 0:
		return "0"
	case size >= 1e30 || size < 1e-15 || math.IsNaN(v):
		return strconv.FormatFloat(v, 'g', 15, 64)
	case v != math.Trunc(v):
		if rounded, err := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 14, 64), 64); err == nil {
			v = rounded
		}
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}
