package kb

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
)

const (
	maxSafeInteger  = 1<<53 - 1 // the largest integer that shares its double with no other
	maxDoubleDigits = 767       // significant digits in the longest exact expansion of a double
)

// Errors of [ParseNumber]. Each continues a sentence whose subject is the text.
var (
	ErrNotNumber     = errors.New("is not a decimal number")
	ErrInexactNumber = errors.New(
		"cannot be stored exactly: a number must fit a 64-bit integer or a double; round it, or store it as a string",
	)
)

// ParseNumber returns the stored text of a decimal number. It accepts signed and unsigned 64-bit
// integers, and every way of printing a double. It rejects numbers that would lose digits.
func ParseNumber(text string) (string, error) {
	d, ok := parseDecimal(text)
	if !ok {
		return "", ErrNotNumber
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || len(d.digits) > maxDoubleDigits {
		return "", ErrInexactNumber
	}
	if integer, ok := d.integer64(); ok {
		return integer, nil
	}
	if shortest, _ := parseDecimal(NumberText(x)); d == shortest {
		return NumberText(x), nil
	}
	// Formats such as %.17g print more digits than a double needs. Plain digits are an integer, though.
	if strings.ContainsAny(text, ".eE") {
		if printed, _ := parseDecimal(strconv.FormatFloat(x, 'e', len(d.digits)-1, 64)); d == printed {
			return NumberText(x), nil
		}
	}
	return "", ErrInexactNumber
}

// IsLargeInteger reports whether a stored number is an integer that a double cannot identify.
// x is its nearest double.
func IsLargeInteger(text string, x float64) bool {
	return math.Abs(x) > maxSafeInteger && !strings.Contains(text, "e")
}

// Number is a number in a comparison.
type Number struct {
	text    string
	nearest float64
}

// NumberOf parses any text that [strconv.ParseFloat] accepts.
func NumberOf(text string) (Number, bool) {
	x, err := strconv.ParseFloat(text, 64)
	return Number{text, x}, err == nil
}

// Compare returns -1, 0 or +1. Integers of any length compare exactly, and fractions as doubles.
func (n Number) Compare(o Number) int {
	if order := cmp.Compare(n.nearest, o.nearest); order != 0 || n.text == o.text ||
		n.nearest != math.Trunc(n.nearest) {
		return order
	}
	a, okA := parseDecimal(n.text)
	b, okB := parseDecimal(o.text)
	if !okA || !okB { // infinity, or hexadecimal notation
		return 0
	}
	if a.sign != b.sign {
		return cmp.Compare(a.sign, b.sign)
	}
	return a.sign * cmp.Or(cmp.Compare(a.point, b.point), strings.Compare(a.digits, b.digits))
}

// decimal is the number sign × 0.digits × 10^point. Each number has one representation.
type decimal struct {
	sign   int    // -1, 0 or +1
	digits string // without leading or trailing zeros
	point  int64
}

// parseDecimal parses decimal notation with an optional sign, fraction and exponent.
func parseDecimal(text string) (decimal, bool) {
	d := decimal{sign: 1}
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		d.sign, text = -1, rest
	} else {
		text = strings.TrimPrefix(text, "+")
	}
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		exponent, err := strconv.ParseInt(text[i+1:], 10, 32)
		if err != nil {
			return decimal{}, false
		}
		d.point, text = exponent, text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := whole + fraction
	if digits == "" || strings.ContainsFunc(digits, func(r rune) bool { return r < '0' || r > '9' }) {
		return decimal{}, false
	}
	if digits = strings.TrimLeft(digits, "0"); digits == "" {
		return decimal{}, true
	}
	d.point += int64(len(digits) - len(fraction))
	d.digits = strings.TrimRight(digits, "0")
	return d, true
}

// integer64 returns the plain digits of d if it fits int64 or uint64.
func (d decimal) integer64() (string, bool) {
	const maxDigits = 20
	if d.sign == 0 {
		return "0", true
	}
	if d.point < int64(len(d.digits)) || d.point > maxDigits {
		return "", false
	}
	text := d.digits + strings.Repeat("0", int(d.point)-len(d.digits))
	size, err := strconv.ParseUint(text, 10, 64)
	if d.sign < 0 {
		return "-" + text, err == nil && size <= -math.MinInt64
	}
	return text, err == nil
}
