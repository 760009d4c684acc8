package records

import (
	"fmt"
	"slices"
)

// conventions are the notations that the fields of one file can have.
type conventions struct {
	preferred notation   // for numbers; it decides what 1.234 means
	numbers   []notation // are tried after that
	dates     []notation
}

func (s *sample) conventions(f *File) conventions {
	c := conventions{dates: datesInOrder(f.DateOrder)}
	switch f.DecimalSeparator {
	case ".":
		c.preferred = pointNumber
	case ",":
		c.preferred = commaNumber
	default:
		c.preferred = s.numberNotation(f)
		c.numbers = []notation{pointNumber, commaNumber}
	}
	return c
}

// numberNotation decides what 1.234 and 1,234 mean, by the columns that leave no doubt.
func (s *sample) numberNotation(f *File) notation {
	var hasPoint, hasComma bool
	for name, values := range s.values {
		if f.fractionColumns[name] { // they say nothing about how texts are written
			continue
		}

		currency := currencyOf(values)
		point := pointNumber.in(currency).readsAll(values)
		comma := commaNumber.in(currency).readsAll(values)
		hasPoint = hasPoint || point && !comma
		hasComma = hasComma || comma && !point
	}

	switch {
	case hasPoint && !hasComma:
		return pointNumber
	case hasComma && !hasPoint && slices.Contains([]string{";", "\t", ""}, f.separator):
		return commaNumber
	case hasComma, f.separator == ";":
		return wholeNumber
	}
	return plainNumber
}

// readings returns the notations that read all values of a field. Several disagree, as about 01/02/2024.
func (c conventions) readings(values []any) (found []notation) {
	candidates := c.dates

	// JSON has its own numbers, booleans and lists, but no prices.
	_, isCell := values[0].(cell)
	if currency := currencyOf(values); isCell || currency != "" {
		if preferred := c.preferred.in(currency); preferred.readsAll(values) {
			return []notation{preferred}
		}

		candidates = append([]notation{parseBoolean, parseList}, c.dates...)
		for _, n := range c.numbers {
			candidates = append(candidates, n.in(currency))
		}
	}

	for _, n := range candidates {
		if n.readsAll(values) {
			found = append(found, n)
		}
	}
	return found
}

// notationOf returns the only notation that reads a value, or nil.
func (c conventions) notationOf(value any) notation {
	if found := c.readings([]any{value}); len(found) == 1 {
		return found[0]
	}
	return nil
}

// inferNotation returns the notation of a field, or nil if it stays text. It notes what a user should check.
func (s *sample) inferNotation(f *File, c conventions, name string) notation {
	values := s.values[name]
	if f.fractionColumns[name] && pointNumber.readsAll(values) {
		return pointNumber
	}

	found := c.readings(values)
	if len(found) == 0 {
		if odd := c.findNonNumber(values); odd != "" {
			f.Note(
				fmt.Sprintf(
					"the field %.64q stays text, because %.40q is not a number like its other values",
					name,
					odd,
				),
			)
		}
		return nil
	}

	if len(found) == 1 {
		if currency := currencyOf(values); currency != "" && found[0](firstText(values)).GetList() == nil {
			f.Note(fmt.Sprintf("reading the field %.64q as amounts in %s", name, currency))
		}
		return found[0]
	}

	example := firstText(values)
	option := `--decimal-separator "." or ","`
	if found[0](example).GetTime() != nil {
		option = "--date-order dmy, mdy or ymd"
	}
	f.Note(fmt.Sprintf("the field %.64q stays text, because %.40q is ambiguous; pass %s", name, example, option))
	return nil
}

// findNonNumber returns a value that keeps a field with mostly numbers or prices from being numeric, if any.
func (c conventions) findNonNumber(values []any) (odd string) {
	currency := currencyOf(values)
	if _, isCell := values[0].(cell); !isCell && currency == "" {
		return ""
	}

	mostNumbers := 0
	for _, n := range append([]notation{c.preferred}, c.numbers...) {
		read := n.in(currency)
		numbers := 0
		other := ""
		for _, value := range values {
			switch text := textOf(value); {
			case read(text) != nil:
				numbers++
			case !isPlaceholder(text) && !isDigits(text): // leading zeros are evidently codes
				other = text
			}
		}

		if numbers > mostNumbers {
			mostNumbers = numbers
			odd = other
		}
	}

	if 2*mostNumbers < len(values) {
		return ""
	}
	return odd
}

// firstText returns the first string that is not a placeholder.
func firstText(values []any) string {
	for _, value := range values {
		if text, ok := stringOf(value); ok && !isPlaceholder(text) {
			return text
		}
	}
	return ""
}
