package core

import (
	"slices"
	"strings"
)

// Header detection inspects only this part of a table. That is enough for titles, a two-row header, and some
// sample values.
const (
	HeaderScanRows    = 24
	MaxTitleRows      = 16
	HeaderScanColumns = 128
)

// certainHeaderScore is the minimum [headerScore] at which a row is a header in any format.
const certainHeaderScore = 2

// valueCellScore is the score of a cell that is clearly a value. A header may have at most one such cell.
const valueCellScore = -6

// headerInfo is the result of header detection.
type headerInfo struct {
	From, To    int  // the range of header rows, which may be empty; earlier rows are titles
	width       int  // maximum number of non-empty cells in a row
	Doubtful    bool // there is no evidence against the header, but little for it
	startsTable bool // the header is certain enough to end the table above it
	stacked     bool // each name is written over two rows
	keyed       bool // no header: each row is a key and its value
}

// FindHeader detects the header in the leading rows of a table. No row may be empty.
func FindHeader(all [][]string) headerInfo {
	rows := headerCells(all)
	var h headerInfo
	for _, row := range all {
		h.width = max(h.width, Filled(row))
	}
	titles := 0
	for titles < len(rows) && Filled(rows[titles]) <= 1 {
		titles++
	}
	h.From, h.To = titles, titles
	if h.keyed = isKeyValueTable(leadingPairs(rows[titles:])); h.keyed {
		return h
	}
	best := -1
	for i := 0; i+1 < len(rows) && i < MaxTitleRows; i++ {
		if i+2 < len(rows) && isTwoRowHeader(rows[i], rows[i+1], rows[i+2]) {
			return headerInfo{From: i, To: i + 2, width: h.width, startsTable: true}
		}
		if Filled(rows[i]) <= 1 {
			continue
		}
		// A header below rows that may be data needs strong evidence.
		if score, plain := headerScore(rows[i], rows[i+1:]); score > best &&
			(score >= certainHeaderScore || i == titles && namesAllColumns(rows[i])) {
			best = score
			h.From, h.To, h.Doubtful, h.startsTable = i, i+1, score < certainHeaderScore, plain
		}
		if Filled(rows[i]) >= min(h.width, HeaderScanColumns) ||
			best >= certainHeaderScore && Filled(rows[i])*3 > h.width*2 {
			break
		}
	}
	if h.To > h.From && !h.Doubtful {
		switch {
		case continuesHeader(rows[h.To], rows[h.To+1:]) && (rows[h.To][0] == "" || rows[h.From][0] == "" && isLabel(rows[h.To][0]) || rows[h.To][0] == rows[h.From][0]):
			h.To, h.stacked = h.To+1, true
		case h.From > titles && continuesHeader(rows[h.From-1], rows[h.To:]) && Filled(rows[h.From-1])*2 > Filled(rows[h.From]) && rows[h.From-1][0] == "":
			h.From, h.stacked = h.From-1, true
		}
	}
	return h
}

// namesAllColumns reports whether a row has distinct text in every column. The first column may be empty.
func namesAllColumns(row []string) bool { return Filled(row[1:]) == len(row)-1 && allDifferent(row) }

// headerCells returns the rows reduced to their first HeaderScanColumns non-empty columns, with each cell on
// one line.
func headerCells(rows [][]string) [][]string {
	var columns []int
	for i, used := range UsedColumns(rows) {
		if used && len(columns) < HeaderScanColumns {
			columns = append(columns, i)
		}
	}
	out := make([][]string, len(rows))
	for r, row := range rows {
		out[r] = make([]string, len(columns))
		for c, i := range columns {
			if out[r][c] = cellAt(row, i); i < len(row) && row[i] == Spanned {
				out[r][c] = Spanned
			}
		}
	}
	return out
}

// columnOf lists the texts of a column.
func columnOf(rows [][]string, i int) []string {
	var values []string
	for _, row := range rows {
		if HasText(row[i]) {
			values = append(values, row[i])
		}
	}
	return values
}

// headerScore scores a row as the header of the rows below it. The second result is true if no column counts
// against it and most count for it.
func headerScore(row []string, below [][]string) (score int, plain bool) {
	below = slices.DeleteFunc(slices.Clone(below), func(r []string) bool { return slices.Equal(r, row) })
	if len(below) == 0 {
		return -1, false
	}
	against, never := false, 0
	scorer := newColumnScorer(row, below[0])
	for i := range row {
		s := scorer.score(i, columnOf(below, i), len(below))
		score += s
		if s == valueCellScore {
			never++
		}
		against = against || s < 0
	}
	if named := len(row) - countOf(row, func(s string) bool { return s == "" }); never > 1 ||
		named*2 <= Filled(slices.MaxFunc(below, byFilled)) {
		return -1, false // values, or a line above a wider table
	}
	if !allDifferent(row) && countOf(below[0], isNumeric) == 0 && slices.Contains(row, Spanned) {
		return -1, false // the fields of a form, side by side
	}
	return score, !against && score >= Filled(row)+len(row)/4
}

// columnScorer scores the cells of a row as the names of their columns.
type columnScorer struct {
	row     []string
	periods int
	counts  bool // the row ends in consecutive numbers, and the next does not
}

func newColumnScorer(row, next []string) columnScorer {
	return columnScorer{row, countOf(row, isPeriod), endsInSequence(row) && !endsInSequence(next)}
}

// score scores column i, which has the given values in so many rows.
func (s columnScorer) score(i int, values []string, rows int) int {
	switch head := s.row[i]; {
	case head == Spanned:
		return 0
	case head == "" && i == 0:
		return 1
	case head == "":
		return -2 * min(len(values)*2/max(rows, 1), 1)
	case s.counts && strings.Trim(head, "0123456789") == "":
		return 1
	case isPeriod(head):
		return periodScore(s.row, i, s.periods, values)
	case i == 0 && len(s.row) == 2:
		return min(nameScore(head, values), 1+countOf(values, isNumeric)) // as likely a key
	default:
		return nameScore(head, values)
	}
}

func byFilled(a, b []string) int { return Filled(a) - Filled(b) }

// periodScore scores a year or date as a column name. The row needs several of them, either above values of
// another type or in steps of one year.
func periodScore(row []string, i, periods int, values []string) int {
	alike := countOf(values, func(v string) bool { return isPeriod(v) && isYear(v) == isYear(row[i]) })
	switch {
	case i == 0:
		if periods == len(row) && alike == 0 {
			return 2
		}
	case periods > 1 && alike*2 <= len(values), periods > 2 && yearsInSteps(row):
		return 2
	case alike == 0:
		return -1
	}
	return valueCellScore
}

// endsInSequence reports whether a row ends in consecutive numbers, such as days or weeks that name the columns.
func endsInSequence(row []string) bool {
	n := 1
	for i := len(row) - 1; i > 0 && integerOrZero(row[i]) > 1 && integerOrZero(row[i]) == integerOrZero(row[i-1])+1; i-- {
		n++
	}
	return n >= 5 && n < len(row)
}

func yearsInSteps(row []string) bool {
	years := slices.DeleteFunc(slices.Clone(row), func(s string) bool { return !isYear(s) })
	for i := 1; i < len(years); i++ {
		if step := integerOrZero(years[i]) - integerOrZero(years[i-1]); step != 1 && step != -1 {
			return false
		}
	}
	return len(years) > 2
}

// nameScore scores head as the name of a column with the given values.
func nameScore(head string, values []string) int {
	shape := shapeOf(head)
	mostValues := func(f func(string) bool) bool { return len(values) > 0 && countOf(values, f)*3 >= len(values)*2 }
	switch {
	case shape == shapeNumber, shape == shapeAddress, len(head) > 400:
		return valueCellScore
	case slices.Contains(values, head):
		return -2
	case shape == shapeCode && mostValues(func(v string) bool { return patternOf(v) == patternOf(head) }):
		return -3
	case shape != shapeWords && mostValues(func(v string) bool { return shapeOf(v) == shape }):
		return -1
	case isLabel(head), mostValues(func(v string) bool { return shapeOf(v) > shape && shapeOf(v) != shapeSentence }):
		return 2
	case shape == shapeSentence:
		return -1
	case len(values) > 1 && mostValues(func(v string) bool { return len(v) > 3*len(head) && len(v) > 20 }):
		return 1
	case len(values) > 3 && distinctCount(values)*2 <= len(values):
		return 1 // a categorical column, and head is not one of its values
	}
	return 0
}

// leadingPairs returns the leading two-column rows if they are the majority, and otherwise all rows.
func leadingPairs(rows [][]string) [][]string {
	var pairs [][]string
	for _, row := range rows {
		if len(row) <= 2 || Filled(row[2:]) > 0 {
			break
		}
		pairs = append(pairs, row[:2])
	}
	if len(pairs) < 5 || len(pairs)*2 <= len(rows) {
		return rows
	}
	return pairs
}

// isKeyValueTable reports whether two columns are key-value pairs rather than a table with a header. The evidence is
// keys that end in colons or are common labels, or values of mixed types below a cell that is not a column
// name.
func isKeyValueTable(rows [][]string) bool {
	if len(rows) == 0 || len(rows[0]) != 2 {
		return false
	}
	keys, values := columnOf(rows, 0), columnOf(rows[1:], 1)
	if len(keys) < len(rows) || countOf(keys, isNumeric) > 0 ||
		countOf(keys, func(k string) bool { return len(k) > 100 }) > 0 {
		return false
	}
	switch first := rows[0][1]; {
	case endsInColon(keys[0]) && !endsInColon(first):
		return true
	case len(rows) < 2 || isLabel(first) || distinctCount(keys) < len(keys):
		return false
	}
	words := countOf(values, func(v string) bool { return shapeOf(v) == shapeWords })
	numbers := countOf(values, isNumeric)
	valueTypes := map[string]bool{}
	for _, v := range values {
		valueTypes[valueTypeOf(v)] = true
	}
	return countOf(keys[1:], isLabel)*2 >= len(keys)-1 || numbers > 0 && (words*3 >= len(values) || len(valueTypes) > 3)
}
