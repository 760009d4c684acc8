package figures

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/lazyregexp"
)

// figure is a number or a date as it was written, with each way to read it. One without a reading, such as the version
// 1.2.3, equals only itself.
type figure struct {
	text     string
	amounts  []amount // the likeliest first
	dates    []date
	spelled  bool // written in words
	vague    bool // a word such as "first" or "half"
	negative bool
	exact    float64 // before it was rounded, once the check has calculated it
}

// amount is one reading of a number, without its sign.
type amount struct {
	value float64
	step  float64 // the value of its last digit
	scale float64 // such as a million; 0 if none was stated
	unit
}

const digits = "0123456789"

var (
	token = lazyregexp.New(
		`\d\d?:\d\d\b|\d{1,3}(?:[ '’]\d{3}\b)+(?:[.,]\d+)?|(?:\B\.)?\d+(?:[.,]\d+)*|[万亿億%$€£¥]|` +
			`(?i:[ap]\.m\.|(?:per cento?|pour cent|por ci?ento)\b)|\p{Latin}+|` + hanNumber + `|` + hanUnits,
	)
	// notations say how numbers are grouped, and what their decimal separator is.
	notations = []struct {
		pattern *lazyregexp.Regexp
		plain   *strings.Replacer
	}{
		{lazyregexp.New(`^(?:\d*|[1-9]\d{0,2}(?:,\d\d)*(?:[, '’]\d{3})+)(?:\.\d+)?$`), strings.NewReplacer(",", "",
			" ", "", "'", "", "’", "")},
		{lazyregexp.New(`^(?:\d+|[1-9]\d{0,2}(?:[. ]\d{3})+)(?:,\d+)?$`), strings.NewReplacer(".", "", " ",
			"", ",", ".")},
	}
	markup = strings.NewReplacer("*", "", `\`, "", "{,}", ",", "−", "-", "٫", ".", "٬", ",")
)

// normalize removes emphasis, and unifies spaces and the digits of other scripts.
func normalize(text string) string {
	return markup.Replace(norm.NFKC.String(strings.Map(func(r rune) rune {
		for _, zero := range "٠۰०০๐" {
			if r >= zero && r <= zero+9 {
				return '0' + r - zero
			}
		}
		if unicode.Is(unicode.No, r) { // a footnote mark would become a digit
			return ' '
		}
		return r
	}, text)))
}

// tokens are the words, numbers and symbols of a text.
type tokens struct {
	text  string
	spans [][]int
}

func (t tokens) word(i int) string { return strings.ToLower(t.text[t.spans[i][0]:t.spans[i][1]]) }

// next returns the token after i if it follows directly, or else "".
func (t tokens) next(i int) string {
	if i < 0 || i+1 >= len(t.spans) || strings.Trim(t.text[t.spans[i][1]:t.spans[i+1][0]], " -()") != "" {
		return ""
	}
	if word := t.word(i + 1); !strings.HasPrefix(word, "p") || !strings.Contains(word, " ") {
		return word
	}
	return percent // "per cent" and its translations
}

// unitAfter returns the unit that follows token i.
func (t tokens) unitAfter(i int) (unit, bool) {
	number, word := t.word(i), t.next(i)
	switch {
	case word == "an" && (number == "un" || number == "1"): // French, and otherwise an English article
		word = "year"
	case word == "年" && utf8.RuneCountInString(number) == len("2024"): // a date, not a duration
		return unit{}, false
	}
	u, ok := units[word]
	return u, ok
}

// periods returns the durations that a text states without a number, as in "for a year" and "monthly".
func periods(text string) (out []amount) {
	t := tokens{text, token.FindAllStringIndex(text, -1)}
	for i := range t.spans {
		word := periodWords[t.word(i)]
		if slices.Contains([]string{"a", "an", "per", "every", "each", "pro", "par", "por"}, t.word(i)) {
			word = t.next(i)
		}
		if u := units[word]; u.dimension == duration {
			out = append(out, amount{value: 1, step: 1, unit: u})
		}
	}
	return out
}

// parse returns the figures of a normalized text.
func parse(text string) []figure {
	found, text := cutDates(text)
	t := tokens{text, token.FindAllStringIndex(text, -1)}
	for i := 0; i < len(t.spans); i++ {
		first, word := i, t.word(i)
		var f figure
		if strings.ContainsAny(word, digits) {
			f.amounts = readNumber(word)
		} else if spelled, last, ok := t.readSpelled(i); ok {
			f, i = spelled, last
		} else {
			continue
		}

		before := strings.TrimRight(text[:t.spans[first][0]], "$€£ ")
		f.negative = strings.HasSuffix(before, "(") || strings.HasSuffix(before, "-")
		first, i = t.addUnits(&f, first, i)
		f.text = text[t.spans[first][0]:t.spans[i][1]]
		if price, ok := t.withCents(f, i); ok {
			f.amounts = append(f.amounts, price)
		}
		found = append(found, f)
	}
	return found
}

// withCents reads a price as it is spoken, such as "twelve euros fifty". f is its first part, up to token last.
func (t tokens) withCents(f figure, last int) (amount, bool) {
	if !f.spelled || !slices.Contains(currencies, f.amounts[0].dimension) || f.amounts[0].scale != 0 {
		return amount{}, false
	}
	if t.next(last) == "and" {
		last++
	}
	if t.next(last) == "" {
		return amount{}, false
	}

	cents, _, ok := t.readWords(last + 1)
	price := amount{value: f.amounts[0].value + cents.value/100, step: 0.01, unit: f.amounts[0].unit}
	return price, ok && cents.value < 100
}

func readNumber(word string) (out []amount) {
	const maxDigits = 15 // that a float64 tells apart
	if hours, minutes, ok := strings.Cut(word, ":"); ok {
		h, _ := strconv.Atoi(hours)
		m, _ := strconv.Atoi(minutes)
		return []amount{{value: float64(h) + float64(m)/60, unit: unit{clock, 1}}}
	}
	if !strings.ContainsAny(word, digits) {
		return nil
	}
	for _, n := range notations {
		plain := n.plain.Replace(word)
		if point := strings.IndexByte(plain, '.'); point >= 0 && point < maxDigits-1 { // as in the mean of a column
			plain = plain[:min(len(plain), maxDigits)]
		}
		if value, err := strconv.ParseFloat(plain, 64); err == nil && len(plain) <= maxDigits &&
			(out == nil || out[0].value != value) && n.pattern.MatchString(word) {
			_, decimals, _ := strings.Cut(plain, ".")
			out = append(out, amount{value: value, step: math.Pow10(-len(decimals))})
		}
	}
	return out
}

// addUnits applies the currency before the tokens of a number, and the scale and unit after them. It returns the extended range.
func (t tokens) addUnits(f *figure, first, last int) (from, to int) {
	if f.amounts == nil {
		return first, last
	}
	u, scale, value := f.amounts[0].unit, 0.0, f.amounts[0].value
	if half := strings.ReplaceAll(t.next(last), ".", ""); (half == "am" || half == "pm") && value < 13 {
		if value = math.Mod(value, 12); half == "pm" {
			value += 12
		}
		f.amounts = append([]amount{{value: value, unit: unit{clock, 1}}}, f.amounts...)
		return first, last + 1
	}
	if t.next(first-1) != "" {
		switch before := t.word(first - 1); before {
		case "$", "€", "£", "¥", "usd", "eur", "gbp", "chf":
			u, first = units[before], first-1
		case "fy":
			f.amounts = append(f.amounts, amount{value: 2000 + value, step: 1})
		}
	}
	metres := t.next(last) == "m" && u == unit{}
	if s, ok := scales[t.next(last)]; ok {
		scale, last = s, last+1
	}
	after, ok := t.unitAfter(last)
	if startsNext := strings.ContainsAny(t.next(last), "$€£¥") &&
		strings.ContainsAny(t.next(last+1), digits); ok && !startsNext &&
		u == (unit{}) {
		u, last = after, last+1
		if u.dimension == percent && strings.HasPrefix(t.next(last), "point") {
			last++
		}
	}
	for i, a := range f.amounts {
		if f.amounts[i].scale, f.amounts[i].unit = scale, u; metres {
			f.amounts = append(f.amounts, amount{value: a.value, step: a.step, unit: units["m"]})
		}
	}
	return first, last
}

func (a amount) isYear() bool {
	return a.step == 1 && a.value >= 1900 && a.value <= 2100 && a.scale == 0 && a.unit == unit{}
}

// rounded widens the step of a number that is declared approximate to its last digit that is not 0.
func (a amount) rounded() amount {
	for !a.isYear() && a.step >= 1 && a.value > 0 && math.Mod(a.value, 10*a.step) == 0 {
		a.step *= 10
	}
	return a
}

// supports reports whether claimed is a, possibly rounded or in another unit. implied has the scales that a may have
// without stating one, as in a table "in thousands".
func (a amount) supports(claimed amount, implied []float64) bool {
	_, ok := a.match(claimed, implied)
	return ok
}

// match is like supports, and also returns the value of a in the scale and unit of claimed.
func (a amount) match(claimed amount, implied []float64) (float64, bool) {
	value, claimedScale := a.value, cmp.Or(claimed.scale, 1)
	if a.dimension != "" && claimed.dimension != "" {
		if a.dimension != claimed.dimension {
			return 0, false
		}
		value *= a.factor / claimed.factor
	}
	if a.isYear() || claimed.isYear() {
		claimed.step = 0
	}

	switch {
	case a.scale != 0:
		// A range such as "3 to 4 million" states its scale once.
		if claimed.scale == 0 && claimed.dimension != percent && claimed.value == value {
			return value, true
		}
		return claimed.accept(value * a.scale / claimedScale)
	case claimed.equals(value / claimedScale):
		return value / claimedScale, true
	case claimed.dimension == percent:
		isFraction := a.dimension == "" && value < 1 && a.step*100 >= claimed.step
		return 100 * value, isFraction && claimed.equals(100*value)
	}

	for _, scale := range implied {
		if scaled := value * scale / claimedScale; a.dimension != percent && claimed.equals(scaled) {
			return scaled, true
		}
	}
	return 0, false
}

// accept returns a value, and whether it rounds to a.
func (a amount) accept(value float64) (float64, bool) { return value, a.equals(value) }

// hasDigits reports whether a has at least n significant digits, not counting zeros at the end of a whole number.
func (a amount) hasDigits(n int) bool {
	step := a.rounded().step
	return step > 0 && math.Round(a.value/step) >= math.Pow10(n-1)
}

// equals reports whether a value rounds to a. Rounding may change it by a tenth at most.
func (a amount) equals(value float64) bool {
	return math.Abs(value-a.value) <= min(a.step/2, value/10)+1e-9+value*1e-15
}
