package office

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// flow makes blocks of the paragraphs of RTF and of Word's binary format. In these a table is no
// element: paragraphs say how deep in tables they lie, and marks end cells and rows.
type flow struct {
	b      *core.Builder
	boxes  *core.Builder // text boxes that wait for the end of the paragraph or table that holds them
	nested int           // bytes of tables that lie in cells
	tables []*flowTable
	aside  bool   // not the body: its headings open no sections
	intro  string // stands before the first text
	title  officeTitle
}

// flowCellCost is what a cell, or an entry of a table of styles or fonts, counts against the limit of text.
const flowCellCost = 32

type flowPara struct {
	text   string
	label  string // number or bullet
	style  string // name, in lower case
	level  int    // of a heading
	depth  int    // in tables
	stress officeStress
}

type flowTable struct {
	rows  []flowRow
	cells []officeCell // of the open row
	open  officeCell
}

// flowRow is a row with the edges of its cells, which alone tell which are wider than one column.
type flowRow struct {
	left  int
	cells []flowCell
	head  bool
}

type flowCell struct {
	officeCell
	right  int
	beside bool // goes on with the cell to its left
	under  bool // goes on with the cell above it
}

func (f *flow) paragraph(p flowPara) error {
	if err := f.reach(p.depth); err != nil {
		return err
	}
	out := officeParagraph{text: p.text, style: p.style, level: p.level, list: p.label != ""}
	if strings.ContainsFunc(p.label, isWordRune) { // no bullet
		out.label = core.Collapse(p.label)
	}
	if f.intro != "" && core.HasText(out.text) {
		out.label, f.intro = core.Collapse(f.intro+" "+out.label), ""
	}
	if f.aside {
		out.level = 0
		if mark, rest, ok := strings.Cut(out.text, "]"); ok && len(mark) < 8 && strings.HasPrefix(mark, "[") {
			out.text = mark + "] " + strings.TrimLeft(rest, " \t") // a tab follows the mark of a note, or nothing
		}
	}
	if p.depth > 0 {
		cell := &f.tables[p.depth-1].open
		cell.stress.add(p.stress)
		if !core.HasText(out.text) {
			out.text, out.label = out.label, "" // a column of numbers
		}
		return out.addTo(f.bodyOf(cell))
	}
	f.title.offer(out)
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
	return f.b.Include(gathered(boxes), 0)
}

// end writes what is still open.
func (f *flow) end() error { return f.paragraph(flowPara{}) }

// reach opens or closes tables until so many are open.
func (f *flow) reach(depth int) error {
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
	if err := f.reach(max(depth, 1)); err != nil {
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
		if n := len(row.cells); c.beside && n > 0 && c.empty() {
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

// layOut takes the columns from the row with most cells, and gives each cell of another row those
// that lie between its edges. Edges that people dragged differ a little from row to row.
func (f *flow) layOut(t *flowTable) *officeTable {
	var widest flowRow
	for _, row := range t.rows {
		if len(row.cells) > len(widest.cells) {
			widest = row
		}
	}
	g := &officeTable{}
	allHeads := !slices.ContainsFunc(t.rows, func(row flowRow) bool { return !row.head }) // taken over from the first
	for _, row := range t.rows {
		spare, at := min(len(widest.cells)-len(row.cells), core.MaxColumnSpan), 0
		// covers tells whether an edge lies beyond the middle of the next column.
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
			if c.under && c.empty() {
				g.goOn(at - from)
			} else {
				g.add(officeCell{body: f.bodyOf(&c.officeCell), across: at - from, stress: c.stress})
			}
		}
		g.finishRow(row.head && !allHeads)
	}
	return g
}

// passedOver is what a reader of an old office format met and made no text of.
type passedOver struct {
	pictures, hidden, deleted, cut bool
}

func (p passedOver) warnings(anyText bool) []string {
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
