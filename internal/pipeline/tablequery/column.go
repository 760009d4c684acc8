package tablequery

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/sheet"
)

const (
	// textSuffix names the column that has the cells of another as they were written.
	textSuffix = " (text)"
	// filledSuffix names the one whose empty cells have the value above them.
	filledSuffix = " (filled)"
	// onceSuffix names the one that has a merged number only in its first row.
	onceSuffix = " (once)"
)

// column is a column whose cells are still as they were written.
type column struct {
	name     string
	table    *table
	isWanted bool         // else cells may be incomplete
	cells    []sheet.Cell // may be shorter than the table

	merged []int // the rows that repeat a merged cell, in order
	scales scaleSet

	check        sheet.Check
	grouping     sheet.Grouping
	declaredType string
}

func (c *column) set(row int, value sheet.Cell) {
	if value.Text != "" {
		c.cells = append(c.cells, make([]sheet.Cell, max(0, row-len(c.cells)))...)
		c.cells = append(c.cells, value)
	}
}

// typedColumn is a column as SQL sees it.
type typedColumn struct {
	notes
	name, unit string
	typ        Type
	values     []any // one for each row: nil, string, int64 or float64
	check      sheet.Check
	doubts     []doubt
}

// convert returns the column with its type, and with the name of each row's group.
func (c *column) convert() *typedColumn {
	if c.grouping == sheet.Grouped {
		filled := *c
		filled.cells = sheet.FillDown(c.cells, c.table.rows)
		return filled.asInferred()
	}

	out := c.asInferred()
	if c.grouping == sheet.ProbablyGrouped && c.declaredType == "" {
		out.doubts = append(out.doubts, doubt{
			text: fmt.Sprintf("The empty cells of %s are NULL, but it may name each group once. "+
				"The column %s has the name above them.", Quote(c.name), Quote(c.name+filledSuffix)),
			otherwise: "With that",
			read:      c.readAs(func(c *column) { c.grouping = sheet.Grouped }),
		})
	}
	return out
}

// asInferred gives the column its declared type, or the one that most of its cells have.
func (c *column) asInferred() *typedColumn {
	sample := sheet.Sample(len(c.cells), func(i int) sheet.Cell { return c.cells[i] })
	format := c.table.conventions.FormatOf(c.declaredType, sample)

	switch {
	case format.Type == Number:
		return c.asNumbers(format, sample)
	case format.Type == Date:
		return c.asDates(format)
	case format.Type == List:
		return c.convertCells(List, parseList)
	case format.Type == Boolean && sample[0].Type == Boolean: // queries compare those of a file with 'true'
		return c.convertCells(Boolean, parseBoolean)
	}

	out := c.asText(c.name)
	out.check = c.check
	if format.Ambiguous != "" {
		out.warnf("%s stays text, because the order of day and month in %s is unknown. "+
			"Use to_date(%[1]s, 'dmy') or 'mdy'.", Quote(c.name), quoteText(format.Ambiguous))
	}
	return out
}

func parseList(c sheet.Cell) any {
	if !c.IsList() {
		return nil
	}
	return c.Text
}

func parseBoolean(c sheet.Cell) any {
	switch strings.ToLower(c.Text) {
	case "true":
		return int64(1)
	case "false":
		return int64(0)
	}
	return nil
}

func (c *column) asText(name string) *typedColumn {
	out := &typedColumn{name: name, typ: Text, values: make([]any, c.table.rows)}
	for i, value := range c.cells {
		if value.Text != "" {
			out.values[i] = value.Text
		}
	}
	return out
}

// convertCells applies parse to each cell. One for which it returns nil is NULL, and gets a note.
func (c *column) convertCells(typ Type, parse func(sheet.Cell) any) *typedColumn {
	const maxExamples, maxExampleRunes = 3, 40

	out := &typedColumn{name: c.name, typ: typ, values: make([]any, c.table.rows)}
	skipped := 0
	var examples []string
	headings := c.headings(parse)
	for i, value := range c.cells {
		if celltext.IsMissing(value.Text) || headings[value.Text] {
			continue
		}
		if out.values[i] = parse(value); out.values[i] != nil {
			continue
		}

		skipped++
		if example := quoteText(shorten(value.Text, maxExampleRunes)); len(examples) < maxExamples &&
			!slices.Contains(examples, example) {
			examples = append(examples, example)
		}
	}

	if skipped > 0 {
		out.add(c.check.Outcome != sheet.Confirmed, fmt.Sprintf(
			"The %s column %s has NULL for %s, such as %s. The column %s has all cells as written.",
			typ, Quote(c.name), plural(skipped, "other value"), strings.Join(examples, ", "), Quote(c.name+textSuffix)))
	}
	return out
}

// headings returns the texts above the first number of a column that its total confirms. They are further lines
// of the header, such as a unit, and hide no value.
func (c *column) headings(parse func(sheet.Cell) any) map[string]bool {
	if c.check.Outcome != sheet.Confirmed {
		return nil
	}

	texts := map[string]bool{c.name: parse(sheet.Cell{Text: c.name}) == nil}
	for i := 0; i < len(c.cells) && parse(c.cells[i]) == nil; i++ {
		texts[c.cells[i].Text] = true
	}
	return texts
}

func (c *column) asNumbers(format sheet.Format, sample []sheet.Cell) *typedColumn {
	out := c.convertCells(Number, func(value sheet.Cell) any {
		if plain, ok := format.ReadNumber(value); ok {
			return numberValue(plain)
		}
		return nil
	})
	out.unit, out.check = format.Unit, c.check
	c.warnOfMixedScales(&out.notes)

	if format.Ambiguous != "" {
		plain, _ := format.ReadNumber(sheet.Cell{Text: format.Ambiguous})
		other := "number:comma"
		if format.HasDecimalComma {
			other = "number:point"
		}
		out.doubts = append(out.doubts, doubt{
			text: fmt.Sprintf("In %s, the decimal separator is a guess: %s is read as %s.",
				Quote(c.name), quoteText(format.Ambiguous), plain),
			otherwise: "With the other separator",
			read:      c.readAs(func(c *column) { c.declaredType = other }),
		})
	}

	isCertain := c.declaredType != "" || c.check.Outcome == sheet.Confirmed
	if cell, date, ok := format.FindSerialDate(c.name, sample); ok && !isCertain {
		out.warnf("%s is read as numbers, but %s may be a spreadsheet's serial number for %s. "+
			"If so, use date('1899-12-30', %[1]s || ' days').", Quote(c.name), quoteText(cell), date)
	}
	return out
}

// numberValue returns an int64 or a float64, or nil for a whole number that neither holds exactly.
func numberValue(plain string) any {
	if i, err := strconv.ParseInt(plain, 10, 64); err == nil {
		return i
	}
	if x, err := strconv.ParseFloat(plain, 64); err == nil && strings.ContainsAny(plain, ".eE") {
		return x
	}
	return nil
}

func (c *column) asDates(format sheet.Format) *typedColumn {
	hasClock := false
	out := c.convertCells(Date, func(value sheet.Cell) any {
		t, ok := format.ReadDate(value)
		if !ok {
			return nil
		}
		hasClock = hasClock || !t.Equal(t.Truncate(24*time.Hour))
		return t.Format(time.DateTime)
	})

	if hasClock {
		out.typ = DateTime
		return out
	}
	for i, value := range out.values {
		if text, ok := value.(string); ok {
			out.values[i] = text[:len(time.DateOnly)]
		}
	}
	return out
}
