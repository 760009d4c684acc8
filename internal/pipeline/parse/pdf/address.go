package pdf

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// The addresses of an invoice or a letter stand side by side like the columns of a table, but are read downwards.

const (
	maxAddressLines   = 10
	maxAddressColumns = 4
)

var (
	// postalLine matches a town with its postal code, as written in Europe, North America and Australia.
	postalLine = lazyregexp.New(
		`^([A-Z]{1,2}-)?(\d{5}|[1-9]\d{3}( ?[A-Z]{2})?|\d\d-\d{3}|\d{3} \d\d|\d{4}-\d{3}) \p{Lu}\pL+|` +
			`\b([A-Z]{1,2}\d[A-Z\d]? \d[A-Z]{2}|[A-Z]\d[A-Z] \d[A-Z]\d)$|\pL,? \p{Lu}\pL+\.?,? \d{5}(-\d{4})?$|\b(NSW|VIC|QLD|WA|SA|TAS|ACT|NT) \d{4}$`,
	)
	// townAndCode matches any other name with a number, such as "Pune 411001". That is an address only below
	// a street.
	townAndCode = lazyregexp.New(`^(\p{Lu}[\pL .,'’-]+ )?(\d{4,7}|\d{3}[ -]\d{3,4})(,? \p{Lu}[\pL .'’-]+)?$`)
	endsInYear  = lazyregexp.New(`\b(19|20)\d\d$`)
	// streetLine matches a house number before a name, a street's name in the languages that put the number
	// last, and a post office box.
	streetLine = lazyregexp.New(
		`^\d{1,5}\pL?([/-]\d+)?,? \p{Lu}\pL|` +
			`(?i:(straße|strasse|str\.|weg|platz|gasse|allee|laan|straat|gatan|vägen|vej|gade|veien|katu) \d)|` +
			`(?i:^(\d+,? )?(rue|avenue|boulevard|via|piazza|calle|avenida|rua|ul\.) \pL)|` +
			`(?i:\b(p\.? ?o\.? box|postfach|postbus) \d)`,
	)
	// addressLabel matches the usual captions of the addresses on an invoice or a delivery note.
	addressLabel = lazyregexp.New(
		`^(?i)(from|to|(bill|ship|sold|deliver|invoice|remit)(ed|ped)?[ -](to|from)|\pL* ?(address|adresse|anschrift)|` +
			`supplier|vendor|seller|buyer|customer|shipper|consignee|sender|recipient):?$`,
	)
	startsWithPrice = lazyregexp.New(`^\p{Sc} ?\d`)
	totalLine       = lazyregexp.New(`^(?i:sub)?[Tt]otal($|:| \p{Ll})`)
	labeledValue    = lazyregexp.New(`\pL: \S`)
)

// column lists the indexes of a column's fragments, from top to bottom.
type column []int

// textLines are the texts of a column.
type textLines []string

func (c column) texts(fragments []tables.Fragment) textLines {
	texts := make(textLines, len(c))
	for k, i := range c {
		texts[k] = fragments[i].Text
	}
	return texts
}

func (lines textLines) count(matches func(string) bool) (n int) {
	for _, line := range lines {
		if matches(line) {
			n++
		}
	}
	return n
}

func (lines textLines) mostly(matches func(string) bool) bool {
	return 2*lines.count(matches) > len(lines)
}

// isAddress reports whether the lines are exactly one postal address. A column with several is a table's.
func (lines textLines) isAddress() bool {
	const (
		minLines   = 3 // name, street and town
		maxStreets = 2 // a building or a box may have a line of its own
	)
	if len(lines) < minLines || len(lines) > maxAddressLines+minLines || lines.count(hasLetter) < len(lines)-1 {
		return false
	}
	if lines.count(totalLine.MatchString) > 0 {
		return false // the items of a bill, in which a year and a name look like a postal code and a town
	}
	if lines.count(postalLine.MatchString) == 1 && lines[:minLines-1].count(postalLine.MatchString) == 0 {
		return true
	}

	// Without a well-known form of postal code, it takes a street and a second sign.
	street := slices.IndexFunc(lines, streetLine.MatchString)
	if street < 1 || lines.count(streetLine.MatchString) > maxStreets {
		return false
	}
	isTown := func(line string) bool { return townAndCode.MatchString(line) && !endsInYear.MatchString(line) }
	if lines[1:street].count(isTown) > 0 {
		return false // the end of an earlier address
	}

	towns := lines[street+1:].count(isTown)
	endsInStreet := streetLine.MatchString(lines[len(lines)-1])
	return towns == 1 || towns == 0 && addressLabel.MatchString(lines[0]) && !endsInStreet
}

// sideBySideBlocks returns the blocks of text that were mistaken for a table, or nil for a real table.
// It also claims the lines by which a block is longer than the others.
func sideBySideBlocks(t tables.Table, fragments []tables.Fragment, taken []bool) (blocks []column) {
	if len(t.Rows) > maxAddressLines || len(t.Edges) > maxAddressColumns {
		return nil
	}
	columns := joinLabels(columnsOf(t, fragments, taken), fragments)
	if len(columns) < 2 {
		return nil
	}

	isAddress := make([]bool, len(columns))
	for i, c := range columns {
		isAddress[i] = c.texts(fragments).isAddress()
	}

	// An address beside its labels, or beside amounts, is part of a table.
	besideLabels := !isAddress[0] && !columns[0].texts(fragments).mostly(labeledValue.MatchString)
	second := columns[1].texts(fragments)
	besideAmounts := !second.mostly(hasLetter) || second.count(startsWithPrice.MatchString) > 1
	if !slices.Contains(isAddress, true) || besideLabels || besideAmounts || isPriceList(columns, fragments) {
		return nil
	}

	for i, c := range columns {
		if i == 0 || isAddress[i] || isAddress[i-1] {
			blocks = append(blocks, nil)
		}
		blocks[len(blocks)-1] = append(blocks[len(blocks)-1], c...)
		for _, k := range c {
			taken[k] = true
		}
	}
	return blocks
}

// isPriceList reports whether the first column is the only one long enough to name a column of amounts. An item such
// as "2019 Ford Transit" looks like a postal code and a town.
func isPriceList(columns []column, fragments []tables.Fragment) bool {
	const minItems = 3

	for _, c := range columns[1:] {
		if len(c) >= minItems {
			return c.texts(fragments).count(startsWithPrice.MatchString) >= minItems
		}
	}
	return false
}

// joinLabels merges each column that has only a caption, such as "Ship to:", into the column on its right.
func joinLabels(columns []column, fragments []tables.Fragment) (out []column) {
	var label column
	for i, c := range columns {
		isLabel := len(c) == 1 && addressLabel.MatchString(fragments[c[0]].Text)
		if isLabel && label == nil && i+1 < len(columns) {
			label = c
			continue
		}
		out = append(out, slices.Concat(label, c))
		label = nil
	}
	return out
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
