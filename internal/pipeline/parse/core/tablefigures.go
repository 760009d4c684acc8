package core

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// Financial statements in HTML and office files are laid out for visual alignment. Currency signs and closing
// parentheses have columns of their own, and the header takes several rows.

var (
	currencyCell = lazyregexp.New(`^\(?(US|[A-Z])?\p{Sc}\(?$|^\($`)
	suffixCell   = lazyregexp.New(`^(\)|%|\) ?%|% ?\))$`)
	unitCell     = lazyregexp.New(
		`^[(\[]?(in )?([TMk]?(EUR|USD|GBP|CHF|JPY|\p{Sc})( ?['’]?000| ?m| ?bn)?|%|[km]?g|t|[kcm]?m[²³23]?|[kM]?Wh?|[hl]|min|°[CF])[)\]]?$`,
	)
	unitNote = lazyregexp.New(
		`(?i)\bin (\S{1,4} )?(thousands|millions|billions|percent|mio\b|mrd\b|tsd\b|tausend|millionen|[tmk]eur\b|[km]?usd\b|eur\b)|` +
			`\ben (milliers|millions|miles|millones)|\p{Sc} ?(['’]?000s?\b|m\b|mn\b|bn\b|millions?\)|thousands?\))`,
	)
)

// joinSigns moves currency signs, percent signs and parentheses that have a cell of their own into their number.
func joinSigns(rows [][]string) {
	signed := map[int]bool{} // columns whose numbers took a sign from the column before
	for _, row := range rows {
		if Filled(row) < 3 { // "Euro | €" is a key and its value
			continue
		}
		previous := -1
		for i, cell := range row {
			if cell = strings.TrimSpace(cell); cell == "" {
				continue
			}
			switch {
			case previous < 0:
			case len(cell) <= 3 && isAmount(row[previous]) && isOpenFor(row[previous], cell) && suffixCell.MatchString(cell):
				row[previous], row[i] = strings.TrimSpace(row[previous])+cell, ""
				continue
			case len(row[previous]) <= 8 && (isAmount(cell) || cell == "—" || cell == "–") && currencyCell.MatchString(strings.TrimSpace(row[previous])):
				row[previous], row[i] = "", strings.TrimSpace(row[previous])+cell
				signed[i] = true
			}
			previous = i
		}
	}
	// A number without a sign often spans both columns.
	for _, row := range rows {
		for i := 1; i+1 < len(row); i++ {
			if signed[i+1] && row[i+1] == Spanned && isAmount(row[i]) {
				row[i], row[i+1] = "", row[i]
			}
		}
	}
}

func isOpenFor(number, suffix string) bool {
	return !strings.Contains(suffix, ")") || strings.Count(number, "(") > strings.Count(number, ")")
}

func isAmount(cell string) bool {
	cell = strings.TrimSpace(cell)
	return shapeOf(cell) == shapeNumber && !isPeriod(cell)
}

// hasSignColumns reports whether signs stand in unnamed columns, or among numbers. A column of units under
// its own name is data.
func hasSignColumns(rows [][]string) bool {
	isSign := func(cell string) bool {
		cell = strings.TrimSpace(cell)
		return cell != "" && len(cell) <= 8 && (suffixCell.MatchString(cell) || currencyCell.MatchString(cell))
	}
	for _, row := range rows[:min(len(rows), HeaderScanRows)] {
		for i, cell := range row {
			named := i < len(rows[0]) && HasText(rows[0][i]) && columnSpan(rows[0], i) == 1 &&
				!isPeriod(cellAt(rows[0], i)) &&
				!isSign(rows[0][i])
			if !named && isSign(cell) {
				return true
			}
		}
	}
	return false
}

// figureHeaderRows returns how many rows stand above the figures of a table whose header takes more than one
// row, or 0. Each of these rows groups the columns below it, has no label, or gives a unit.
func figureHeaderRows(rows [][]string) int {
	const maxRows = 8
	values := func(row []string) []string { return row[min(1, len(row)):] }
	first := slices.IndexFunc(rows, func(row []string) bool { return slices.ContainsFunc(values(row), isAmount) })
	if first < 1 || first > maxRows || !mostlyFigures(rows[first:min(len(rows), first+HeaderScanRows)]) {
		return 0
	}
	end, grouped, spans := 0, false, false
	for i, row := range rows[:first] {
		label := cellAt(row, 0)
		switch n := Filled(values(row)); {
		case n == 0 && end > 0 && unitNote.MatchString(label) && end == i:
			end = i + 1
		case n == 0:
		case end == 0 || grouped || label == "" || label == cellAt(rows[end-1], 0) || unitNote.MatchString(label):
			end, grouped = i+1, slices.Contains(values(row), Spanned) && (n == 1 || n < Filled(values(rows[first])))
			spans = spans || slices.Contains(row, Spanned)
		default:
			return 0 // a row of data without figures
		}
	}
	if !spans ||
		Filled(values(rows[end-1])) == 1 && Filled(values(rows[first])) > 2 { // the names of its columns may be numbers
		return 0
	}
	return end
}

// mostlyFigures reports whether the cells after the first column are mostly numbers.
func mostlyFigures(rows [][]string) bool {
	figures, others := 0, 0
	for _, row := range rows {
		for _, cell := range row[min(1, len(row)):] {
			switch cell = strings.TrimSpace(cell); {
			case isNumeric(cell):
				figures++
			case len(cell) > 3:
				others++
			}
		}
	}
	return figures > 2*others
}

// widenNames extends a name that stands over the column of a currency sign to the column of the numbers.
func widenNames(head, body [][]string) {
	used, named := UsedColumns(body), UsedColumns(head[len(head)-1:])
	for _, row := range head {
		for i := 1; i+1 < len(row) && i+1 < len(used); i++ {
			if HasText(row[i]) && row[i+1] == "" && !used[i] && used[i+1] && (i+1 >= len(named) || !named[i+1]) {
				row[i+1] = Spanned
			}
		}
	}
}

// LaidOutTable is [Builder.Table] for a visually formatted table on a page or slide. It also handles sign
// columns and multi-row headers, and may modify the cells.
func (b *Builder) LaidOutTable(formatted []TableRow, heads int) error {
	rows := cellsOf(formatted)
	signs := hasSignColumns(rows)
	if signs {
		joinSigns(rows)
	}
	if heads != RowHeaders {
		heads = max(heads, figureHeaderRows(rows))
	}
	if signs && heads > 0 && heads < len(rows) {
		widenNames(rows[:heads], rows[heads:])
	}
	for _, row := range rows[:min(max(heads, 0), len(rows))] {
		if unit := cellAt(
			row,
			0,
		); strings.HasPrefix(unit, "(") &&
			unitNote.MatchString(unit) { // it does not name the first column
			row[0] = ""
			return b.table(slices.Insert(formatted, 0, TableRow{Cells: []string{unit}}), heads+1)
		}
	}
	return b.table(formatted, heads)
}
