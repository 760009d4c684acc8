package office

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// flow converts the paragraphs of RTF and binary Word files into blocks. These formats have no table element:
// each paragraph has a table nesting depth, and marks end cells and rows.
type flow struct {
	b      *core.Builder
	boxes  *core.Builder // text boxes, buffered until their paragraph or table ends
	nested int           // total bytes of nested tables
	tables []*flowTable
	aside  bool   // not the body, so its headings become paragraphs
	intro  string // prefix for the first text, such as "Comment:"
	title  officeTitle
}

// flowCellCost is the number of bytes that a cell, a style or a font counts against the text limit.
const flowCellCost = 32

type flowPara struct {
	text     string
	links    []pipeline.Link
	label    string // number or bullet
	style    string // name, in lower case
	level    int    // of a heading
	depth    int    // table nesting depth
	emphasis boldCount
}

type flowTable struct {
	rows  []flowRow
	cells []officeCell // of the open row
	open  officeCell
}

// flowRow is a row with the positions of its cell edges, which are the only sign that a cell spans columns.
type flowRow struct {
	left  int
	cells []flowCell
	head  bool
}

type flowCell struct {
	officeCell
	right      int
	mergedLeft bool // merged with the cell to its left
	mergedUp   bool // merged with the cell above
}

func (f *flow) paragraph(p flowPara) error {
	if err := f.setTableDepth(p.depth); err != nil {
		return err
	}
	out := officeParagraph{text: p.text, links: p.links, style: p.style, level: p.level, list: p.label != ""}
	if strings.ContainsFunc(p.label, isWordRune) { // no bullet
		out.label = core.Collapse(p.label)
	}
	if f.intro != "" && core.HasText(out.text) {
		out.label, f.intro = core.Collapse(f.intro+" "+out.label), ""
	}
	if f.aside {
		out.level = 0
		if mark, rest, ok := strings.Cut(out.text, "]"); ok && len(mark) < 8 && strings.HasPrefix(mark, "[") {
			out.text = mark + "] " + strings.TrimLeft(rest, " \t") // a note's mark is followed by a tab or by nothing
			out.links = shiftLinks(p.links, len(out.text)-len(p.text))
		}
	}
	if p.depth > 0 {
		cell := &f.tables[p.depth-1].open
		cell.emphasis.add(p.emphasis)
		if !core.HasText(out.text) {
			out.text, out.label = out.label, "" // the cell has only its list number
		}
		return out.addTo(f.bodyOf(cell))
	}
	f.title.consider(out)
	if err := out.addTo(f.b); err != nil {
		return err
	}
	return f.takeBoxes()
}

func (f *flow) bodyOf(c *officeCell) *core.Builder {
	if c.body == nil {
		c.body = f.b.Job.NewBuilder()
	}
	return c.body
}

func isWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// box returns the flow of a text box that is anchored here.
func (f *flow) box() *flow {
	if f.aside {
		return &flow{b: f.b, aside: true}
	}
	if f.boxes == nil {
		f.boxes = f.b.Job.NewBuilder()
	}
	return &flow{b: f.boxes, aside: true}
}

func (f *flow) takeBoxes() error {
	boxes := f.boxes
	if f.boxes = nil; boxes == nil {
		return nil
	}
	return f.b.Include(contentOf(boxes), 0)
}

// end closes open tables, and adds buffered text boxes.
func (f *flow) end() error { return f.paragraph(flowPara{}) }

// setTableDepth opens or closes tables until the nesting depth is depth.
func (f *flow) setTableDepth(depth int) error {
	if depth > f.b.Job.Limits.Depth {
		return core.TooDeep(f.b.Job.Limits)
	}
	for len(f.tables) < depth {
		f.tables = append(f.tables, &flowTable{})
	}
	for len(f.tables) > max(depth, 0) {
		if err := f.closeTable(); err != nil {
			return err
		}
	}
	return nil
}

// endCell ends a cell with its last paragraph.
func (f *flow) endCell(p flowPara) error {
	p.depth = max(p.depth, 1)
	if err := f.paragraph(p); err != nil {
		return err
	}
	f.tables[p.depth-1].endCell()
	return nil
}

func (t *flowTable) endCell() { t.cells, t.open = append(t.cells, t.open), officeCell{} }

func (c flowCell) empty() bool { return c.body == nil || len(c.body.Blocks) == 0 }

func (f *flow) endRow(depth int, layout flowRow) error {
	if err := f.setTableDepth(max(depth, 1)); err != nil {
		return err
	}
	f.tables[len(f.tables)-1].endRow(layout)
	return nil
}

func (t *flowTable) endRow(layout flowRow) {
	if !(flowCell{officeCell: t.open}).empty() {
		t.endCell()
	}
	row, right := flowRow{left: layout.left, head: layout.head}, layout.left
	for i, cell := range t.cells {
		c := flowCell{right: right + 1}
		if i < len(layout.cells) {
			c = layout.cells[i]
		}
		c.officeCell, right = cell, c.right
		if n := len(row.cells); c.mergedLeft && n > 0 && c.empty() {
			row.cells[n-1].right = c.right
			continue
		}
		row.cells = append(row.cells, c)
	}
	if t.cells = nil; len(row.cells) > 0 {
		t.rows = append(t.rows, row)
	}
}

// closeTable makes a block of the innermost table.
func (f *flow) closeTable() error {
	t := f.tables[len(f.tables)-1]
	f.tables = f.tables[:len(f.tables)-1]
	t.endRow(flowRow{})
	if len(f.tables) == 0 {
		return f.layOut(t).addTo(f.b)
	}
	b := f.bodyOf(&f.tables[len(f.tables)-1].open)
	before := b.Text.Len()
	err := f.layOut(t).addTo(b)
	f.nested += b.Text.Len() - before
	if f.nested > b.Job.Limits.TextBytes {
		return core.TextTooLarge(b.Job.Limits)
	}
	return err
}

// layOut maps the cells to a grid. The row with the most cells defines the columns, and a cell of another row
// spans those between its edges. The match is approximate, because edges that were dragged by hand differ
// slightly from row to row.
func (f *flow) layOut(t *flowTable) *officeTable {
	var widest flowRow
	for _, row := range t.rows {
		if len(row.cells) > len(widest.cells) {
			widest = row
		}
	}
	g := &officeTable{}
	allHeads := !slices.ContainsFunc(
		t.rows,
		func(row flowRow) bool { return !row.head },
	) // then the flag was only inherited from the first row
	for _, row := range t.rows {
		spare, at := min(len(widest.cells)-len(row.cells), core.MaxColumnSpan), 0
		// covers reports whether an edge lies beyond the middle of the next column.
		covers := func(edge int) bool {
			left := widest.left
			if at > 0 {
				left = widest.cells[at-1].right
			}
			return spare > 0 && g.SpannedCells < core.MaxSpannedCells && 2*edge > left+widest.cells[at].right
		}
		for ; covers(row.left); at, spare = at+1, spare-1 {
			g.Cell("", 1, 1)
			g.SpannedCells++
		}
		for _, c := range row.cells {
			from := at
			for at++; covers(c.right); at++ {
				spare--
			}
			if c.mergedUp && c.empty() {
				g.addMergedDown(at - from)
			} else {
				g.add(officeCell{body: f.bodyOf(&c.officeCell), across: at - from, emphasis: c.emphasis})
			}
		}
		g.finishRow(row.head && !allHeads)
	}
	return g
}

// skippedContent records what a reader of RTF or a binary format skipped, for its warnings.
type skippedContent struct {
	pictures, hidden, deleted, cut bool
}

func (p skippedContent) warnings(anyText bool) []string {
	var out []string
	if p.cut {
		out = append(out, "the file is corrupt or truncated; some text may be missing")
	}
	if p.hidden {
		out = append(out, warnOfficeHidden)
	}
	if p.deleted {
		out = append(out, warnOfficeChanges)
	}
	if p.pictures && !anyText {
		out = append(out, "the file contains only images; save it as PDF to extract their text with OCR")
	}
	return out
}
