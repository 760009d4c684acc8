// Package tables finds the tables of a page, and their rows, columns and headers, from the
// positions of text and rules. It also pairs labels with their values. It serves text layers and OCR alike.
//
// Coordinates are in points, with text running to the right and y growing upwards. Each fragment
// belongs to at most one table, and a table has all the text of its fragments.
package tables

import (
	"cmp"
	"slices"
)

// Bounds on the work for one page.
const (
	maxFragments = 20_000
	maxAttempts  = 300
	maxColumns   = 100
)

// Word is a part of a [Fragment].
type Word struct {
	Text        string
	Left, Right float32
}

// Fragment is a run of words on one line without a wide gap.
type Fragment struct {
	Text        string
	Left, Right float32
	Base, Size  float32 // baseline and font size
	Bold        bool
	Line        int    // the line that it is part of, in drawing order
	Words       []Word // nil if it cannot be split
}

// Box is a rectangle. A rule is a thin one.
type Box struct{ Left, Bottom, Right, Top float32 }

// Table is a grid of cells. The lines of a cell are separated by line feeds.
type Table struct {
	Rows      [][]string
	Header    int       // number of header rows
	Named     bool      // the header is bold, or stands over numbers
	Edges     []float32 // right edge of each column
	Box       Box       // from the first baseline to the last
	Fragments []int     // indexes of its fragments
}

// page is the state of one call of Find.
type page struct {
	pieces   []*piece
	rules    rules
	tables   []Table
	attempts int
}

// Find returns the tables among fragments, which are in drawing order, and the fields outside of them. lines are
// the rules drawn on the page.
//
// It makes several passes, from the strongest evidence to the weakest. Each pass sees only the text that the
// earlier ones have not taken.
func Find(fragments []Fragment, lines []Box) ([]Table, []Field) {
	const minFragments = 2 // a label and its value
	if len(fragments) < minFragments || len(fragments) > maxFragments {
		return nil, nil
	}

	p := &page{pieces: piecesOf(fragments), rules: newRules(lines)}
	p.skipDisplayType()
	p.skipCharts()
	p.bindFields()

	// First, tables with a grid of rules.
	for _, frame := range p.rules.frames() {
		p.takeFrame(frame)
	}

	// Second, borderless tables within one flow. Drawing order keeps the columns of a page apart, so this
	// does not merge a table with the text beside it.
	flows := map[int][]*piece{}
	for _, f := range p.pieces {
		flows[f.flow] = append(flows[f.flow], f)
	}
	if len(flows) > 1 {
		for i := range fragments { // flows are numbered in order, and there is at most one for each fragment
			for _, seed := range p.candidates(flows[i]) {
				p.takeStrip(seed)
			}
		}
	}

	// Last, borderless tables across the whole page, such as those drawn column by column.
	for _, body := range p.candidates(p.pieces) {
		p.takeBorderless(body)
	}
	return p.tables, p.fields()
}

// skipDisplayType keeps drop caps and large lettering in figures out of tables. They are as tall as several
// lines, and would merge those lines into one row.
func (p *page) skipDisplayType() {
	const displayFactor = 3 // relative to the page's median font size

	sizes := make([]float32, len(p.pieces))
	for i, f := range p.pieces {
		sizes[i] = f.Size
	}
	slices.Sort(sizes)

	for _, f := range p.pieces {
		f.taken = f.Size > displayFactor*sizes[len(sizes)/2] && len(*f.siblings) == 1
	}
}

// inside returns the unclaimed pieces whose middle lies in a box.
func (p *page) inside(b Box) (out []*piece) {
	for _, f := range p.pieces {
		if x := f.middle(); !f.taken && x >= b.Left && x <= b.Right && f.y() >= b.Bottom && f.y() <= b.Top {
			out = append(out, f)
		}
	}
	return out
}

// withSiblings returns pieces together with the other pieces of their fragments.
func withSiblings(pieces []*piece) []*piece {
	seen := make(map[*piece]bool, len(pieces))
	var out []*piece
	for _, f := range pieces {
		for _, sibling := range *f.siblings {
			if !seen[sibling] && sibling.Text != "" {
				seen[sibling], out = true, append(out, sibling)
			}
		}
	}
	return out
}

// take adds the table of a grid to the result, and marks its pieces as taken.
func (p *page) take(g *grid, pieces []*piece) {
	// Fields above the names of the columns are no part of the table.
	if n := g.fieldLines(); n > 0 && slices.ContainsFunc(g.rows[n:g.linesAboveData()], row.mayNameColumns) {
		below := withSiblings(slices.Concat(g.rows[n:]...))
		if rest := newGrid(below, g.rules, g.framed); rest != nil {
			g, pieces = rest, below
		} else {
			g.assign()
		}
	}

	t := g.table()
	for _, f := range pieces {
		f.taken, t.Fragments = true, append(t.Fragments, f.ids...)
	}
	slices.Sort(t.Fragments)
	t.Fragments = slices.Compact(t.Fragments)
	p.tables = append(p.tables, t)
}

// takeFrame extracts a table from the text within connected rules, unless they are a chart or a mere border.
func (p *page) takeFrame(frame rules) {
	p.attempts++
	if p.attempts > maxAttempts || p.takePanels(frame) {
		return
	}

	// Underlines do not separate rows.
	inside := p.inside(frame.box())
	frame.horizontals = slices.DeleteFunc(frame.horizontals, func(h Box) bool {
		return slices.ContainsFunc(inside, func(f *piece) bool { return f.isUnderlinedBy(h) })
	})

	// A title or note across all columns, at the top or bottom of the frame, is not a row.
	isBanner := func(r row) bool {
		return len(r) == 1 && !slices.ContainsFunc(frame.inner(), func(v Box) bool {
			return v.Bottom < r[0].y() && r[0].y() < v.Top
		})
	}
	rows := rowsOf(inside)
	for len(rows) > 0 && isBanner(rows[0]) {
		rows = rows[1:]
	}
	for len(rows) > 0 && isBanner(rows[len(rows)-1]) {
		rows = rows[:len(rows)-1]
	}

	pieces := withSiblings(slices.Concat(rows...))
	g := newGrid(pieces, frame, true)
	if g == nil || !g.isFramedTable() {
		return
	}

	// Leave a box around only a part of a table to the later passes, which see all of it.
	if p.isPartOfTable(g) || p.isHeaderOfTable(g) {
		return
	}
	p.take(g, pieces)
}

// isPartOfTable reports whether a frame has no header, and surrounds only some rows of a table.
func (p *page) isPartOfTable(g *grid) bool {
	above, first := g.rules.box(), slices.MaxFunc(g.rows, func(a, b row) int { return len(a) - len(b) })
	above.Bottom, above.Top = above.Top, above.Top+farPitch*first.size()
	return g.headerLines() == 0 && slices.ContainsFunc(g.rows, row.hasValue) &&
		slices.ContainsFunc(rowsOf(p.inside(above)), func(r row) bool { return len(r) > 1 && shareGaps(r, first) })
}

// isHeaderOfTable reports whether a frame surrounds only the header of the numbers below it.
func (p *page) isHeaderOfTable(g *grid) bool {
	below := g.rules.box()
	below.Bottom, below.Top = below.Bottom-farPitch*g.rows[0].size(), below.Bottom
	hasAmount := func(r row) bool { return slices.ContainsFunc(r[1:], (*piece).isAmount) }
	return len(g.rows) <= maxHeaderLines && !slices.ContainsFunc(g.rows, hasAmount) &&
		slices.ContainsFunc(rowsOf(p.inside(below)), func(r row) bool {
			return len(r) >= len(g.columns) && len(r) > 2 && 2*count(r, (*piece).isValue) > len(r)
		})
}

// row is the pieces on one baseline, from left to right.
type row []*piece

func (r row) base() float32 { return r[0].Base }
func (r row) size() float32 { return max(r[0].Size, r[len(r)-1].Size) }
func (r row) bold() bool    { return r[len(r)-1].Bold }

// hasValue reports whether there is a number other than a year after the first piece.
func (r row) hasValue() bool { return slices.ContainsFunc(r[1:], (*piece).isValue) }

// rowsOf groups pieces by baseline, from the top down.
func rowsOf(pieces []*piece) (rows []row) {
	const maxBaselineShift = 0.4 // within a row, in font sizes

	sorted := slices.Clone(pieces)
	slices.SortStableFunc(sorted, func(a, b *piece) int { return cmp.Compare(b.Base, a.Base) })

	startsRow := func(first, f *piece) bool { return first.Base-f.Base > maxBaselineShift*max(first.Size, f.Size) }
	for from, i := 0, 1; i <= len(sorted); i++ {
		if i == len(sorted) || startsRow(sorted[from], sorted[i]) {
			r := sorted[from:i:i]
			slices.SortStableFunc(r, func(a, b *piece) int { return cmp.Compare(a.Left, b.Left) })
			rows = append(rows, r)
			from = i
		}
	}
	return rows
}

func boxOf(pieces []*piece) Box {
	b := Box{pieces[0].Left, pieces[0].Base, pieces[0].Right, pieces[0].Base}
	for _, f := range pieces {
		b = b.with(Box{f.Left, f.Base, f.Right, f.Base})
	}
	return b
}

func (b Box) with(c Box) Box {
	return Box{min(b.Left, c.Left), min(b.Bottom, c.Bottom), max(b.Right, c.Right), max(b.Top, c.Top)}
}

func count[T any](list []T, f func(T) bool) (n int) {
	for _, x := range list {
		if f(x) {
			n++
		}
	}
	return n
}

func abs(x float32) float32 { return max(x, -x) }
