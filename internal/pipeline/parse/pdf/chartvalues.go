package pdf

import (
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// takeChartValues makes labels of the table in line i, which lies on a chart, if it is only the chart's numbers.
func (p *figurePage) takeChartValues(t *figureText, i int, taken []bool) {
	l := &p.lines[i]
	switch {
	case l.table.endsWithAxis():
		// Each row is a bar, whose name stays with its values.
		rows := make([]string, len(l.table.rows))
		for k, row := range l.table.rows {
			rows[k] = strings.Join(wordsOfRow(row), " ")
		}
		l.text = strings.Join(rows, "\n")
		p.take(t, i, taken)
	case l.table.hasOnlyStrayValues():
		p.take(t, i, taken)
	}
}

func wordsOfRow(row []string) []string { return strings.Fields(strings.Join(row, " ")) }

// endsWithAxis reports whether the last row, or the one above a legend, is a horizontal axis.
func (t *pdfTable) endsWithAxis() bool {
	return len(t.rows) > 2 && slices.ContainsFunc(t.rows[len(t.rows)-2:], isAxis)
}

// isAxis reports whether a row counts up from zero in equal steps.
func isAxis(row []string) bool {
	const minTicks = 4

	ticks, step := wordsOfRow(row), 0
	for i, tick := range ticks {
		value, err := strconv.Atoi(strings.Join(numerals.FindAllString(tick, -1), ""))
		if i == 1 {
			step = value
		}
		if err != nil || value != i*step {
			return false
		}
	}
	return len(ticks) >= minTicks && step > 0
}

// hasOnlyStrayValues reports whether a table may be numbers that line up by chance, like those on the bars of a chart:
// it has holes, and hardly any names for its rows.
func (t *pdfTable) hasOnlyStrayValues() bool {
	var filled, values, namedRows int
	for _, row := range t.rows {
		// A row's number may come before its name.
		if slices.ContainsFunc(row[:min(len(row), 2)], hasLetter) || len(row) > 0 && year.MatchString(row[0]) {
			namedRows++
		}
		for _, cell := range row {
			if cell == "" {
				continue
			}
			filled++
			if !hasLetter(cell) {
				values++
			}
		}
	}

	isSparse := 5*filled <= 4*t.cells() && 2*values > filled
	isBare := values == filled && filled < t.cells()
	return (isSparse || isBare) && 3*namedRows < len(t.rows)
}

var year = lazyregexp.New(`^(19|20)\d\d\b`)
