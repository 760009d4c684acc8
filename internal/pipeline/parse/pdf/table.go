package pdf

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// pdfTable is a table, with its columns in reading order.
type pdfTable struct {
	rows   [][]string
	header int       // number of header rows
	named  bool      // the header is bold or is above numbers, and not merely the first row
	edges  []float32 // the x position at which each column ends
}

func (t *pdfTable) cells() int {
	if t == nil {
		return 0
	}
	return len(t.rows) * len(t.edges)
}

// hasPosition reports whether the position of a line can be compared with those of the others.
func (l pdfLine) hasPosition() bool { return l.size > 0 && !l.offAxis }

// withTables detects the tables of a page, and replaces the cells of each with one line that holds the table.
// Outside of tables, it joins labels with their values.
func withTables(lines []pdfLine, rules []pdfBox, rtl bool) []pdfLine {
	// Package tables expects the first column on the left, so a right-to-left page is mirrored for it.
	mirror := func(left, right float32) (float32, float32) {
		if rtl {
			return -right, -left
		}
		return left, right
	}
	boxes := make([]tables.Box, len(rules))
	for i, r := range rules {
		left, right := mirror(r.left, r.right)
		boxes[i] = tables.Box{Left: left, Bottom: r.bottom, Right: right, Top: r.top}
	}
	fragments, starts := fragmentsOf(lines, mirror)

	found, fields := tables.Find(fragments, boxes)
	if len(found) == 0 && len(fields) == 0 {
		return lines
	}

	// Mark the fragments of all tables first, because linesOfTable may claim free ones for an address.
	taken := make([]bool, len(fragments))
	for _, t := range found {
		for _, i := range t.Fragments {
			taken[i] = true
		}
	}

	// Each table takes the place of its first line in drawing order.
	insertBefore := map[int][]pdfLine{}
	for _, t := range found {
		first := fragments[t.Fragments[0]].Line
		middle := fragments[t.Fragments[len(t.Fragments)/2]].Line
		for _, l := range linesOfTable(t, fragments, taken) {
			l.left, l.right = mirror(l.left, l.right)
			l.scanned = lines[first].scanned
			l.leader = lines[middle].leader // the first line may be a header, which has none
			insertBefore[first] = append(insertBefore[first], l)
		}
	}

	joiner := fieldJoiner{lines, fragments, starts, taken}
	joined := joiner.join(fields)

	var out []pdfLine
	for i := range lines {
		out = joiner.appendRest(append(out, insertBefore[i]...), i, joined)
	}
	return slices.DeleteFunc(out, pdfLine.isEmpty)
}

// linesOfTable returns one line for a table. If the table is really blocks of text side by side, such as two
// addresses, it returns one line for each block.
func linesOfTable(t tables.Table, fragments []tables.Fragment, taken []bool) (lines []pdfLine) {
	for _, block := range sideBySideBlocks(t, fragments, taken) {
		lines = append(lines, blockLine(block, fragments))
	}
	if lines != nil {
		return lines
	}

	texts := make([]string, len(t.Fragments))
	for k, i := range t.Fragments {
		texts[k] = fragments[i].Text
	}
	return []pdfLine{{
		text:     strings.Join(texts, " "),
		table:    &pdfTable{rows: t.Rows, header: t.Header, named: t.Named, edges: t.Edges},
		left:     t.Box.Left,
		right:    t.Box.Right,
		base:     t.Box.Top,
		lastBase: t.Box.Bottom,
		size:     fragments[t.Fragments[len(t.Fragments)/2]].Size,
	}}
}

// fragmentsOf converts the cells of all lines into the input of [tables.Find]. The fragments of line i are
// out[starts[i]:starts[i+1]].
func fragmentsOf(
	lines []pdfLine,
	mirror func(left, right float32) (float32, float32),
) (out []tables.Fragment, starts []int) {
	for i, l := range lines {
		starts = append(starts, len(out))

		// A declared heading stays out of tables, unless it has more cells than a number and a title.
		isHeading := l.level > 0 && len(l.cells) < 3
		if isHeading || l.inCaption || !l.hasPosition() || l.isEmpty() {
			continue
		}

		for _, c := range l.allCells() {
			f := tables.Fragment{Text: c.text, Base: l.base + c.rise, Size: l.size, Bold: l.bold, Line: i}
			f.Left, f.Right = mirror(c.left, c.right)

			// A fragment can be split between its words only if they run from left to right.
			leftToRight := f.Left == c.left && !l.rtl
			if leftToRight && len(c.words) > 0 {
				f.Words = make([]tables.Word, len(c.words))
				for k, w := range c.words {
					f.Words[k] = tables.Word{Text: w.text, Left: w.left, Right: w.right}
				}
			}
			out = append(out, f)
		}
	}
	return out, append(starts, len(out))
}

// Thresholds for joining the parts of a table on one page, such as the sections of a financial statement.
const (
	maxSubheadings    = 8   // lines between two parts
	maxSubheadingSize = 1.3 // relative to the table's font
	maxPartGap        = 5   // distance between two parts, in ems
	gapPerSubheading  = 3   // added to maxPartGap for each line between them
	maxPartEdgeShift  = 2   // offset between the edges of matching columns, in ems
)

// joinTables appends a table without a header to the one above it, if their columns match and only subheadings
// lie between them.
func joinTables(lines []pdfLine) (out []pdfLine) {
	last := -1 // index in out of the last table
	for _, l := range lines {
		if l.table != nil && last >= 0 && out[last].absorb(out[last+1:], l) {
			out = out[:last+1] // the subheadings are now rows
			continue
		}

		out = append(out, l)
		if l.table != nil {
			last = len(out) - 1
		}
	}
	return out
}

// absorb appends the lines in between and the rows of next to the table of l, if next continues that table. It
// reports whether it did.
func (l *pdfLine) absorb(between []pdfLine, next pdfLine) bool {
	a, b := l.table, next.table
	if a.header == 0 || b.header > 0 || len(between) > maxSubheadings {
		return false
	}

	gap := l.lastBase - next.base
	maxGap := (maxPartGap + gapPerSubheading*float32(len(between))) * l.size
	if gap < 0 || gap > maxGap {
		return false
	}

	columns, ok := matchColumns(a, b, maxPartEdgeShift*l.size)
	if !ok {
		return false
	}

	for _, s := range between {
		tooLarge := s.right > a.edges[1] || s.size > maxSubheadingSize*l.size
		isSentence := strings.HasSuffix(s.text, ".")
		if !s.hasPosition() || tooLarge || isSentence {
			return false // not a subheading
		}
	}

	for _, s := range between {
		a.rows = append(a.rows, []string{s.text})
		l.text += " " + s.text
	}
	for _, row := range b.rows {
		cells := make([]string, len(a.edges))
		for i, cell := range row {
			cells[columns[i]] = cell
		}
		a.rows = append(a.rows, cells)
	}
	l.text += " " + next.text
	l.lastBase = next.lastBase
	return true
}

// matchColumns returns for each column of b the column of a that ends at the same position, in the same order.
// The first columns always match, because their width depends on their longest label.
func matchColumns(a, b *pdfTable, tolerance float32) (columns []int, ok bool) {
	columns = make([]int, len(b.edges))
	for i := 1; i < len(columns); i++ {
		columns[i] = slices.IndexFunc(a.edges, func(x float32) bool { return distance(x, b.edges[i]) < tolerance })
		if columns[i] <= columns[i-1] {
			return nil, false
		}
	}
	return columns, true
}

// continueTables copies the header of a table to its continuation on the next page, if that has none.
func continueTables(pages [][]pdfLine) {
	const maxEdgeShift = 4 // offset between the edges of matching columns, in ems

	for i := 1; i < len(pages); i++ {
		a := trailingTable(pages[i-1])
		if a == nil || a.header == 0 {
			continue
		}
		start := leadingTable(pages[i])
		if start < 0 {
			continue
		}
		b, size := pages[i][start].table, pages[i][start].size

		// The first column is skipped, because its width depends on its longest label.
		aligned := slices.EqualFunc(a.edges[1:], b.edges[1:], func(x, y float32) bool {
			return distance(x, y) < maxEdgeShift*size
		})
		if !aligned {
			continue
		}

		// A table of text gets its first row as a header by default. At the very top of a page, that row is
		// more likely data, unless it repeats the real header.
		assumedHeader := b.header == 1 && !b.named && start == 0
		if b.header == 0 || assumedHeader && !slices.Equal(a.rows[0], b.rows[0]) {
			b.rows = slices.Concat(a.rows[:a.header], b.rows)
			b.header = a.header
			b.named = a.named
		}
	}
}

// trailingTable returns the table at the end of a page, or nil.
func trailingTable(lines []pdfLine) *pdfTable {
	for _, l := range slices.Backward(lines[max(len(lines)-1-maxPageBreakLines, 0):]) {
		if l.table != nil {
			return l.table
		}
	}
	return nil
}

// leadingTable returns the index of the table at the start of a page. It returns -1 if there is none, or if the
// table has a title and is therefore a new one.
func leadingTable(lines []pdfLine) int {
	const minTitleSize = 1.1 // relative to the table's font

	lines = lines[:min(len(lines), 1+maxPageBreakLines)]
	start := slices.IndexFunc(lines, func(l pdfLine) bool { return l.table != nil })
	if start < 0 {
		return -1
	}

	for _, l := range lines[:start] {
		emphasized := l.bold || l.level > 0 || l.size > minTitleSize*lines[start].size
		if emphasized && !l.notHeading && !l.isEmpty() {
			return -1
		}
	}
	return start
}

// table adds a table as one block, with a line for each row and pipes between the cells.
func (y *pdfLayout) table(t *pdfTable) error {
	lines := make([]string, len(t.rows))
	for i, row := range t.rows {
		lines[i] = y.rowText(row)
	}

	// A unit such as "(in millions)" below the header joins it, so that every chunk repeats it.
	if h := t.header; h > 0 && h+1 < len(lines) && isUnitLine(lines[h]) && !strings.Contains(lines[h], "|") {
		t.header++
	}

	n := len(y.b.Blocks)
	err := y.b.Add(pipeline.BlockTable, 0, strings.Join(lines, "\n"))

	header := strings.TrimSpace(strings.Join(lines[:t.header], "\n"))
	if added := len(y.b.Blocks) > n; added && header != "" {
		y.b.Blocks[n].Header = y.b.Blocks[n].Start + len(header)
	}
	return err
}

// rowText renders a row on one line. Empty cells keep their positions, except at the end.
func (y *pdfLayout) rowText(row []string) string {
	texts := make([]string, len(row))
	for i, cell := range row {
		texts[i] = core.WithoutSeparators(y.words.join(strings.Split(cell, "\n"), " "))
	}
	for len(texts) > 0 && texts[len(texts)-1] == "" {
		texts = texts[:len(texts)-1]
	}

	// Clean the text here as the builder would, so that the header's length matches the stored text.
	text := strings.ToValidUTF8(strings.Join(texts, " | "), "\uFFFD")
	return core.Collapse(core.StripControl(text))
}
