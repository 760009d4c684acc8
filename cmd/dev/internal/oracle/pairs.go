package oracle

import (
	"slices"
	"strings"
	"unicode"
)

// FalsePairs returns the pairs "upper cell: lower cell" in a text that the look of the tables contradicts. Either both
// rows begin with a label and its value, or both cells end with a colon.
func FalsePairs(tables []Table, text string) (pairs []string) {
	stated := map[string]bool{}
	for pair := range strings.SplitSeq(strings.ReplaceAll(text, "; ", "\n"), "\n") {
		stated[pair] = true
	}

	// A pair is true if some row has it.
	for _, row := range slices.Concat(tables...) {
		for cells := filled(row); len(cells) > 1; cells = cells[1:] {
			delete(stated, pairOf(cells[0], cells[1]))
		}
	}

	for _, table := range tables {
		for r, upper := range table {
			for _, lower := range table[r+1 : min(r+maxRows, len(table))] {
				for c := range min(len(upper), len(lower)) {
					if pair := pairOf(upper[c], lower[c]); stated[pair] && areFields(upper, lower, c) {
						pairs = append(pairs, pair)
						delete(stated, pair)
					}
				}
			}
		}
	}
	return pairs
}

func areFields(upper, lower []Cell, column int) bool {
	return startsWithField(upper) && startsWithField(lower) || upper[column].hasColon() && lower[column].hasColon()
}

// ClearHeaders returns a name for each table that begins with a row of bold or shaded cells above as many plain ones.
// It checks the opposite of [FalsePairs], which a parser that drops all names would pass.
func ClearHeaders(tables []Table) (names []string) {
	for _, table := range tables {
		if len(table) < 2 || len(table[0]) < 2 || len(table[0]) != len(table[1]) {
			continue
		}

		isClear := true
		for c, name := range table[0] {
			value := table[1][c]
			hasLetter := strings.ContainsFunc(name.Text, unicode.IsLetter)
			isClear = isClear && hasLetter && value.Text != "" && name.standsOutFrom(value)
		}
		if isClear {
			names = append(names, strings.TrimSuffix(table[0][1].Text, ":"))
		}
	}
	return names
}

func pairOf(name, value Cell) string { return strings.TrimSuffix(name.Text, ":") + ": " + value.Text }

func (c Cell) hasColon() bool { return strings.HasSuffix(c.Text, ":") }

func (c Cell) standsOutFrom(o Cell) bool {
	return c.Bold && !o.Bold || c.Shaded && !o.Shaded && c.Bold == o.Bold || c.hasColon() && !o.hasColon()
}

// startsWithField reports whether the first cell with text stands out from the next one.
func startsWithField(row []Cell) bool {
	cells := filled(row)
	return len(cells) > 1 && cells[0].standsOutFrom(cells[1])
}

func filled(row []Cell) []Cell {
	return slices.DeleteFunc(slices.Clone(row), func(c Cell) bool { return c.Text == "" })
}
