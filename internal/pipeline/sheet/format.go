package sheet

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/celltext"
)

// Type is the type of a column.
type Type string

// The types of columns. A date may have a time of day.
const (
	Text    Type = "text"
	Number  Type = "number"
	Date    Type = "date"
	Boolean Type = "boolean"
	List    Type = "list"
)

// Conventions are what the columns of one file have in common.
type Conventions struct {
	Separator string // of delimited text

	// The user's choices, which may be empty.
	DecimalSeparator string // "." or ","
	DateOrder        string // the name of a [celltext.DateOrder]

	hasPoint, hasComma bool // some column has numbers that only this notation reads
}

// Observe learns from the sample of a column how the file writes numbers.
func (c *Conventions) Observe(sample []Cell) {
	v := countNumbers(sample)
	c.hasPoint = c.hasPoint || v.point > v.comma && v.point == len(sample)
	c.hasComma = c.hasComma || v.comma > v.point && v.comma == len(sample)
}

// MayHaveDecimalCommas reports whether anything in the file speaks for a decimal comma.
func (c *Conventions) MayHaveDecimalCommas() bool { return c.hasComma || c.Separator == ";" }

// usesDecimalComma decides what 1,234 means in a column that leaves it open.
func (c *Conventions) usesDecimalComma() (comma, isGuess bool) {
	if c.hasComma != c.hasPoint {
		return c.hasComma, c.hasComma && c.Separator == ","
	}
	return c.Separator == ";", c.Separator != "," || c.hasComma
}

// Format is how a column writes its values.
type Format struct {
	Type Type
	Unit string // of numbers: the most frequent currency, or "%"

	// Ambiguous is a cell that can be read in two ways, if nothing decides between them. The notation of numbers is
	// then a guess, and dates stay [Text].
	Ambiguous       string
	HasDecimalComma bool

	notation celltext.NumberNotation
	order    celltext.DateOrder

	// Only a declaration makes 007 a number, and 46023 or 20260101 a date.
	readsCodes     bool
	readsFractions bool // 15% is 0.15
}

// Infer returns the format that most cells of a [Sample] have.
func (c *Conventions) Infer(sample []Cell) Format {
	switch len(sample) {
	case 0:
		return Format{Type: Text}
	case count(sample, Cell.IsList):
		return Format{Type: List}
	case count(sample, Cell.IsBoolean):
		return Format{Type: Boolean}
	}

	if f, numbers := c.numberFormat(sample); 2*numbers > len(sample) && !slices.ContainsFunc(sample, Cell.isCode) {
		return f
	}
	return c.dateFormat(sample, false)
}

// IsList reports whether the cell is a JSON array.
func (c Cell) IsList() bool {
	return c.Type == List || strings.HasPrefix(c.Text, "[") && json.Valid([]byte(c.Text))
}

// IsBoolean reports whether the cell is true or false.
func (c Cell) IsBoolean() bool {
	return strings.EqualFold(c.Text, "true") || strings.EqualFold(c.Text, "false")
}

func (c Cell) isCode() bool { return celltext.HasLeadingZero(c.Text) }

// ReadNumber reads a cell of a column of numbers. An amount in another currency is none of them.
func (f Format) ReadNumber(c Cell) (plain string, ok bool) {
	if f.readsCodes && c.isCode() {
		return cmp.Or(strings.TrimLeft(c.Text, "0"), "0"), true
	}

	n, ok := c.number(f.notation)
	if ok && f.readsFractions && n.Unit == "%" {
		return celltext.FractionOf(n.Plain), true
	}
	return n.Plain, ok && (n.Unit == "" || n.Unit == f.Unit)
}

// ReadDate reads a cell of a column of dates.
func (f Format) ReadDate(c Cell) (time.Time, bool) {
	t, ok := f.order.Read(c.Text)
	if !ok && f.readsCodes {
		return dateOfNumber(c.Text)
	}
	return t, ok
}

// numberVotes counts the cells that each notation reads.
type numberVotes struct {
	point, comma int
	ambiguous    string // a cell that both read, but differently
}

func countNumbers(sample []Cell) (v numberVotes) {
	for _, c := range sample {
		point, isPoint := c.number(celltext.PointNumber)
		comma, isComma := c.number(celltext.CommaNumber)
		if isPoint {
			v.point++
		}
		if isComma {
			v.comma++
		}
		if isPoint && isComma && point != comma {
			v.ambiguous = c.Text
		}
	}
	return v
}

// numberFormat returns the format of a sample's numbers, and how many it has.
func (c *Conventions) numberFormat(sample []Cell) (f Format, numbers int) {
	votes := countNumbers(sample)
	useComma, isGuess := votes.comma > votes.point, false
	switch {
	case c.DecimalSeparator != "":
		useComma = c.DecimalSeparator == ","
	case votes.point == votes.comma:
		useComma, isGuess = c.usesDecimalComma()
	}

	f = Format{Type: Number, HasDecimalComma: useComma, notation: celltext.PointNumber}
	if useComma {
		f.notation = celltext.CommaNumber
	}
	if isGuess {
		f.Ambiguous = votes.ambiguous
	}

	units := make(map[string]int)
	for _, cell := range sample {
		n, ok := cell.number(f.notation)
		if !ok {
			continue
		}

		numbers++
		if n.Unit != "" {
			units[n.Unit]++
		}
		if units[n.Unit] > units[f.Unit] {
			f.Unit = n.Unit
		}
	}
	return f, numbers
}

// dateFormat returns [Text] unless most cells are dates or are declared so, in an order that is evident.
func (c *Conventions) dateFormat(sample []Cell, isDeclared bool) Format {
	var best []celltext.DateOrder // those that read the most cells
	most := 0
	for _, order := range celltext.DateOrders {
		if c.DateOrder != "" && c.DateOrder != order.Name {
			continue
		}

		n := count(sample, func(cell Cell) bool {
			_, ok := order.Read(cell.Text)
			return ok
		})
		if n > most {
			best, most = nil, n
		}
		if n == most {
			best = append(best, order)
		}
	}
	if 2*most <= len(sample) && !isDeclared {
		return Format{Type: Text}
	}

	for _, cell := range sample {
		first, _ := best[0].Read(cell.Text)
		for _, order := range best[1:] {
			if t, _ := order.Read(cell.Text); !t.Equal(first) {
				return Format{Type: Text, Ambiguous: cell.Text}
			}
		}
	}
	return Format{Type: Date, order: best[0], readsCodes: isDeclared}
}
