package sheet

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxGridCells bounds the memory for the numbers of a table. Further columns take no part in finding its totals.
const maxGridCells = 4 << 20

// grid is the rows of a table with their numbers.
type grid struct {
	rows    []core.Row
	labels  []label
	amounts []*amounts
	names   []int // the columns that mostly have no numbers
	keys    []*key
}

// amounts are the numbers of one column.
type amounts struct {
	column int
	values []float64 // by row; 0 if it has none
	step   float64   // the unit of the last decimal place that is written
}

func newGrid(rows []core.Row, header []string, width int, conventions *Conventions) *grid {
	g := &grid{rows: rows}
	for column := range width {
		sample := sampleOf(rows, column)
		format, numbers := conventions.numberFormat(sample)
		if 2*numbers < len(sample) {
			g.names = append(g.names, column)
		}

		if k := newKey(column, TextAt(header, column), sample); k != nil {
			g.keys = append(g.keys, k)
			continue
		}

		// Years name rows, and repeat by chance.
		areYears := !slices.ContainsFunc(sample, func(c Cell) bool { return c.isNumber() && !year.MatchString(c.Text) })
		if numbers > 1 && !areYears && len(g.amounts)*len(rows) < maxGridCells {
			g.amounts = append(g.amounts, readAmounts(rows, column, format))
		}
	}

	g.labelRows()
	return g
}

func sampleOf(rows []core.Row, column int) []Cell {
	return Sample(len(rows), func(i int) Cell { return CellOf(rows[i].Cell(column)) })
}

func readAmounts(rows []core.Row, column int, format Format) *amounts {
	const maxDecimals = 6 // further ones are the noise of floating-point numbers

	a := &amounts{column: column, values: make([]float64, len(rows))}
	decimals := 0
	for i, r := range rows {
		plain, ok := format.ReadNumber(CellOf(r.Cell(column)))
		if !ok {
			continue
		}
		if x, err := strconv.ParseFloat(plain, 64); err == nil {
			a.values[i] = x
		}

		_, fraction, _ := strings.Cut(plain, ".")
		decimals = max(decimals, min(len(fraction), maxDecimals))
	}

	a.step = math.Pow10(-decimals)
	return a
}

// labelRows labels the rows by their words, or by the lack of a name.
func (g *grid) labelRows() {
	// The first column that nearly all rows fill names them, even with numbers such as years.
	const minNamedShare = 0.6
	candidates := append([]int{0}, g.names...)
	at := slices.IndexFunc(candidates, func(column int) bool {
		named := count(g.rows, func(r core.Row) bool { return TextAt(r.Cells, column) != "" })
		return float64(named) >= minNamedShare*float64(len(g.rows))
	})

	g.labels = make([]label, len(g.rows))
	for i, r := range g.rows {
		g.labels[i] = labelOf(r.Cells)
		lacksName := g.labels[i] == labelOther && at >= 0 && TextAt(r.Cells, candidates[at]) == ""
		if lacksName && !slices.ContainsFunc(g.names, func(column int) bool { return TextAt(r.Cells, column) != "" }) {
			g.labels[i] = labelMissing
		}
	}
}

// amountsOf appends the indexes of the amounts that a row has. Numbers before its first name identify the row, and
// the third of rows 1, 2 and 3 is no total.
func (g *grid) amountsOf(row int, out []int) []int {
	firstName := 0
	if len(g.names) > 0 && g.labels[row] == labelHint && TextAt(g.rows[row].Cells, g.names[0]) != "" {
		firstName = g.names[0]
	}

	for i, a := range g.amounts {
		isKey := a.column < firstName && g.amounts[len(g.amounts)-1].column > firstName
		if a.values[row] != 0 && !isKey {
			out = append(out, i)
		}
	}
	return out
}

// sum adds up some rows.
func (a *amounts) sum(rows []int) (sum float64) {
	for _, row := range rows {
		sum += a.values[row]
	}
	return sum
}

const (
	// floatError is the relative error of adding floating-point numbers.
	floatError = 1e-9
	// maxRoundingError is the largest share of a total that rounding explains.
	maxRoundingError = 0.003
)

// addsUp reports whether a total equals the sum of n parts, each of which may be rounded.
func (a *amounts) addsUp(total, sum float64, n int) bool {
	difference, size := math.Abs(total-sum), math.Abs(total)
	if difference > maxRoundingError*size {
		return false
	}
	return difference <= floatError*size+a.step*(1+math.Sqrt(float64(n)))/2
}
