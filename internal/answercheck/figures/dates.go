package figures

import (
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// date is a calendar date. A part that is 0 was not stated.
type date struct{ year, month, day int }

// months has the names of each month in English, German, French and Spanish.
var months = [...]string{
	"january|januar|janvier|enero|jan",
	"february|februar|février|febrero|feb",
	"march|märz|marzo|mars|mar",
	"april|avril|abril|apr",
	"mayo|may|mai",
	"june|junio|juni|juin|jun",
	"july|julio|juli|juillet|jul",
	"august|août|agosto|aug",
	"september|septembre|septiembre|sept|sep",
	"october|oktober|octobre|octubre|oct|okt",
	"november|novembre|noviembre|nov",
	"december|dezember|décembre|diciembre|dec|dez",
}

// dateForms are tried in order. Each of orders is one way to read the groups.
var dateForms = func() (forms []dateForm) {
	parts := strings.NewReplacer(
		"YEAR",
		`((?:1[6-9]|2[01])\d\d)`,
		"DAY",
		`(\d\d?)(?:st|nd|rd|th|er)?`,
		"MONTH",
		`(`+strings.Join(months[:], "|")+`)\b`,
	)
	for _, f := range [][2]string{
		{`YEAR[-/.年](\d\d?)[-/.月](\d\d?)`, "ymd"},
		{`\b(\d\d?)[-/.](\d\d?)[-/.]YEAR\b`, "dmy mdy"},
		{`\b(\d\d?)/(\d\d?)/(\d\d)\b`, "dmy mdy"},
		{`\bMONTH\.? +DAY(?:, *| +)YEAR\b`, "mdy"},
		{`\bDAY\.?[ -](?:of |de )?MONTH[.,]?[ -](?:de )?YEAR\b`, "dmy"},
		{`\bMONTH[.,]? (?:of |de )?YEAR\b`, "my"},
		{`\bMONTH DAY\b`, "md"},
		{`\bDAY\.? (?:of |de )?MONTH`, "dm"},
	} {
		forms = append(forms, dateForm{lazyregexp.New(`(?i)` + parts.Replace(f[0])), strings.Fields(f[1])})
	}
	return forms
}()

type dateForm struct {
	pattern *lazyregexp.Regexp
	orders  []string
}

// mayHaveDate spares most texts the patterns.
var mayHaveDate = lazyregexp.New(
	`\d[-/.年]\d\d?[-/.月]\d|jan|ene|f[eé][bv]|m[aä][riy]|a[pvb]r|ju[nli]|aug|aoû|ago|sep|o[ck]t|nov|d[eéi][cz]`,
)

// cutDates returns the dates of a text, and the text without them.
func cutDates(text string) (found []figure, rest string) {
	if !strings.ContainsAny(text, digits) || !mayHaveDate.MatchString(strings.ToLower(text)) {
		return nil, text
	}
	for _, form := range dateForms {
		text = form.pattern.ReplaceAllStringFunc(text, func(written string) string {
			f := figure{text: written}
			for _, order := range form.orders {
				if d := readDate(
					order,
					form.pattern.FindStringSubmatch(written)[1:],
				); d.month >= 1 && d.month <= len(months) &&
					d.day <= 31 {
					f.dates = append(f.dates, d)
				}
			}
			if f.dates == nil || strings.HasSuffix(written, " may") { // the verb
				return written
			}
			found = append(found, f)
			return " ; "
		})
	}
	return found, text
}

func readDate(order string, groups []string) (d date) {
	for i, group := range groups {
		n, err := strconv.Atoi(group)
		if err != nil {
			n = 1 + slices.IndexFunc(months[:], func(names string) bool {
				return slices.Contains(strings.Split(names, "|"), strings.ToLower(group))
			})
		}
		switch order[i] {
		case 'y':
			if d.year = n; n < 100 {
				d.year += 2000
			}
		case 'm':
			d.month = n
		default:
			d.day = n
		}
	}
	return d
}

// implies reports whether d has each part that claimed states.
func (d date) implies(claimed date) bool {
	return d.month == claimed.month && (claimed.year == 0 || d.year == claimed.year) &&
		(claimed.day == 0 || d.day == claimed.day)
}
