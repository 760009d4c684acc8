package tables

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Maximum distances between baselines, in font sizes.
const (
	wrapPitch = 1.45 // for a line that continues the cell above
	rowPitch  = 3.8  // for the next row
	farPitch  = 6.5  // for the next row, if it has numbers
)

// candidates returns the runs of lines whose gaps are vertically aligned.
func (p *page) candidates(pieces []*piece) (out [][]row) {
	if p.attempts > maxAttempts {
		return nil
	}
	rows := rowsOf(slices.DeleteFunc(slices.Clone(pieces), func(f *piece) bool { return f.taken || f.prose }))
	for i := 0; i < len(rows); i++ {
		if n := extent(rows[i:]); n > 0 {
			out = append(out, rows[i:i+n])
			i += n - 1
		}
	}
	return out
}

// takeStrip extracts the table that seed is part of, including rows that were drawn out of order. It skips a
// table whose first column has numbers, if its labels may lie to the left of the seed.
func (p *page) takeStrip(seed []row) {
	p.attempts++
	if seed[0][0].taken || p.attempts > maxAttempts {
		return
	}
	box, size := boxOf(withFields(slices.Concat(seed...))), seed[0].size()
	for _, body := range p.candidates(p.inside(Box{box.Left - size, -math.MaxFloat32, box.Right + size, math.MaxFloat32})) {
		top, bottom := body[0].base(), body[len(body)-1].base()
		leftmost := len(seed[0]) > 2 && p.inside(Box{-math.MaxFloat32, bottom, box.Left - size, top + size}) == nil
		if top >= box.Bottom && bottom <= box.Top &&
			(leftmost || 2*count(body, func(r row) bool { return r[0].kind == kindNumber }) <= len(body)) {
			p.takeBorderless(body)
		}
	}
}

// takeBorderless extracts a borderless table from body and the header above it.
func (p *page) takeBorderless(body []row) {
	p.attempts++
	if p.attempts > maxAttempts {
		return
	}
	box, size := boxOf(slices.Concat(body...)), body[0].size()
	box.Top += 0.6 * size
	found := withFields(slices.DeleteFunc(p.inside(box), func(f *piece) bool { return f.prose }))
	g := newGrid(found, rules{}, false)
	if g == nil || !g.isBorderlessTable() {
		return
	}
	found = withFields(append(found, p.headerAbove(g)...))
	box = boxOf(found)
	box.Top += size
	if g = newGrid(found, p.rules.near(box), false); g != nil {
		p.take(g, found)
	}
}

// extent returns how many of the first rows may be a table, or 0.
func extent(rows []row) int {
	if len(rows[0]) < 2 || caption.MatchString(rows[0][0].Text) {
		return 0
	}
	widest, last, lastValues := rows[0], 0, -1
	far := false // a wide gap lies after the last row
	for k, r := range rows {
		drop := (rows[max(k-1, 0)].base() - r.base()) / r.size()
		far = far || drop > rowPitch
		if drop > farPitch || caption.MatchString(r[0].Text) ||
			far && len(r) > 1 && (!r.hasValue() || len(r)+1 < len(widest) || r[0].isValue()) {
			break
		}
		if len(r) == 1 {
			if isTitleOfWiderTable(rows[k:], widest) {
				break
			}
			if k-last > 7 || k-last > 3 && lastValues < 0 && len(widest) == 2 ||
				crossed(r[0], widest) > 1 && r[0].words() > 7 && r[0].Left < widest[0].Right {
				break
			}
			continue
		}
		if !shareGaps(widest, r) && !shareGaps(rows[last], r) || lastValues >= 0 && isFootnote(r, widest) {
			break
		}
		if (k > last+1 || drop > wrapPitch) &&
			(lastValues >= 0 && r.isProse() || !r.isProse() && last > 0 && count(rows[:last+1], row.isProse) == last+1) {
			break // columns of text below or above the table
		}
		if lastValues > 0 && startsNewTable(rows, k, lastValues) {
			last = lastValues
			break
		}
		if last, far = k, false; len(r) >= len(widest) {
			widest = r
		}
		if r.hasValue() && (k > 0 || r[0].kind == kindText) {
			lastValues = k
		}
	}
	if last == 0 {
		return 0
	}
	for last+1 < len(rows) && isTail(rows[last], rows[last+1], widest) {
		last++
	}
	return last + 1
}

func (r row) isProse() bool { return count(r, func(f *piece) bool { return f.words() >= 5 }) == len(r) }

// isTitleOfWiderTable reports whether the first row is in large type, and is followed by the names of more columns than
// the table above it has. So the transactions of a bank statement follow its summary.
func isTitleOfWiderTable(rows []row, widest row) bool {
	const minTitleSize, maxLines = 1.2, 3

	return slices.ContainsFunc(rows[1:min(len(rows), 1+maxLines)], func(r row) bool {
		return len(r) > len(widest) && !r.hasValue() && rows[0].size() > minTitleSize*max(r.size(), widest.size())
	})
}

func isFootnote(r, widest row) bool {
	return len(r) == 2 && len(r[0].Text) <= 4 && r[1].words() > 3 &&
		(crossed(r[1], widest) > 1 || r[1].Left < widest[0].Right)
}

// isTail reports whether r is another line of a cell in the last row.
func isTail(last, r, widest row) bool {
	return len(r) == 1 && last.base()-r.base() < wrapPitch*r.size() && crossed(r[0], widest) == 1 &&
		!caption.MatchString(r[0].Text) &&
		(r[0].startsLower() || r[0].Left > widest[0].Right || last.base()-r.base() < 0.8*r.size())
}

// startsNewTable reports whether row k is the header of a new table, below a table of numbers.
func startsNewTable(rows []row, k, lastValues int) bool {
	r, values := rows[k], rows[lastValues]
	periods := func(r row) int { return count(r[1:], func(f *piece) bool { return f.kind == kindPeriod }) }
	if r.hasValue() ||
		!slices.ContainsFunc(
			r,
			func(f *piece) bool { return !marker.MatchString(f.Text) && !strings.HasPrefix(f.Text, "(") },
		) ||
		periods(values) > 0 ||
		3*count(values[1:], (*piece).isValue) < 2*len(values[1:]) {
		return false
	}
	apart := values.base()-r.base() > 1.7*(rows[lastValues-1].base()-values.base())
	return periods(r) > 0 && r[len(r)-1].kind == kindPeriod || apart && (len(r) > 2 || r.bold())
}

// crossed counts the pieces of a row that f overlaps horizontally.
func crossed(f *piece, r row) int {
	return count(r, func(g *piece) bool { return f.Left < g.Right && g.Left < f.Right })
}

// shareGaps reports whether half of the gaps of the shorter row meet gaps of the other.
func shareGaps(a, b row) bool {
	need, shared := min(len(a), len(b))-1, 0
	for len(a) > 1 && len(b) > 1 {
		if max(a[0].Right, b[0].Right) < min(a[1].Left, b[1].Left) {
			shared++
		}
		if a[1].Left < b[1].Left {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return shared > 0 && 2*shared >= need
}

// headerAbove returns the lines above a grid that stand over its columns of values.
func (p *page) headerAbove(g *grid) (header []*piece) {
	top, size := g.rows[0].base(), g.rows[0].size()
	first, second := g.columns[0], g.columns[1]
	rows := rowsOf(
		p.inside(Box{first.left - size, top + 0.7*size, g.columns[len(g.columns)-1].right + size, top + 12*size}),
	)
	var labels []*piece // subheadings, which count only if a header is above them
	for _, r := range slices.Backward(rows) {
		f := r[len(r)-1]
		headless := g.rows[0].hasValue() && header == nil
		if r.base()-top > 2.3*size && (!headless || r.base()-top > rowPitch*size) || f.prose || f.Size > 1.2*size ||
			caption.MatchString(r[0].Text) {
			break
		}
		if !headless && g.isWide(p.rules.between(r[0].y(), top+0.3*size)) && len(r) == 1 {
			break // the table's top rule
		}
		if len(r) == 1 && g.isTitle(f) {
			break
		}
		overValues := f.Left > max((first.left+first.right)/2, second.left-8*size) && f.middle() > second.left-size &&
			f.Right > second.left
		switch {
		case overValues && (len(r) == 1 || !r.hasValue() || headless):
			header, labels = slices.Concat(header, labels, r), nil
		case len(r) == 1 && f.Right < second.left && headless && len(labels) < 3:
			labels = append(labels, f)
		default:
			return header
		}
		top = r.base()
	}
	return header
}

// isTitle reports whether a line is centered over the whole table, and not over its values.
func (g *grid) isTitle(f *piece) bool {
	right := g.columns[len(g.columns)-1].right
	return abs(f.middle()-(g.columns[0].left+right)/2) < f.Size && f.middle() < (g.columns[1].left+right)/2-3*f.Size &&
		f.words() > 1
}

// isBorderlessTable reports whether a borderless grid is a table, rather than a list, columns of text, or chart
// labels.
func (g *grid) isBorderlessTable() bool {
	all := slices.Concat(g.rows...)
	full := slices.DeleteFunc(slices.Clone(g.rows), func(r row) bool { return r[0].from == r[len(r)-1].from })
	numbers, long := 0, 0
	for c := range g.columns {
		column := g.column(c)
		switch {
		case 2*count(column, func(f *piece) bool { return f.kind != kindText }) > len(column):
			numbers++
		case 2*count(column, func(f *piece) bool { return f.words() >= 5 }) > len(column), isRunningText(column):
			long++
		}
	}
	markers := count(full, func(r row) bool { return marker.MatchString(r[0].Text) && r[1].kind == kindText })
	// Pieces that were not drawn row by row may be side by side by chance.
	scattered := 2*count(full, row.isScattered) > len(full)
	switch {
	case g.isChart(len(all)),
		g.hasLineNumbers(),
		g.spansTextColumns(),
		len(full) < 2,
		len(g.columns) == 2 && 3*markers >= 2*len(full),
		long == len(g.columns):
		return false
	case 10*len(slices.Concat(full...)) < 4*len(full)*len(g.columns), 4*len(full) < len(g.rows):
		return false
	case scattered:
		return len(full) > 2 && (numbers > 0 || len(g.columns) > 2) && 2*long < len(g.columns) &&
			3*len(slices.Concat(full...)) > 2*len(full)*len(g.columns) &&
			5*len(full) > 3*len(g.rows)
	}
	return true
}

// isScattered reports whether a row was not drawn at once, and is not one field either.
func (r row) isScattered() bool {
	isField := !slices.ContainsFunc(r[1:], func(f *piece) bool { return f.label == nil })
	return !isField && (r[1].Line < r[0].Line || r[1].Line > r[0].Line+3)
}

// hasLineNumbers reports whether a grid is text with numbered lines, as in transcripts and bills.
func (g *grid) hasLineNumbers() bool {
	const enough = 8
	first, steps, last := g.column(0), 0, 0
	for _, f := range first {
		n, err := strconv.Atoi(f.Text)
		if err == nil && n == last+1 && n < 100 {
			steps++
		}
		last = n
	}
	return steps >= enough && steps >= len(g.rows)-2 &&
		2*count(g.rows, func(r row) bool { return len(r) > 2 || r.hasValue() }) < steps
}

// isChart reports whether a grid has nothing but scattered numbers.
func (g *grid) isChart(filled int) bool {
	return 5*filled < 4*len(g.rows)*len(g.columns) &&
		!slices.ContainsFunc(slices.Concat(g.rows...), func(f *piece) bool { return f.kind == kindText })
}

// isFramedTable reports whether a ruled grid is a table, rather than a chart or text columns with rules between
// them.
func (g *grid) isFramedTable() bool {
	all, rows := slices.Concat(g.rows...), g.merge(g.rows)
	filled := 0
	for _, r := range rows {
		filled += r.filled()
	}
	full := count(rows, func(r gridRow) bool { return r.filled() > 1 })
	return full > 1 && !g.isChart(filled) && 3*filled >= len(rows)*len(g.columns) &&
		(len(g.rules.horizontals) > 4 || 2*count(all, func(f *piece) bool { return f.prose }) < len(all))
}
