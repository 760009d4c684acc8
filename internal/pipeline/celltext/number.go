package celltext

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
)

// Number is the number in a cell.
type Number struct {
	Plain string // as [strconv.ParseFloat] accepts it
	Unit  string // a currency, "%" or nothing
}

const (
	maxNumberBytes = 64
	// maxSignedBytes is the longest number with a plus sign and no comma. Longer ones are telephone numbers.
	maxSignedBytes = 9

	// currencyPattern has only common codes, because others, such as CUP and TOP, are words too.
	currencyPattern = `[A-Z]{0,2}\p{Sc}|USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|NZD|SEK|NOK|DKK|PLN|CZK|HUF|BRL|MXN|` +
		`kr\.?|zł|Kč|円|元`
	scalePattern = `(?i:thousand|million|billion|trillion|mio\.?|mrd\.?|mm|mn|bn|tn|[kmb])`
)

var (
	// beforeDigits matches a sign on either side of a currency, and the point of ".5".
	beforeDigits = lazyregexp.New(`^([-−–] ?|[+(]?)(?:(` + currencyPattern + `)\p{Zs}*([-−(]?))?(\.?)$`)
	// afterDigits matches the point of a rank, a scale, and the end of a sign on either side of a unit.
	afterDigits = lazyregexp.New(
		`^\.?\p{Zs}?(` + scalePattern + `)??(\)?)\p{Zs}?(%|` + currencyPattern + `)?([-)]?)$`)

	currencyAtEnd = lazyregexp.New(`(?:` + currencyPattern + `)\p{Zs}?-?$`)
	scaleAtStart  = lazyregexp.New(`^\p{Zs}?(` + scalePattern + `)(?:\p{Zs}?(` + currencyPattern + `)|[^\pL\pN]|$)`)

	// digitGroup matches a thousands separator that cannot be a decimal separator.
	digitGroup   = lazyregexp.New(`['’\p{Zs}](\d{3})`)
	footnoteMark = lazyregexp.New(`\s*(?:[*†‡]+|\[\w{1,3}\])$`)
)

// exponents has the power of ten of each scale.
var exponents = map[string]int{
	"k": 3, "thousand": 3,
	"m": 6, "mm": 6, "mn": 6, "mio": 6, "million": 6,
	"b": 9, "bn": 9, "mrd": 9, "billion": 9,
	"tn": 12, "trillion": 12,
}

// Read reads a number with the signs, units and scales that spreadsheets and reports add: ($1,250.00), 15%, $1.2M.
func (notation NumberNotation) Read(text string) (n Number, ok bool) {
	if IsDigits(text) {
		return Number{Plain: text}, !HasLeadingZero(text)
	}
	if len(text) > maxNumberBytes {
		return n, false
	}

	text = WithoutFootnote(strings.Map(narrow, text))
	start, end := strings.IndexFunc(text, isDigit), strings.LastIndexFunc(text, isDigit)+1
	if start < 0 {
		return n, false
	}
	a, ok := readAffixes(text, start, end)
	if !ok {
		return n, false
	}

	digits := a.lead + text[start:end]
	if n.Plain, ok = notation(digits); !ok {
		n.Plain, ok = notation(digitGroup.ReplaceAllString(digits, "$1"))
	}
	if !ok {
		return Number{}, false
	}
	return Number{Plain: Scale(n.Plain, a.exponent), Unit: a.unit}, true
}

// narrow returns the ASCII form of a full-width character, as East Asian keyboards type digits.
func narrow(r rune) rune {
	if '！' <= r && r <= '～' {
		return r - '！' + '!'
	}
	return r
}

// affixes is what the text around the digits of a number says.
type affixes struct {
	lead     string // goes before the digits: a minus sign, "0." or both
	unit     string
	exponent int
}

func readAffixes(text string, start, end int) (a affixes, ok bool) {
	if start == 0 && end == len(text) {
		return a, true
	}
	before := beforeDigits.FindStringSubmatch(text[:start])
	if before == nil {
		return a, false
	}
	after := afterDigits.FindStringSubmatch(text[end:])
	if after == nil || before[2] != "" && after[3] != "" {
		return a, false
	}

	a.unit = before[2] + after[3]
	if scale := after[1]; scale != "" {
		if a.exponent = exponentOf(scale, a.unit != "" && a.unit != "%"); a.exponent == 0 {
			return a, false
		}
	}

	switch strings.TrimSpace(before[1]) + before[3] + "n" + after[2] + after[4] {
	case "n":
		ok = true
	case "+n":
		ok = len(text) <= maxSignedBytes || strings.Contains(text, ",")
	case "-n", "−n", "–n", "(n)":
		a.lead, ok = "-", true
	case "n-":
		a.lead, ok = "-", strings.ContainsAny(text, ".,") // 1990- is a period
	}

	if before[4] != "" {
		a.lead += "0."
	}
	return a, ok
}

// exponentOf returns the power of ten of a scale. A short one counts only in money: 5m is a length, and 4K a screen.
func exponentOf(scale string, isMoney bool) int {
	if len(scale) <= 2 && !isMoney {
		return 0
	}
	return exponents[strings.TrimSuffix(strings.ToLower(scale), ".")]
}

// ExponentBetween returns the power of ten for the digits between two parts of a text: 6 in "about $1.2M a year".
func ExponentBetween(before, after string) int {
	match := scaleAtStart.FindStringSubmatch(after)
	if match == nil {
		return 0
	}
	return exponentOf(match[1], match[2] != "" || currencyAtEnd.MatchString(before))
}

// Scale multiplies a plain number by a power of ten. Parsing the exponent avoids the rounding error of a product.
func Scale(plain string, exponent int) string {
	if exponent == 0 {
		return plain
	}

	mantissa, own, _ := strings.Cut(strings.ToLower(plain), "e")
	more, _ := strconv.Atoi(own)                                             // 0 if it has none
	x, _ := strconv.ParseFloat(mantissa+"e"+strconv.Itoa(exponent+more), 64) // the number is plain
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// commaCurrencies are mostly written with a decimal comma, so that 1.250 € is more than a thousand.
var commaCurrencies = []string{"€", "EUR", "R$", "kr", "kr.", "zł", "Kč"}

// LoneNumber reads a number that has no column to show its notation. 1,250 is then more than a thousand.
func LoneNumber(text string) (Number, bool) {
	point, isPoint := PointNumber.Read(text)
	if isPoint && (strings.Contains(text, ",") || !slices.Contains(commaCurrencies, point.Unit)) {
		return point, true
	}
	if strings.ContainsAny(text, ".,") {
		if comma, isComma := CommaNumber.Read(text); isComma {
			return comma, true
		}
	}
	return point, isPoint
}

// WithoutFootnote removes a mark such as * or [2] from the end of a text.
func WithoutFootnote(text string) string {
	if last, _ := utf8.DecodeLastRuneInString(text); !strings.ContainsRune("*†‡]", last) {
		return text
	}
	return footnoteMark.ReplaceAllString(text, "")
}

// HasLeadingZero reports whether a text is a code such as 007.
func HasLeadingZero(text string) bool { return len(text) > 1 && text[0] == '0' && IsDigits(text) }

// IsDigits reports whether a text is one or more digits.
func IsDigits(text string) bool { return text != "" && strings.TrimLeftFunc(text, isDigit) == "" }

func isDigit(r rune) bool { return '0' <= r && r <= '9' }

// FormatNumber writes 15 significant digits, as spreadsheets do, so that 0.1 + 0.2 is 0.3.
func FormatNumber(x float64) string {
	rounded := strconv.FormatFloat(x, 'g', 15, 64)
	if size := math.Abs(x); size >= 1e21 || size < 1e-9 && size > 0 {
		return rounded
	}

	x, _ = strconv.ParseFloat(rounded, 64) // it was just formatted
	if x == 0 {
		return "0" // not -0
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}
