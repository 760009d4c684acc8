package pdf

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// The addresses of an invoice or a letter stand side by side like the columns of a table, but are read downwards.

const maxAddressLines = 10

var (
	// postalLine matches a town with its postal code, as written in Europe, North America and Australia.
	postalLine = regexp.MustCompile(
		`^([A-Z]{1,2}-)?(\d{5}|[1-9]\d{3}( ?[A-Z]{2})?|\d\d-\d{3}|\d{3} \d\d|\d{4}-\d{3}) \p{Lu}\pL+|` +
			`\b([A-Z]{1,2}\d[A-Z\d]? \d[A-Z]{2}|[A-Z]\d[A-Z] \d[A-Z]\d)$|\pL,? \p{Lu}\pL+\.?,? \d{5}(-\d{4})?$|\b(NSW|VIC|QLD|WA|SA|TAS|ACT|NT) \d{4}$`,
	)
	labeledValue = regexp.MustCompile(`\pL: \S`)
)

// column lists the indexes of a column's fragments, from top to bottom.
type column []int

// sideBySideBlocks returns the blocks of text that were mistaken for a table, or nil for a real table.
// It also claims the lines by which a block is longer than the others.
func sideBySideBlocks(t tables.Table, fragments []tables.Fragment, taken []bool) (blocks []column) {
	if len(t.Rows) > maxAddressLines || len(t.Edges) > 4 {
		return nil
	}
	columns := columnsOf(t, fragments, taken)
	countIn := func(c column, matches func(string) bool) (n int) {
		for _, i := range c {
			if matches(fragments[i].Text) {
				n++
			}
		}
		return n
	}
	isAddress := func(c column) bool {
		return len(c) >= 3 && countIn(c, postalLine.MatchString) == 1 && countIn(c[:2], postalLine.MatchString) == 0 &&
			countIn(c, hasLetter) >= len(c)-1
	}
	// An address beside its labels, or beside amounts, is part of a table.
	if len(columns) < 2 || !slices.ContainsFunc(columns, isAddress) ||
		2*countIn(columns[1], hasLetter) <= len(columns[1]) ||
		!isAddress(columns[0]) && 2*countIn(columns[0], labeledValue.MatchString) <= len(columns[0]) {
		return nil
	}
	for i, c := range columns {
		if i == 0 || isAddress(c) || isAddress(columns[i-1]) {
			blocks = append(blocks, nil)
		}
		blocks[len(blocks)-1] = append(blocks[len(blocks)-1], c...)
		for _, k := range c {
			taken[k] = true
		}
	}
	return blocks
}

// columnsOf returns the columns of a table, each with the unclaimed lines that continue it.
func columnsOf(t tables.Table, fragments []tables.Fragment, taken []bool) []column {
	columns := make([]column, len(t.Edges))
	for _, i := range t.Fragments {
		at, _ := slices.BinarySearch(t.Edges, fragments[i].Left)
		at = min(at, len(columns)-1)
		columns[at] = append(columns[at], i)
	}
	columns = slices.DeleteFunc(columns, func(c column) bool { return c == nil })
	var claimed column
	for k, c := range columns {
		slices.SortStableFunc(c, func(a, b int) int { return cmp.Compare(fragments[b].Base, fragments[a].Base) })
		for i, f := range fragments {
			last := fragments[c[len(c)-1]]
			if down := last.Base - f.Base; !taken[i] && len(c) < maxAddressLines && down > 0 && down < 1.6*last.Size &&
				max(f.Left-last.Left, last.Left-f.Left) < last.Size && !slices.Contains(claimed, i) {
				c, claimed = append(c, i), append(claimed, i)
			}
		}
		columns[k] = c
	}
	return columns
}

// blockLine makes one paragraph of a block, with a line for each of its rows.
func blockLine(block column, fragments []tables.Fragment) pdfLine {
	first := fragments[block[0]]
	slices.SortStableFunc(block, func(a, b int) int {
		return cmp.Compare(
			int((first.Base-fragments[a].Base)/first.Size*2+0.5),
			int((first.Base-fragments[b].Base)/first.Size*2+0.5),
		)
	})
	l := pdfLine{
		left:            first.Left,
		right:           first.Right,
		base:            fragments[block[0]].Base,
		lastBase:        fragments[block[0]].Base,
		size:            first.Size,
		startsParagraph: true,
		notHeading:      true,
	}
	var text strings.Builder
	for k, i := range block {
		f := fragments[i]
		if l.lastBase-f.Base > f.Size/2 {
			text.WriteByte('\n')
		} else if k > 0 {
			text.WriteByte(' ')
		}
		text.WriteString(f.Text)
		l.left, l.right, l.lastBase = min(l.left, f.Left), max(l.right, f.Right), f.Base
	}
	l.text = text.String()
	return l
}
