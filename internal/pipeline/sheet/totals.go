package sheet

import (
	"iter"
	"slices"

	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// A total is looked for over the last rows, and from the beginnings of the last sections.
	maxRunRows  = 64
	maxSections = 32
	// maxSearchedRows is the size of table up to which each row is tried. In a longer one, a total has a label or is
	// the first or last row.
	maxSearchedRows = 100_000
)

// total is a row that sums up others.
type total struct {
	row      int
	from, to int // the first and last of the rows that it covers, itself included
}

// finder finds the totals of a table.
type finder struct {
	*grid
	verdicts []verdict // by row
	totals   []total
	// categorySums has the sum of each amount over the category that stands for all others, if there is one.
	categorySums []float64
}

func findTotals(g *grid) *finder {
	f := &finder{grid: g, verdicts: make([]verdict, len(g.rows))}
	if len(g.amounts) == 0 {
		return f
	}

	f.findCategories()

	// A grand total at the bottom adds up only once the subtotals that head their groups are out of the way.
	f.scan(slices.All(g.rows))
	if f.scan(slices.Backward(g.rows)) {
		f.scan(slices.All(g.rows))
	}

	f.findTotalOfAll()
	return f
}

func (f *finder) addTotal(row, farthest int) {
	f.verdicts[row] = isSum
	f.totals = append(f.totals, total{row: row, from: min(row, farthest), to: max(row, farthest)})
}

// dataRows returns the rows that are not known to be totals.
func (f *finder) dataRows() (rows []int) {
	for row, v := range f.verdicts {
		if v < isSum {
			rows = append(rows, row)
		}
	}
	return rows
}

// runningSums are the rows that a scan has passed, with the sum of each amount up to each of them.
type runningSums struct {
	rows []int
	sums [][]float64 // by amount; each begins with 0
}

func newRunningSums(amounts int) *runningSums {
	r := &runningSums{sums: make([][]float64, amounts)}
	for i := range r.sums {
		r.sums[i] = []float64{0}
	}
	return r
}

func (r *runningSums) add(g *grid, row int) {
	for i, a := range g.amounts {
		r.sums[i] = append(r.sums[i], r.sums[i][len(r.rows)]+a.values[row])
	}
	r.rows = append(r.rows, row)
}

// scanner walks over the rows in one direction, and compares each with those that it has passed.
type scanner struct {
	*finder
	data, subtotals *runningSums
	sections        []int // where each begins in data
	labelCounts     [labelAverage + 1]int

	row     int
	present []int // the amounts that the row has
}

// scan finds the totals that follow their parts in an order, and reports whether there are any.
func (f *finder) scan(order iter.Seq2[int, core.Row]) bool {
	s := &scanner{
		finder:    f,
		data:      newRunningSums(len(f.amounts)),
		subtotals: newRunningSums(len(f.amounts)),
		sections:  []int{0},
	}
	for _, l := range f.labels {
		s.labelCounts[l]++
	}

	known, previous := len(f.totals), 0
	for row, r := range order {
		if r.Number != previous+1 && r.Number != previous-1 { // an empty row is between them
			s.beginSection()
		}
		previous = r.Number
		s.visit(row)
	}
	return len(f.totals) > known
}

func (s *scanner) beginSection() {
	if at := len(s.data.rows); at > s.sections[len(s.sections)-1] {
		s.sections = append(s.sections, at)
	}
}

func (s *scanner) visit(row int) {
	s.row, s.present = row, s.amountsOf(row, s.present[:0])
	isTried := len(s.rows) <= maxSearchedRows || s.labels[row] >= labelHint || s.isAtEdge()
	if len(s.present) > 0 && s.verdicts[row] < isSum && isTried {
		s.tryRuns()
	}

	switch {
	case s.verdicts[row] >= isSum:
		s.subtotals.add(s.grid, row)
		s.beginSection()
	case len(s.present) == 0, s.labels[row] == labelAverage: // such as a heading
		s.beginSection()
	default:
		s.data.add(s.grid, row)
		if s.labels[row] >= labelPartial {
			s.beginSection()
		}
	}
}

func (s *scanner) isAtEdge() bool { return s.row == 0 || s.row == len(s.rows)-1 }

// followsExample reports whether the last total that was found is labelled like the row.
func (s *scanner) followsExample() bool {
	return len(s.totals) > 0 && s.labels[s.totals[len(s.totals)-1].row] == s.labels[s.row]
}

// tryRuns compares the row with runs of rows that end next to it, and keeps the one that most amounts agree with.
func (s *scanner) tryRuns() {
	l := s.labels[s.row]
	peers := max(2, s.labelCounts[l]) // the rows that are tried in the same way

	// Many products have "Total" in their names, so a part of a name counts fully only if the row stands out.
	saysTotal := l >= labelHint && slices.ContainsFunc(s.rows[s.row].Cells, NamesTotal)
	if saysTotal || l == labelPartial && (s.isSparser(s.row) || s.followsExample()) {
		l, peers = labelTotal, 1
	}

	mostMatched, farthest := 0, 0
	try := func(passed *runningSums, from, tries int, setApart bool) {
		e := s.compare(passed, from)
		if e.matched <= mostMatched {
			return
		}

		v := e.judge(l, tries, setApart)
		if setApart && passed == s.data && s.repeatsOnlyPart(e, from) {
			v = isSum
		}

		switch {
		case v == isData, s.isBooking(s.row, e):
		case v == isSum:
			mostMatched, farthest = e.matched, passed.rows[from]
		default:
			s.verdicts[s.row] = v
		}
	}

	if s.isAtEdge() {
		try(s.data, 0, 1, true)
	}
	try(s.data, 0, peers, true)

	// An empty row may set a total apart from its section.
	end, sections := len(s.data.rows), s.sections
	if len(sections) > 1 && sections[len(sections)-1] == end {
		sections = sections[:len(sections)-1]
	}
	for i := 1; i <= min(len(sections), maxSections); i++ {
		try(s.data, sections[len(sections)-i], peers*i, i == 1)
	}

	for n := 2; n <= min(end, maxRunRows); n++ {
		try(s.data, end-n, peers*min(end, maxRunRows), false)
	}

	// Subtotals can add up although their own parts were misread. The check of the columns then reports that.
	subtotals := len(s.subtotals.rows)
	for n := 2; n <= min(subtotals, maxRunRows); n++ {
		try(s.subtotals, subtotals-n, peers*subtotals, n == subtotals)
	}

	if mostMatched > 0 {
		s.addTotal(s.row, farthest)
	}
}

// compare tests the row against the passed rows from a position on.
func (s *scanner) compare(passed *runningSums, from int) evidence {
	e, parts := evidence{amounts: len(s.present)}, passed.rows[from:]
	for _, i := range s.present {
		a, sums := s.amounts[i], passed.sums[i]
		if x := a.values[s.row]; a.addsUp(x, sums[len(sums)-1]-sums[from], len(parts)) {
			e.add(x, a.partsOf(parts))
		}
	}
	return e
}

// repeatsOnlyPart reports whether the row is the total of a section that has one number in each column. Arithmetic
// cannot tell that from a second row with the same numbers, so it takes a label or the example of other totals.
func (s *scanner) repeatsOnlyPart(e evidence, from int) bool {
	l, part := s.labels[s.row], s.data.rows[from]
	if s.labels[part] >= l || quorum*e.matched < e.amounts {
		return false
	}

	cells := s.rows[s.row].Cells
	isSparser := core.Filled(cells) < core.Filled(s.rows[part].Cells)
	hasExample := s.followsExample()
	switch {
	case slices.ContainsFunc(cells, NamesTotal):
		return true
	case l >= labelPartial:
		return isSparser || hasExample
	}
	return isSparser && hasExample && e.matched == e.amounts
}
