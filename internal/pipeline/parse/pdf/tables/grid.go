package tables

import (
	"cmp"
	"slices"
	"strings"
)

type column struct{ left, right float32 }

func (c column) middle() float32 { return (c.left + c.right) / 2 }

// grid is the lines of a table, with each piece assigned to columns.
type grid struct {
	rows    []row
	columns []column
	rules   rules
	framed  bool // its rules are connected
}

// newGrid returns nil if the pieces do not form two rows and two columns.
func newGrid(pieces []*piece, r rules, framed bool) *grid {
	g := &grid{rows: rowsOf(pieces), rules: r, framed: framed}
	if len(g.rows) < 2 || !g.findColumns() {
		return nil
	}
	for i, r := range g.rows {
		g.rows[i] = nil
		for _, f := range r {
			g.rows[i] = append(g.rows[i], f.split(func(k int) bool { return g.splitsColumns(f, k) })...)
		}
	}
	g.assign()
	for c := len(g.columns) - 2; c >= 0; c-- {
		if !g.isBoundary(c) {
			g.columns[c].right = g.columns[c+1].right
			g.columns = slices.Delete(g.columns, c+1, c+2)
			g.assign()
		}
	}
	if len(g.columns) < 2 {
		return nil
	}
	return g
}

// findColumns takes the columns from the fullest rows, and widens them by the others.
func (g *grid) findColumns() bool {
	rank := func(r row) int { return 2*len(r) + min(count(r, (*piece).isValue), 1) }
	for _, r := range slices.SortedStableFunc(slices.Values(g.rows), func(a, b row) int {
		return cmp.Compare(rank(b), rank(a))
	}) {
		if len(r) > maxColumns || len(g.columns) > maxColumns {
			return false
		}
		for _, f := range r {
			from, to := g.overlap(f.Left, f.Right)
			switch {
			case len(r) == 1 && !g.framed, from < to, g.rules.divides(f.Left+2, f.Right-2):
			case from == to:
				g.columns[from] = column{min(f.Left, g.columns[from].left), max(f.Right, g.columns[from].right)}
			case !g.isVacant(to, f, r) && !g.isVacant(from, f, r):
				g.columns = slices.Insert(g.columns, from, column{f.Left, f.Right})
			}
		}
	}
	return len(g.columns) > 1
}

// overlap returns the first and last column that the interval from left to right overlaps. If there is none,
// from is its right neighbor and to its left neighbor.
func (g *grid) overlap(left, right float32) (from, to int) {
	from = count(g.columns, func(c column) bool { return c.right <= left })
	return from, count(g.columns, func(c column) bool { return c.left < right }) - 1
}

// isVacant reports whether f may belong to column c beside it, like a header that is aligned
// differently from its values.
func (g *grid) isVacant(c int, f *piece, r row) bool {
	if c < 0 || c >= len(g.columns) {
		return false
	}
	col := g.columns[c]
	return max(col.left-f.Right, f.Left-col.right) < 3*f.Size &&
		!g.rules.divides(min(col.middle(), f.middle()), max(col.middle(), f.middle())) &&
		!slices.ContainsFunc(r, func(o *piece) bool { return o.Left < col.right && col.left < o.Right })
}

// splitsColumns reports whether the gap before word k of f separates two columns.
func (g *grid) splitsColumns(f *piece, k int) bool {
	a, b := f.Words[k-1], f.Words[k]
	if b.Left-a.Right < 0.45*f.Size && (kindOf(a.Text) == kindText || kindOf(b.Text) == kindText) {
		return false
	}
	_, before := g.overlap(f.Left, a.Right-1)
	after, last := g.overlap(b.Left+1, f.Right)
	return before >= 0 && after == before+1 && after <= last && g.columns[before].right > f.Left &&
		(f.words() < 8 || kindOf(b.Text) != kindText)
}

// assign sets the first and last column of each piece.
func (g *grid) assign() {
	for _, r := range g.rows {
		for _, f := range r {
			f.from, f.to = g.overlap(f.Left, f.Right)
			if f.from <= f.to {
				continue
			}
			left, right := f.to, f.from
			switch {
			case left < 0:
				f.to = right
			case right == len(g.columns):
				f.from = left
			case g.rules.divides(g.columns[left].right, f.Left),
				!g.rules.divides(f.Right, g.columns[right].left) && f.Left-g.columns[left].right > g.columns[right].left-f.Right:
				f.to = right
			default:
				f.from = left
			}
		}
	}
}

// isBoundary reports whether the gap after column c separates cells, and is not a wide space.
func (g *grid) isBoundary(c int) bool {
	if g.rules.divides(g.columns[c].middle(), g.columns[c+1].middle()) {
		return true
	}
	both, numbers, afterNumbers, crossing := 0, 0, 0, 0
	for _, r := range g.rows {
		for i, f := range r {
			switch {
			case f.from <= c && f.to > c && len(r) > 1:
				crossing++
			case f.to == c && i+1 < len(r) && r[i+1].from == c+1:
				both++
				if r[i+1].isValue() {
					numbers++
				}
				if f.kind == kindNumber && !marker.MatchString(f.Text) ||
					f.kind == kindNumber && r[i+1].kind == kindNumber {
					afterNumbers++
				}
			}
		}
	}
	if g.framed {
		return 2*afterNumbers > both && crossing < both || numbers > 1 && 2*numbers > both && crossing < both ||
			both > 2 && 2*both > len(g.rows) && 4*crossing < both
	}
	return both > 0 && (numbers > 0 || crossing <= both || g.hasOwnValues(c) && g.hasOwnValues(c+1))
}

// hasOwnValues reports whether several numbers lie in column c alone. Credits and debits never share a row.
func (g *grid) hasOwnValues(c int) bool {
	return count(g.column(c), func(f *piece) bool { return f.to == c && f.isValue() }) > 1
}

// column returns the pieces that begin in column c.
func (g *grid) column(c int) (out []*piece) {
	for _, r := range g.rows {
		for _, f := range r {
			if f.from == c {
				out = append(out, f)
			}
		}
	}
	return out
}

// table builds the result: the header rows, and the body with wrapped lines merged.
func (g *grid) table() Table {
	t := Table{Box: boxOf(slices.Concat(g.rows...))}
	for _, c := range g.columns {
		t.Edges = append(t.Edges, c.right)
	}
	n := g.headerLines()
	t.Rows = g.header(g.rows[:n])
	t.Header, t.Named = len(t.Rows), n > 0 && (g.rows[0].bold() || slices.ContainsFunc(g.rows[n:], row.hasValue))
	body := g.merge(g.rows[n:])
	g.fillSpans(body)
	for _, r := range body {
		texts := make([]string, len(r.cells))
		for c, cell := range r.cells {
			texts[c] = textOf(cell)
		}
		t.Rows = append(t.Rows, texts)
	}
	return t
}

func textOf(cell []*piece) string {
	var b strings.Builder
	for i, f := range cell {
		switch {
		case i == 0:
		case abs(cell[i-1].Base-f.Base) > 0.4*f.Size && !hasStrayHyphen(cell[i-1], f):
			b.WriteByte('\n')
		default:
			b.WriteByte(' ')
		}
		b.WriteString(f.Text)
	}
	return b.String()
}

// hasStrayHyphen reports whether f ends in a hyphen, but next is another label of a form and not the rest of its word.
func hasStrayHyphen(f, next *piece) bool {
	isHyphenated := strings.HasSuffix(f.Text, "-") || strings.HasSuffix(f.Text, "\u00AD")
	return isHyphenated && !next.startsLower() && next.kind == kindText && crossed(f, row{next}) == 0
}
