package tables

import (
	"slices"
	"strings"
)

// maxHeaderLines limits the lines of a header, including wrapped ones.
const maxHeaderLines = 12

// headerLines returns how many of the first lines name the columns.
func (g *grid) headerLines() int {
	if g.fieldLines() > 0 {
		return 0
	}
	return g.linesAboveData()
}

// fieldLines returns how many of the first lines look like a header, but end with a line of fields.
func (g *grid) fieldLines() int {
	// The names of columns may have colons too, or follow a label such as "Year ended:".
	isField := func(f *piece) bool {
		if !f.opensField() {
			return false
		}
		inList := f.below != nil && f.below.isLabel() || f.above != nil && f.above.isLabel()
		amongNames := f.left != nil && f.left.isLabel() || f.value.right != nil && !f.value.right.hasLabel()
		return inList || !amongNames
	}
	for i, r := range slices.Backward(g.rows[:g.linesAboveData()]) {
		if slices.ContainsFunc(r, isField) {
			return i + 1
		}
	}
	return 0
}

func (r row) mayNameColumns() bool { return len(r) > 1 && !slices.ContainsFunc(r, (*piece).hasLabel) }

// linesAboveData returns the number of lines before the first that looks like data.
func (g *grid) linesAboveData() int {
	data := slices.IndexFunc(g.rows, func(r row) bool {
		return r[0].from == 0 && 2*count(r[1:], (*piece).isValue) >= max(len(r)-1, 1)
	})
	if data == 0 && g.rows[0].bold() && !g.rows[1].bold() && len(g.columns) > 2 &&
		g.isWide(g.rulesBetween(g.rows[0], g.rows[1])) {
		return 1 // names that are numbers
	}
	if data < 0 || data > maxHeaderLines {
		return g.textHeaderLines()
	}
	n, named := 0, map[int]bool{}
	for i, r := range g.rows[:data] {
		if i > 0 && g.endsHeader(i, named) {
			break
		}
		for _, f := range r {
			if f.from == f.to {
				named[f.from] = true
			}
		}
		if r[len(r)-1].to > 0 && (len(r) > 1 || r[0].from > 0) ||
			n == i && n > 0 && g.isWide(g.rulesBetween(r, g.rows[i+1])) && g.rulesBetween(g.rows[i-1], r) == nil {
			n = i + 1
		}
	}
	return n
}

// endsHeader reports whether line i begins the body, after lines that named some columns.
func (g *grid) endsHeader(i int, named map[int]bool) bool {
	above, r := g.rows[i-1], g.rows[i]
	if len(r) > 1 && !r.hasValue() && count(r, func(f *piece) bool { return f.kind == kindPeriod }) > 1 {
		return false
	}
	if len(named) < len(g.columns)-1 {
		return false
	}
	if len(named) == len(g.columns) && g.isWide(g.rulesBetween(above, r)) {
		return true
	}
	if r[0].from > 0 {
		// Its label may be wrapped, or span several rows.
		return r.hasValue() && (len(above) == 1 && above[0].from == 0 || named[0] && g.isWide(g.rulesBetween(above, r)))
	}
	return g.isWide(g.rulesBetween(above, r)) ||
		!g.framed &&
			(named[0] && above.base()-r.base() > wrapPitch*r.size() || above.bold() && !r.bold() && len(r) == 1)
}

// textHeaderLines takes the first row of a table of text as its header, unless it is a key and a value.
func (g *grid) textHeaderLines() int {
	rows := g.merge(g.rows)
	first := rows[0]
	standsOut := first.first.bold() && !rows[len(rows)-1].first.bold()
	if len(rows) < 2 || first.onlyLabel() || !standsOut && (len(g.columns) < 3 || len(rows) < 3) ||
		slices.ContainsFunc(first.first, func(f *piece) bool {
			return f.isValue() || strings.Contains(f.Text, ":") || f.words() > 12
		}) {
		return 0
	}
	body := rows[1]
	if len(rows) > 2 && !body.first.hasValue() &&
		(first.filled() < len(g.columns)-1 && body.filled() > first.filled() ||
			first.filled() < len(g.columns) && body.cells[0] == nil && body.filled() > 1 && !g.isWide(body.above)) {
		body = rows[2] // the first row names groups of columns
	}
	if n := slices.IndexFunc(g.rows, func(r row) bool { return r[0] == body.first[0] }); n <= maxHeaderLines {
		return n
	}
	return 0
}

// headerCell is a name of one or more columns.
type headerCell struct {
	pieces          []*piece
	from, to, level int
}

// header joins wrapped names, and repeats a name that spans columns in each of them.
func (g *grid) header(lines []row) [][]string {
	var cells []*headerCell
	lowest, levels := make([]*headerCell, len(g.columns)), 0
	for i, r := range lines {
		for k, f := range r {
			from, to := g.span(lines, i, k)
			if c := lowest[from]; c != nil {
				last := c.pieces[len(c.pieces)-1]
				if slices.Contains(r, last) {
					from, to = c.to+min(to-c.to, 1), max(to, c.to) // names of one line do not overlap
				}
				if from <= c.to &&
					(slices.Contains(r, last) || c.from == from && c.to == to && !cross(g.rules.between(last.y(), f.y()), f.middle())) {
					c.pieces = append(c.pieces, f)
					continue
				}
			}
			cell := &headerCell{pieces: []*piece{f}, from: max(from, 0), to: to}
			for c := cell.from; c <= to; c++ {
				if lowest[c] != nil {
					cell.level = max(cell.level, lowest[c].level+1)
				}
				lowest[c] = cell
			}
			cells, levels = append(cells, cell), max(levels, cell.level+1)
		}
	}
	rows := make([][]string, levels)
	for i := range rows {
		rows[i] = make([]string, len(g.columns))
	}
	for _, cell := range cells {
		text := textOf(cell.pieces)
		if cell.from == cell.to && lowest[cell.from] == cell {
			cell.level = levels - 1
		}
		for c := cell.from; c <= cell.to && (c == cell.from || len(text) <= maxRepeated); c++ {
			rows[cell.level][c] = text
		}
	}
	return rows
}

// span returns the columns that piece k of header line i names.
func (g *grid) span(lines []row, i, k int) (from, to int) {
	r, f := lines[i], lines[i][k]
	if f.from == 0 && (f.to == 0 || f.Left < g.columns[0].middle()) {
		return 0, 0
	}
	if left, right, ok := g.enclosure(f); ok {
		from = count(g.columns, func(c column) bool { return c.middle() < left })
		to = count(g.columns, func(c column) bool { return c.middle() < right }) - 1
		if from > 0 && from <= to &&
			count(r, func(o *piece) bool { return left < o.middle() && o.middle() < right }) == 1 &&
			(i+1 < len(lines) || g.framed) {
			return from, to
		}
	}
	names := slices.DeleteFunc(slices.Clone(r), func(o *piece) bool { return o.to == 0 })
	below := slices.DeleteFunc(
		slices.Clone(
			slices.MaxFunc(append([]row{lines[len(lines)-1]}, lines...), func(a, b row) int { return len(a) - len(b) }),
		),
		func(o *piece) bool { return o.from == 0 },
	)
	if size := len(below) / len(names); size > 1 && len(below)%len(names) == 0 && repeats(below, size) {
		group := below[slices.Index(names, f)*size:][:size]
		if from, to = group[0].from, group[size-1].from; f.to >= from && f.from <= to &&
			(len(names) == 1 || abs((group[0].Left+group[size-1].Right)/2-f.middle()) < 0.25*(group[size-1].Right-group[0].Left)) {
			return from, to
		}
	}
	return g.centered(r, k)
}

// enclosure returns the interval between the vertical rules on both sides of f, or else the extent of its
// underline.
func (g *grid) enclosure(f *piece) (left, right float32, ok bool) {
	if g.framed {
		box := g.rules.box()
		left, right = box.Left, box.Right
		for _, v := range g.rules.verticals {
			switch {
			case v.Bottom > f.y() || v.Top < f.y():
			case v.Left < f.middle():
				left = max(left, v.Left)
			default:
				right = min(right, v.Left)
			}
		}
		return left, right, true
	}
	for _, h := range g.rules.between(f.y(), f.Base-f.Size) {
		if h.Left < f.middle() && f.middle() < h.Right && h.Right-h.Left > f.Right-f.Left+f.Size {
			return h.Left, h.Right, true
		}
	}
	return 0, 0, false
}

// repeats reports whether names come in equal groups, or are one group of dates.
func repeats(names row, size int) bool {
	if size == len(names) {
		return count(names, func(f *piece) bool { return endsWithYear.MatchString(f.Text) }) == size
	}
	return slices.EqualFunc(names[size:], names[:len(names)-size], func(a, b *piece) bool { return a.Text == b.Text })
}

// centered returns the widest range of columns over which piece k is centered.
func (g *grid) centered(r row, k int) (from, to int) {
	f := r[k]
	a, b := g.overlap(f.Left, f.Right)
	if a == b {
		return f.from, f.to
	}
	first, last := 1, len(g.columns)-1
	if k > 0 {
		first = max(r[k-1].to+1, count(g.columns, func(c column) bool {
			return r[k-1].to > 0 && c.middle() < (r[k-1].middle()+f.middle())/2
		}))
	}
	if k+1 < len(r) {
		last = min(
			r[k+1].from,
			count(g.columns, func(c column) bool { return c.middle() < (r[k+1].middle()+f.middle())/2 }),
		) - 1
	}
	from, to = max(f.from, 1), max(f.to, 1)
	for i := first; i <= min(a, b); i++ {
		for j := max(a, b); j <= last; j++ {
			if j-i > to-from && abs((g.columns[i].left+g.columns[j].right)/2-f.middle()) < 1.5*f.Size {
				from, to = i, j
			}
		}
	}
	return from, to
}
