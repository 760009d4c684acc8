// Package tables finds the tables of a page, and their rows, columns and headers, from the
// positions of text and rules. It serves text layers and OCR alike.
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

// Find returns the tables among fragments, which are in drawing order.
func Find(fragments []Fragment, lines []Box) []Table {
	if len(fragments) < 4 || len(fragments) > maxFragments {
		return nil
	}
	p := &page{pieces: piecesOf(fragments), rules: newRules(lines)}
	p.skipDisplayType()
	p.skipCharts()
	for _, frame := range p.rules.frames() {
		p.takeFrame(frame)
	}
	// Drawing order keeps the columns of a page apart, so each flow is scanned by itself first.
	flows := map[int][]*piece{}
	for _, f := range p.pieces {
		flows[f.flow] = append(flows[f.flow], f)
	}
	for i := 0; len(flows) > 1 && i < len(fragments); i++ {
		for _, seed := range p.candidates(flows[i]) {
			p.takeStrip(seed)
		}
	}
	for _, body := range p.candidates(p.pieces) {
		p.takeBorderless(body)
	}
	return p.tables
}

// skipDisplayType keeps drop caps and large lettering in figures out of tables. They are as tall as several
// lines, and would merge those lines into one row.
func (p *page) skipDisplayType() {
	sizes := make([]float32, len(p.pieces))
	for i, f := range p.pieces {
		sizes[i] = f.Size
	}
	slices.Sort(sizes)
	for _, f := range p.pieces {
		f.taken = f.Size > 3*sizes[len(sizes)/2] && len(*f.siblings) == 1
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
	t := g.table()
	for _, f := range pieces {
		f.taken, t.Fragments = true, append(t.Fragments, f.ids...)
	}
	slices.Sort(t.Fragments)
	t.Fragments = slices.Compact(t.Fragments)
	p.tables = append(p.tables, t)
}

// takeFrame makes a table of the text within connected rules, unless they are a chart or a border.
func (p *page) takeFrame(frame rules) {
	p.attempts++
	if p.attempts > maxAttempts || p.takePanels(frame) {
		return
	}
	inside := p.inside(frame.box())
	rows := rowsOf(inside)
	frame.horizontals = slices.DeleteFunc(frame.horizontals, func(h Box) bool {
		return slices.ContainsFunc(inside, func(f *piece) bool { return f.isUnderlinedBy(h) })
	})
	isBanner := func(r row) bool { // a title or a note across all columns
		return len(r) == 1 && !slices.ContainsFunc(frame.inner(), func(v Box) bool {
			return v.Bottom < r[0].y() && r[0].y() < v.Top
		})
	}
	for len(rows) > 0 && isBanner(rows[0]) {
		rows = rows[1:]
	}
	for len(rows) > 0 && isBanner(rows[len(rows)-1]) {
		rows = rows[:len(rows)-1]
	}
	pieces := withSiblings(slices.Concat(rows...))
	if g := newGrid(
		pieces,
		frame,
		true,
	); g != nil && g.isFramedTable() && !p.isPartOfTable(g) &&
		!p.isHeaderOfTable(g) {
		p.take(g, pieces)
	}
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
	sorted := slices.Clone(pieces)
	slices.SortStableFunc(sorted, func(a, b *piece) int { return cmp.Compare(b.Base, a.Base) })
	for from, i := 0, 1; i <= len(sorted); i++ {
		if i == len(sorted) || sorted[from].Base-sorted[i].Base > 0.4*max(sorted[from].Size, sorted[i].Size) {
			r := sorted[from:i:i]
			slices.SortStableFunc(r, func(a, b *piece) int { return cmp.Compare(a.Left, b.Left) })
			rows, from = append(rows, r), i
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
