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
	named  bool      // the header stands out, and is more than the first row
	edges  []float32 // where its columns end
}

func (t *pdfTable) cells() int {
	if t == nil {
		return 0
	}
	return len(t.rows) * len(t.edges)
}

// hasPosition reports whether the position of a line can be compared with those of the others.
func (l pdfLine) hasPosition() bool { return l.size > 0 && !l.offAxis }

// withTables replaces the cells that form a table by one line for it.
func withTables(lines []pdfLine, rules []pdfBox, rtl bool) []pdfLine {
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
	found := tables.Find(fragments, boxes)
	if len(found) == 0 {
		return lines
	}
	taken, placed := make([]bool, len(fragments)), map[int][]pdfLine{}
	for _, t := range found {
		for _, i := range t.Fragments {
			taken[i] = true
		}
	}
	for _, t := range found {
		at := fragments[t.Fragments[0]].Line
		for _, l := range linesOfTable(t, fragments, taken) {
			l.left, l.right = mirror(l.left, l.right)
			l.scanned, l.leader = lines[at].scanned, lines[fragments[t.Fragments[len(t.Fragments)/2]].Line].leader
			placed[at] = append(placed[at], l)
		}
	}
	var out []pdfLine
	for i, l := range lines {
		out = append(out, placed[i]...)
		if mine := taken[starts[i]:starts[i+1]]; slices.Contains(mine, true) {
			var rest []pdfCell
			for k, c := range l.allCells() {
				if !mine[k] {
					rest = append(rest, c)
				}
			}
			l.setCells(rest)
		}
		if l.text != "" {
			out = append(out, l)
		}
	}
	return out
}

// linesOfTable returns one line for a table, or one for each block if it is only blocks side by side.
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
		table:    &pdfTable{t.Rows, t.Header, t.Named, t.Edges},
		left:     t.Box.Left,
		right:    t.Box.Right,
		base:     t.Box.Top,
		lastBase: t.Box.Bottom,
		size:     fragments[t.Fragments[len(t.Fragments)/2]].Size,
	}}
}

// fragmentsOf lists the cells of all lines. Those of line i are from starts[i] to starts[i+1].
func fragmentsOf(
	lines []pdfLine,
	mirror func(left, right float32) (float32, float32),
) (out []tables.Fragment, starts []int) {
	for i, l := range lines {
		if starts = append(starts, len(out)); !l.hasPosition() || l.level > 0 && len(l.cells) < 3 || l.text == "" {
			continue
		}
		for _, c := range l.allCells() {
			f := tables.Fragment{Text: c.text, Base: l.base + c.rise, Size: l.size, Bold: l.bold, Line: i}
			f.Left, f.Right = mirror(c.left, c.right)
			if f.Left == c.left && !l.rtl && len(c.words) > 0 {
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

// joinTables joins a table without a header to the one above it, if they have the same columns and
// only subheadings lie between them.
func joinTables(lines []pdfLine) (out []pdfLine) {
	last := -1 // index in out of the last table
	for _, l := range lines {
		if l.table != nil && last >= 0 && out[last].absorb(out[last+1:], l) {
			out = out[:last+1]
			continue
		}
		if out = append(out, l); l.table != nil {
			last = len(out) - 1
		}
	}
	return out
}

// absorb appends subheadings and the rows of next to the table of l, or reports false.
func (l *pdfLine) absorb(between []pdfLine, next pdfLine) bool {
	const maxSubheadings = 8
	a, b, gap := l.table, next.table, l.lastBase-next.base
	if a.header == 0 || b.header > 0 || len(between) > maxSubheadings || gap < 0 ||
		gap > (5+3*float32(len(between)))*l.size {
		return false
	}
	columns := make([]int, len(b.edges)) // of a, for those of b
	for i := 1; i < len(columns); i++ {
		columns[i] = slices.IndexFunc(a.edges, func(x float32) bool {
			return max(x-b.edges[i], b.edges[i]-x) < 2*l.size
		})
		if columns[i] <= columns[i-1] {
			return false
		}
	}
	if slices.ContainsFunc(between, func(s pdfLine) bool {
		return !s.hasPosition() || s.right > a.edges[1] || s.size > 1.3*l.size || strings.HasSuffix(s.text, ".")
	}) {
		return false
	}
	for _, s := range between {
		a.rows, l.text = append(a.rows, []string{s.text}), l.text+" "+s.text
	}
	for _, row := range b.rows {
		cells := make([]string, len(a.edges))
		for i, cell := range row {
			cells[columns[i]] = cell
		}
		a.rows = append(a.rows, cells)
	}
	l.text, l.lastBase = l.text+" "+next.text, next.lastBase
	return true
}

// continueTables repeats the header of a table where it continues on the next page without one.
func continueTables(pages [][]pdfLine) {
	const between = 2 // lines such as page numbers
	isTable := func(l pdfLine) bool { return l.table != nil }
	for i := 1; i < len(pages); i++ {
		before, after := slices.Clone(
			pages[i-1][max(len(pages[i-1])-1-between, 0):],
		), pages[i][:min(len(pages[i]), 1+between)]
		slices.Reverse(before)
		end, start := slices.IndexFunc(before, isTable), slices.IndexFunc(after, isTable)
		if end < 0 || start < 0 || slices.ContainsFunc(after[:start], func(l pdfLine) bool {
			return !l.notHeading && l.text != "" && (l.bold || l.level > 0 || l.size > 1.1*after[start].size)
		}) {
			continue
		}
		a, b := before[end].table, after[start].table
		aligned := slices.EqualFunc(a.edges[1:], b.edges[1:], func(x, y float32) bool {
			return max(x-y, y-x) < 4*after[start].size
		})
		if aligned && a.header > 0 &&
			(b.header == 0 || b.header == 1 && start == 0 && !b.named && !slices.Equal(a.rows[0], b.rows[0])) {
			b.rows, b.header, b.named = slices.Concat(a.rows[:a.header], b.rows), a.header, a.named
		}
	}
}

// table adds rows, a line each. An empty cell keeps its place.
func (y *pdfLayout) table(t *pdfTable) error {
	lines := make([]string, len(t.rows))
	for i, row := range t.rows {
		texts := make([]string, len(row))
		for k, cell := range row {
			texts[k] = core.WithoutSeparators(y.words.join(strings.Split(cell, "\n"), " "))
		}
		for len(texts) > 0 && texts[len(texts)-1] == "" {
			texts = texts[:len(texts)-1]
		}
		lines[i] = core.Collapse(core.StripControl(strings.ToValidUTF8(strings.Join(texts, " | "), "\uFFFD")))
	}
	if h := t.header; h > 0 && h+1 < len(lines) && isUnitLine(lines[h]) && !strings.Contains(lines[h], "|") {
		t.header++
	}
	n := len(y.b.Blocks)
	err := y.b.Add(pipeline.BlockTable, 0, strings.Join(lines, "\n"))
	if header := strings.TrimSpace(strings.Join(lines[:t.header], "\n")); len(y.b.Blocks) > n && header != "" {
		y.b.Blocks[n].Header = y.b.Blocks[n].Start + len(header)
	}
	return err
}
