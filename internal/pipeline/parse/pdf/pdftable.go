package pdf

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Tables are told by gaps that stand below one another. Their words keep the order of the
// page and get no names of columns, so that a citation is found there again.
const (
	cellGap   = 0.9 // in sizes of the type; a space has 0.25 to 0.6
	rowHeight = 14  // the same; what is higher is a column of text
	rowPitch  = 4   // the same, between rows
)

func gapBetween(a, b pdfCell) float32 { return max(b.left-a.right, a.left-b.right) }

// cellsOfWords puts the words of a line together where no wide gap parts them.
func cellsOfWords(words []pdfCell, size float32) []pdfCell {
	wide := size * cellGap
	if size <= 0 || isJustified(words, size) {
		return []pdfCell{asOneCell(words)}
	}
	var cells []pdfCell
	from := 0
	for i := 1; i < len(words); i++ {
		gap := gapBetween(words[i-1], words[i])
		if gap > wide && (gap > 1.5*size || !endsSentence(words[i-1].text)) { // typists set two spaces there
			cells, from = append(cells, asOneCell(words[from:i])), i
		}
	}
	if len(words) > 0 {
		cells = append(cells, asOneCell(words[from:]))
	}
	return withMarker(cells)
}

// withMarker makes one cell of a bullet or the number of a section and the text behind it.
func withMarker(cells []pdfCell) []pdfCell {
	if len(cells) == 2 && (isBullet(cells[0].text+" ") && !strings.Contains(cells[0].text, " ") || sectionDepth(cells[0].text+" ") > 1 && hasLetter(cells[1].text)) {
		return []pdfCell{asOneCell(cells)}
	}
	return cells
}

// isJustified tells running text whose spaces are all stretched alike.
func isJustified(words []pdfCell, size float32) bool {
	if len(words) < 3 {
		return false
	}
	first, lower := gapBetween(words[0], words[1]), 0
	for i := 1; i < len(words); i++ {
		if gap := gapBetween(words[i-1], words[i]); gap > 3*size || max(gap-first, first-gap) > size/5 {
			return false
		}
		if startsLower(words[i].text) {
			lower++
		}
	}
	return lower*2 >= len(words)-1
}

func asOneCell(cells []pdfCell) pdfCell {
	if len(cells) == 0 {
		return pdfCell{}
	}
	c := cells[0]
	texts := make([]string, len(cells))
	for i, w := range cells {
		texts[i], c.left, c.right = w.text, min(c.left, w.left), max(c.right, w.right)
	}
	c.text = strings.Join(texts, " ")
	return c
}

// setCells gives a line its content.
func (l *pdfLine) setCells(cells []pdfCell) {
	all := asOneCell(cells)
	l.text, l.left, l.right, l.cells = all.text, all.left, all.right, nil
	if len(cells) > 1 {
		l.cells = cells
	}
}

// parts are the cells of a line; it has one at least.
func (l pdfLine) parts() []pdfCell {
	if l.cells != nil {
		return l.cells
	}
	return []pdfCell{{l.text, l.left, l.right}}
}

// before tells whether a ends where b has not begun, in the direction of reading.
func (a pdfCell) before(b pdfCell, rtl bool) bool {
	if rtl {
		return b.right < a.left
	}
	return a.right < b.left
}

// below adds the next line of a cell.
func (a pdfCell) below(b pdfCell) pdfCell {
	return pdfCell{a.text + "\n" + b.text, min(a.left, b.left), max(a.right, b.right)}
}

// pdfRow is the lines [from, to) of a page as one row.
type pdfRow struct {
	cells     []pdfCell
	from, to  int
	base, low float32
	size      float32
	rtl       bool
}

// maxRowLines keeps the work for a row small.
const maxRowLines = 200

// gatherRows puts the lines of cells that have several together. Files write cell after cell,
// so a line that goes back up, beside the one before, is the next cell of the same row.
func gatherRows(lines []pdfLine) []pdfRow {
	var rows []pdfRow
	for i, l := range lines {
		next := pdfRow{slices.Clone(l.parts()), i, i + 1, l.base, l.low, l.size, l.rtl}
		n := len(rows) - 1
		switch {
		case n < 0 || l.size <= 0 || l.apart || i-rows[n].from > maxRowLines:
			rows = append(rows, next)
		case rows[n].goesOnBeside(next):
			rows = takeFirstCell(rows, next)
			rows[len(rows)-1].extend(next, next.cells)
		case rows[n].goesOnBelow(next, lines[i-1].base):
			last := &rows[n].cells[len(rows[n].cells)-1]
			*last = last.below(next.cells[0])
			rows[n].extend(next, next.cells[1:])
		default:
			rows = append(rows, next)
		}
	}
	return rows
}

func (r *pdfRow) extend(next pdfRow, cells []pdfCell) {
	r.cells, r.to, r.base, r.low = append(r.cells, cells...), next.to, max(r.base, next.base), min(r.low, next.low)
}

func (r *pdfRow) goesOnBeside(next pdfRow) bool {
	up := next.base - r.low
	return up > -0.7*next.size && up < rowHeight*next.size && r.cells[len(r.cells)-1].before(next.cells[0], r.rtl || next.rtl)
}

func (r *pdfRow) goesOnBelow(next pdfRow, above float32) bool {
	n, down := len(r.cells), above-next.base
	return n > 1 && down > 0 && down < 1.5*next.size && r.base-next.base < rowHeight*next.size && hasLetter(next.cells[0].text) &&
		gapBetween(r.cells[n-1], next.cells[0]) < 0 && r.cells[n-2].before(next.cells[0], r.rtl)
}

// takeFirstCell joins the last rows where they prove to be the lines of a cell beside next.
func takeFirstCell(rows []pdfRow, next pdfRow) []pdfRow {
	for n := len(rows) - 1; n > 0; n-- {
		a, b := &rows[n-1], rows[n]
		down := a.low - b.base
		if len(a.cells) > 1 || down <= 0 || down > 1.7*next.size || a.base > next.base+0.8*next.size || !a.cells[0].before(next.cells[0], a.rtl) {
			break
		}
		a.cells[0] = a.cells[0].below(b.cells[0])
		a.extend(b, b.cells[1:])
		rows = rows[:n]
	}
	return rows
}

// tableLength is how many of the first rows make a table; 0 when they make none.
func tableLength(rows []pdfRow) int {
	if len(rows[0].cells) < 2 {
		return 0
	}
	last := 0
	for i := 1; i < len(rows) && i <= last+2; i++ { // one line may stand between two rows
		if down := rows[i-1].low - rows[i].base; down <= 0 || down > rowPitch*rows[i].size {
			break
		}
		if len(rows[i].cells) < 2 {
			if len(rows[last].cells) < 3 {
				break
			}
			continue
		}
		if !shareGaps(rows[last].cells, rows[i].cells) {
			break
		}
		last = i
	}
	if last == 0 {
		return 0
	}
	return last + 1
}

// shareGaps tells whether half of the gaps of the row with fewer meet gaps of the other.
func shareGaps(a, b []pdfCell) bool {
	x, y := gapsOf(a), gapsOf(b)
	need, shared := min(len(x), len(y)), 0
	for len(x) > 0 && len(y) > 0 {
		if gapBetween(x[0], y[0]) < 0 {
			shared++
		}
		if x[0].right < y[0].right {
			x = x[1:]
		} else {
			y = y[1:]
		}
	}
	return shared > 0 && shared*2 >= need
}

func byLeft(a, b pdfCell) int { return cmp.Compare(a.left, b.left) }

func gapsOf(cells []pdfCell) []pdfCell {
	cells = slices.SortedFunc(slices.Values(cells), byLeft)
	gaps := make([]pdfCell, len(cells)-1)
	for i := range gaps {
		gaps[i] = pdfCell{left: cells[i].right, right: cells[i+1].left}
	}
	return gaps
}

// pdfColumns gives the stretches that the cells of the fullest rows cover, from left to right;
// nil when these do not stand below one another.
func pdfColumns(rows []pdfRow) []pdfCell {
	const widest = 100
	var columns []pdfCell
	for _, r := range rows {
		cells := slices.SortedFunc(slices.Values(r.cells), byLeft)
		if len(cells) > len(columns) {
			columns = cells
		}
		for i := 0; len(cells) == len(columns) && i < len(cells); i++ {
			columns[i].left, columns[i].right = min(columns[i].left, cells[i].left), max(columns[i].right, cells[i].right)
		}
	}
	if len(columns) > widest || slices.ContainsFunc(gapsOf(columns), func(gap pdfCell) bool { return gap.right < gap.left }) {
		return nil
	}
	return columns
}

// pdfColumnOf is the first column that a cell reaches into, or else the nearest.
func pdfColumnOf(c pdfCell, columns []pdfCell) int {
	nearest := 0
	for i, column := range columns {
		if max(gapBetween(column, c), 0) < max(gapBetween(columns[nearest], c), 0) {
			nearest = i
		}
	}
	return nearest
}

// table adds rows, a line each. An empty cell keeps its place.
func (y *pdfLayout) table(rows []pdfRow) error {
	columns := pdfColumns(rows)
	rtl := slices.ContainsFunc(rows, func(r pdfRow) bool { return r.rtl }) && (rows[0].rtl || rows[len(rows)-1].rtl)
	if rtl {
		slices.Reverse(columns)
	}
	lines := make([]string, len(rows))
	for i, r := range rows {
		if rtl {
			slices.SortStableFunc(r.cells, func(a, b pdfCell) int { return byLeft(b, a) })
		}
		var texts []string
		for k, c := range r.cells {
			for at := min(pdfColumnOf(c, columns), len(columns)-len(r.cells)+k); len(texts) < at; {
				texts = append(texts, "")
			}
			texts = append(texts, y.words.join(strings.Split(c.text, "\n"), " "))
		}
		lines[i] = core.Collapse(strings.Join(texts, " | "))
	}
	n := len(y.b.Blocks)
	err := y.b.Add(pipeline.BlockTable, 0, strings.Join(lines, "\n"))
	if len(y.b.Blocks) > n && len(rows) > 2 && len(rows[0].cells) == len(columns) && namesNumbers(lines[0], lines[1]) {
		block := &y.b.Blocks[n]
		if end := strings.IndexByte(y.b.Text.String()[block.Start:], '\n'); end > 0 {
			block.Header = block.Start + end
		}
	}
	return err
}

// namesNumbers tells a row of three or more names above one with numbers, which chunks then repeat.
func namesNumbers(row, next string) bool {
	return strings.Count(row, " | ") > 1 && !strings.Contains(row, ":") && hasNumberCell(next) && !hasNumberCell(row)
}

func hasNumberCell(row string) bool {
	return slices.ContainsFunc(strings.Split(row, " | "), func(cell string) bool { return !hasLetter(cell) && strings.ContainsFunc(cell, unicode.IsDigit) })
}

func startsLower(s string) bool { return strings.IndexFunc(s, unicode.IsLower) == 0 }
