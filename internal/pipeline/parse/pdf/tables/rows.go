package tables

import (
	"slices"
	"strings"
)

// maxRepeated is the maximum length of a merged cell's text that is repeated for each row or column.
const maxRepeated = 120

// gridRow is a row of the table, which may have several lines.
type gridRow struct {
	cells      [][]*piece
	first, end row   // its first and last line
	above      []Box // the rules between it and the row before
}

func (r *gridRow) add(line row) {
	r.end = line
	for _, f := range line {
		r.cells[f.from] = append(r.cells[f.from], f)
	}
}

func (r *gridRow) filled() int { return count(r.cells, func(c []*piece) bool { return c != nil }) }

func (r *gridRow) onlyLabel() bool {
	return !slices.ContainsFunc(r.cells[1:], func(c []*piece) bool { return c != nil })
}

// wouldPartField reports whether adding a line to the row would put other text between a label and its value.
func (r *gridRow) wouldPartField(line row) bool {
	for i, f := range line {
		if i > 0 && line[i-1].opensField() && line[i-1].from < f.from {
			// A label may be centered beside the lines of its value.
			isCentered := r.cells[line[i-1].from] == nil && r.end.base()-line.base() < 0.8*f.Size
			above := r.cells[line[i-1].from]
			isWrapped := above != nil && !above[len(above)-1].hasLabel() && line[i-1].startsLower()
			if r.cells[f.from] != nil && !isCentered && !isWrapped {
				return true
			}
		}

		// A long title may be wrapped after its colon.
		if cell := r.cells[f.from]; cell != nil && f.startsUpper() {
			if last := cell[len(cell)-1]; last.opensField() && (!last.isLong() || f.hasLabel()) {
				return true
			}
		}
	}
	return false
}

func (g *grid) rulesBetween(upper, lower row) []Box {
	return g.rules.between(upper[0].y(), lower[0].y())
}

// isWide reports whether rules run across the first and the last column.
func (g *grid) isWide(rules []Box) bool {
	return cross(rules, g.columns[0].middle()) && cross(rules, g.columns[len(g.columns)-1].middle())
}

// merge groups lines into rows: by rules where these separate the rows, else by the text.
func (g *grid) merge(lines []row) (rows []gridRow) {
	var bands [][]row
	wide := 0
	for from, i := 0, 1; i <= len(lines); i++ {
		if i < len(lines) {
			between := g.rulesBetween(lines[i-1], lines[i])
			if between == nil {
				continue
			}
			if g.isWide(between) {
				wide++
			}
		}
		bands, from = append(bands, lines[from:i]), i
	}
	loose := loosePitch(lines)
	for _, band := range bands {
		oneRow := (g.framed && len(bands) > 1 || wide > 1 && len(band[0]) > 1) && g.isOneRow(band, len(bands))
		end := 0 // of the lines that are known to be one row
		for i, line := range band {
			n, opens := len(rows)-1, false
			if i >= end && n >= 0 && !oneRow {
				end = i + bottomAlignedLines(rows[n].end, band[i:])
				opens = end > i
			}
			opens = i == 0 || opens || rows[n].wouldPartField(line)
			if opens || i >= end && !oneRow && !g.continues(&rows[n], line, loose) {
				next := gridRow{cells: make([][]*piece, len(g.columns)), first: line}
				if n >= 0 {
					next.above = g.rulesBetween(rows[n].end, line)
				}
				rows = append(rows, next)
			}
			rows[len(rows)-1].add(line)
		}
	}
	return rows
}

// isOneRow reports whether the lines between two rules are one row, and not a group of rows.
func (g *grid) isOneRow(band []row, bands int) bool {
	complete := count(band, func(r row) bool {
		return len(r) > 1 && r[0].from == 0 && !r[0].startsLower() && !r[1].startsLower()
	})
	for i := 1; i < len(band); i++ {
		r := band[i]
		apart := band[i-1].base()-r.base() > 1.7*r.size()
		if len(r) == len(g.columns) && count(r, (*piece).startsUpper) == len(r) && (len(r) > 3 || len(r) > 2 && apart) {
			return false
		}
	}
	if len(band) > 1 && len(band[0]) == 1 && band[0][0].to == 0 && band[0].bold() && band[1][0].from == 0 &&
		!band[1][0].Bold {
		return false // a subheading
	}
	return !g.stacksValues(band) && (complete < 3 || bands > 4 && g.framed)
}

// stacksValues reports whether several lines have values, and so are several rows. In a frame, the
// line of a wrapped text may look like a value, so only those of one column count.
func (g *grid) stacksValues(band []row) bool {
	if !g.framed {
		return count(band, row.hasValue) > 1
	}
	seen := map[int]bool{}
	for _, r := range band {
		for _, f := range r[1:] {
			if f.isValue() && seen[f.from] {
				return true
			}
		}
		for _, f := range r {
			seen[f.from] = seen[f.from] || f.isValue()
		}
	}
	return false
}

// bottomAlignedLines returns how many of the first lines are one row whose cells are aligned at the bottom, or
// 0. Such cells are drawn after the first cell of the last line, and before its last cell.
func bottomAlignedLines(above row, lines []row) int {
	const maxLines = 8
	last := slices.IndexFunc(lines[:min(len(lines), maxLines)], func(r row) bool { return r[0].from == 0 })
	if last < 1 {
		return 0
	}
	first, end := lines[last][0].ids[0], lines[last][len(lines[last])-1].ids[0]
	if slices.ContainsFunc(above, func(f *piece) bool { return f.ids[0] > first }) ||
		slices.ContainsFunc(slices.Concat(lines[:last]...), func(f *piece) bool {
			return f.ids[0] < first || f.ids[0] > end
		}) {
		return 0
	}
	return last + 1
}

// loosePitch returns a distance that separates rows from wrapped lines, or 0 if all lines are spaced alike.
func loosePitch(lines []row) float32 {
	var pitches []float32
	for i := 1; i < len(lines); i++ {
		if d := lines[i-1].base() - lines[i].base(); d > 0.9*lines[i].size() {
			pitches = append(pitches, d)
		}
	}
	if len(pitches) < 2 {
		return 0
	}
	limit := 1.2 * slices.Min(pitches)
	if 4*count(pitches, func(d float32) bool { return d > limit }) < len(pitches) {
		return 0
	}
	return limit
}

// continues reports whether a line belongs to the row above it.
func (g *grid) continues(r *gridRow, line row, loose float32) bool {
	drop, size := r.end.base()-line.base(), line.size()
	if drop > wrapPitch*size || slices.ContainsFunc(line, func(f *piece) bool {
		return f.from > 0 && f.kind != kindText && slices.ContainsFunc(r.cells[f.from], func(o *piece) bool {
			return o.kind != kindText
		})
	}) {
		return false
	}
	f, label := line[0], r.cells[0]
	values := slices.ContainsFunc(line, func(f *piece) bool { return f.from > 0 && f.isValue() })
	switch {
	case drop < 0.8*size: // cells that are centered vertically
		return true
	case r.onlyLabel():
		return f.from > 0 && !strings.HasSuffix(label[len(label)-1].Text, ":") ||
			f.from == 0 && g.wraps(label[len(label)-1], f, drop < loose)
	case values:
		return f.from == 0 && f.startsLower() && !r.end.hasValue() && label != nil && !label[0].startsLower()
	case f.from > 0:
		return count(line, (*piece).startsLower) > 0 || drop < loose || len(line) < len(g.columns)-1 ||
			len(g.columns) == 2
	case label == nil:
		return false
	}
	return len(line) == 1 && label[len(label)-1].endsMidPhrase() ||
		(f.startsLower() || f.Text[0] == '(') && !label[0].startsLower() ||
		drop < loose && f.Bold == label[0].Bold && !strings.HasSuffix(f.Text, ":") && !r.end.hasValue()
}

// wraps reports whether label b continues label a, which has no values beside it.
func (g *grid) wraps(a, b *piece, tight bool) bool {
	if strings.HasSuffix(a.Text, ":") || a.Bold != b.Bold {
		return false
	}
	next, _, _ := strings.Cut(b.Text, " ")
	full := a.Right+float32(len(next)+1)*a.Size/2 > g.columns[0].right
	return a.endsMidPhrase() || b.startsLower() && !a.startsLower() || b.Text[0] == '(' && b.kind == kindText ||
		full && (tight || a.words() > 4)
}

// fillSpans repeats the text of a cell that spans several rows in each of them.
func (g *grid) fillSpans(rows []gridRow) {
	for c := range len(g.columns) - 1 {
		next := g.column(c + 1)
		beforeText := 2*count(next, (*piece).isValue) < len(next)
		if !beforeText && !g.framed {
			return
		}
		x, after := g.columns[c].middle(), g.columns[c+1].middle()
		partial := func(r gridRow) bool {
			return r.above != nil && !cross(r.above, x) && (g.framed || cross(r.above, after))
		}
		joins := partial
		if !slices.ContainsFunc(rows, partial) {
			if c > 0 || !beforeText || len(g.columns) < 3 || g.framed {
				continue
			}
			// Without rules, a group is named in its first row.
			joins = func(r gridRow) bool { return r.cells[0] == nil && r.cells[1] != nil && !cross(r.above, x) }
		}
		for from, i := 0, 1; i <= len(rows); i++ {
			if i == len(rows) || !joins(rows[i]) {
				repeatCell(rows[from:i], c, g.framed && i-from <= 3 && i-from < len(rows))
				from = i
			}
		}
	}
}

// repeatCell merges column c of the rows into one cell, and repeats it in each row. It does nothing if every
// row has its own text there, unless boxed says that these are the lines of one framed cell.
func repeatCell(rows []gridRow, c int, boxed bool) {
	var cell []*piece
	filled := 0
	for _, r := range rows {
		if r.cells[c] != nil {
			cell, filled = append(cell, r.cells[c]...), filled+1
		}
	}
	if filled == len(rows) && !boxed || rows[0].onlyLabel() ||
		filled > 1 && slices.ContainsFunc(cell, (*piece).isValue) ||
		filled > 1 && slices.ContainsFunc(cell, (*piece).inField) ||
		len(textOf(cell)) > maxRepeated {
		return
	}
	for i := range rows {
		rows[i].cells[c] = cell
	}
}
