package tablequery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

// findPitfalls returns notes on the parts of a valid query that probably do not mean what its author thinks.
func findPitfalls(s Statement, columns []*typedColumn) (out notes) {
	for i, t := range s.tokens {
		// A name that several tables have is left alone.
		isNamed := func(c *typedColumn) bool { return t.isName() && strings.EqualFold(c.name, t.text) }
		at := slices.IndexFunc(columns, isNamed)
		if at < 0 || slices.ContainsFunc(columns[at+1:], isNamed) {
			continue
		}
		c := columns[at]

		for _, literal := range s.comparedStrings(i) {
			out.remarks = append(out.remarks, c.checkValue(literal)...)
		}
		if c.typ == Text && s.usesAsNumber(i, c) {
			out.warnf("%s is text, so SQLite does not add, compare or sort it as numbers. Use number(%[1]s).",
				Quote(c.name))
		}
		if (c.typ == Date || c.typ == DateTime) && s.at(i-2).is(addingFunctions...) && s.at(i+1).is(")") {
			out.warnf("%s has dates, of which SQLite adds only the years.", Quote(c.name))
		}
		if c.typ == Text && s.isArgumentOf(i, "number") {
			c.warnOfUnits(&out)
		}
	}
	return out
}

// wordAfterNumber matches a cell that is a number and one word, such as a unit.
var wordAfterNumber = lazyregexp.New(`^(\D*)\d[\d.,]*( ?\pL+)\.?$`)

// warnOfUnits adds a warning if number() would drop letters that make the cells incomparable, as in 800K and 1.2M.
func (c *typedColumn) warnOfUnits(out *notes) {
	firstUnit := ""
	for _, v := range c.values {
		match := wordAfterNumber.FindStringSubmatch(formatValue(v))
		if match == nil || celltext.ExponentBetween(match[1], match[2]) != 0 {
			continue
		}

		word := strings.TrimSpace(match[2])
		if slices.Contains([]string{"st", "nd", "rd", "th"}, word) {
			continue
		}
		unit := strings.TrimSuffix(strings.ToLower(word), "s")
		firstUnit = cmp.Or(firstUnit, unit)

		if unit != firstUnit || slices.Contains([]string{"k", "K", "M", "B", "bn"}, word) {
			out.warnf("number(%s) ignores the unit or scale of values such as %s.", Quote(c.name), quoteText(match[0]))
			return
		}
	}
}

// comparedStrings returns the strings in `name = 'a'` and `name IN ('a', 'b')`.
func (s Statement) comparedStrings(name int) (literals []string) {
	next := s.at(name + 1)
	if next.is("=", "==", "!=", "<>") && s.at(name+2).kind == tokenString && !s.at(name+3).is("|") {
		return []string{s.at(name + 2).text}
	}

	if next.is("in") {
		for i := name + 3; s.at(i).kind == tokenString; i += 2 {
			literals = append(literals, s.at(i).text)
		}
	}
	return literals
}

// checkValue returns a note if no row has a value, with those that may have been meant.
func (c *typedColumn) checkValue(literal string) []string {
	if _, isNumber := celltext.LoneNumber(literal); isNumber && c.typ == Number {
		return nil
	}

	folded := foldASCII(literal)
	lower := strings.ToLower(literal)
	var present, similar []any
	for _, v := range c.values {
		if v == nil {
			continue
		}
		text := formatValue(v)
		if foldASCII(text) == folded {
			return nil
		}

		present = append(present, v)
		if strings.Contains(strings.ToLower(core.Collapse(text)), lower) {
			similar = append(similar, v)
		}
	}

	if literal == "" {
		return []string{fmt.Sprintf("Empty cells of %s are NULL, not ''.", Quote(c.name))}
	}
	if len(similar) > 0 {
		present = similar
	}
	note := fmt.Sprintf("No row has %s = %s.", Quote(c.name), quoteText(literal))

	frequent, _ := frequentValues(present)
	var quoted []string
	for _, v := range frequent {
		quoted = append(quoted, quoteText(v.Value))
	}
	if len(quoted) > 0 {
		note += " Its values include " + strings.Join(quoted, ", ") + "."
	}
	return []string{note}
}

// usesAsNumber reports whether the column at a token is added up, or is compared although it has numbers.
func (s Statement) usesAsNumber(name int, c *typedColumn) bool {
	before := name - 1
	if s.at(before).is(".") { // after the name of its table
		before -= 2
	}
	isArgument := s.at(before).is("(") && s.at(name+1).is(")")

	switch next := s.at(name + 1); {
	case isArgument && s.at(before-1).is("sum", "avg", "total"):
		return true
	case next.is("<", ">", "<=", ">=", "between") && celltext.IsDigits(s.at(name+2).text) &&
		s.at(name+2).kind == tokenWord:
		return true
	case isArgument && s.at(before-1).is("min", "max"), s.at(before).is("by") && s.at(before-1).is("order"):
		return c.startsWithNumbers()
	}
	return false
}

// startsWithNumbers reports whether most cells start with a number.
func (c *typedColumn) startsWithNumbers() bool {
	balance := 0
	for _, v := range c.values[:min(len(c.values), sheet.SampleCells)] {
		if core.StartsLikeNumber(formatValue(v)) {
			balance++
		} else if v != nil {
			balance--
		}
	}
	return balance > 0
}
