package office

import (
	"cmp"
	"image"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// The roles of a text (TextTypeEnum).
const pptTitle, pptBody, pptNote, pptOther, pptSubtitle, pptCentredTitle = 0, 1, 2, 4, 5, 6

// pptShapeWalk is the state of a walk over the shapes of one slide, master or page of notes.
type pptShapeWalk struct {
	*pptReader
	texts         []pptText
	master, notes bool
	titles        bool // this pass adds only titles, which come first wherever they are drawn
}

func (s *pptShapeWalk) read(page artRecord) error {
	for _, s.titles = range []bool{true, false} {
		if err := s.group(page.child(rtDrawing, artDgContainer), 0); err != nil {
			return err
		}
		for _, t := range s.texts {
			if !t.placed && !s.titles { // no shape refers to it
				if err := s.emit(t); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *pptShapeWalk) group(g artRecord, depth int) error {
	if depth > s.job.Limits.Depth {
		return core.TooDeep(s.job.Limits)
	}
	if flags, _ := g.child(artSpContainer, artTertiaryFOPT).option(propTableProperties); g.kind == artSpgrContainer &&
		flags&1 != 0 {
		if s.titles {
			return nil
		}
		if cells := pptCells(g); cells != nil {
			return s.table(cells)
		}
	}

	var children []artRecord
	for r := range g.children() {
		if r.kind == artSpgrContainer || r.kind == artSpContainer {
			children = append(children, r)
		}
	}
	if !s.titles && !s.notes && !s.master {
		children = inSlideOrder(children, s.describe)
	}

	for _, r := range children {
		var err error
		switch r.kind {
		case artSpgrContainer:
			err = s.group(r, depth+1)
		case artSpContainer:
			err = s.shape(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describe returns the place and text of a shape or group for [inSlideOrder].
func (s *pptShapeWalk) describe(shape artRecord) (image.Rectangle, string) {
	if shape.kind == artSpContainer {
		return pptPlaceOf(shape), s.bodyText(shape)
	}

	// The first member of a group has its anchor.
	var text strings.Builder
	for member := range shape.children() {
		if text.Len() <= 2*maxColumnHeading {
			text.WriteString(s.bodyText(member))
		}
	}
	return pptPlaceOf(shape.child(artSpContainer)), text.String()
}

// bodyText returns the text of a shape, unless it is a title.
func (s *pptShapeWalk) bodyText(shape artRecord) string {
	t := s.textOf(shape)
	if t.role == pptTitle || t.role == pptCentredTitle {
		return ""
	}
	return strings.TrimSpace(s.plain(t))
}

// pptPlaceOf reads the anchor of a shape in a group, or the RectStruct or SmallRectStruct of one on the slide.
func pptPlaceOf(shape artRecord) image.Rectangle {
	const rectStructBytes = 16

	if a := shape.child(artChildAnchor).body; len(a) > 0 {
		return image.Rect(a.I32(0), a.I32(4), a.I32(8), a.I32(12))
	}

	a := shape.child(artClientAnchor).body
	if len(a) == rectStructBytes {
		return image.Rect(a.I32(4), a.I32(0), a.I32(8), a.I32(12))
	}
	small := func(at int) int { return int(int16(a.U16(at))) }
	return image.Rect(small(2), small(0), small(4), small(6))
}

func (s *pptShapeWalk) shape(shape artRecord) error {
	const deleted, picture = 8, 75
	const date, number, footer, header = 7, 8, 9, 10
	head, client := shape.child(artFSP), shape.child(artClientData)
	holder := client.child(rtPlaceholderAtom).body.U8(4)
	t := s.textOf(shape)
	switch {
	case head.body.U8(4)&deleted != 0, s.titles != (t.role == pptTitle || t.role == pptCentredTitle):
		return nil
	case holder == date, holder == number:
		return nil
	case s.master && (holder != 0 || t.role != pptOther):
		return nil // placeholder text such as "Click to edit"
	case s.master, holder == footer, holder == header:
		return s.addOnce(s.plain(t))
	case head.instance == picture:
		s.skipped.pictures = true
	}
	if err := s.emit(t); err != nil {
		return err
	}
	if ref := client.child(rtExternalObjectRefAtom); ref.kind != 0 {
		if err := s.embedded(ref.body.I32(0)); err != nil {
			return err
		}
	}
	return s.b.Paragraph(shape.wordArt())
}

// textOf returns the text of a shape, which is stored in the shape or in the slide list.
func (s *pptShapeWalk) textOf(shape artRecord) pptText {
	t := pptText{role: pptOther}
	for r := range shape.child(artClientTextbox).children() {
		switch i := r.body.I32(0); {
		case r.kind == rtOutlineTextRefAtom && i >= 0 && i < len(s.texts):
			s.texts[i].placed = true
			t = s.texts[i]
		case r.kind == rtTextHeaderAtom:
			t.role = i
		default:
			t.take(r)
		}
	}
	eachTagRecord(shape.child(artClientData), func(r artRecord) {
		if r.kind == rtStyleTextProp9Atom {
			t.numbers = r.body
		}
	})
	return t
}

func (s *pptShapeWalk) plain(t pptText) string {
	var lines []string
	for p := range s.paragraphs(t) {
		lines = append(lines, p.text)
	}
	return strings.Join(lines, "\n")
}

func (s *pptShapeWalk) emit(t pptText) error {
	if !s.notes && (t.role == pptTitle || t.role == pptCentredTitle) {
		text := core.Collapse(core.StripControl(s.plain(t)))
		s.title = cmp.Or(s.title, text)
		return s.b.Heading(1, text)
	}
	for p := range s.paragraphs(t) {
		var err error
		switch {
		case s.notes && t.fields[0] && p.text == strconv.Itoa(s.b.Page): // the number of the page
		case s.notes:
			err = s.b.Paragraph(p.text)
		case t.role == pptSubtitle:
			err = s.b.Heading(2, p.text)
		case p.bullet:
			err = s.b.Add(pipeline.BlockListItem, 0, p.text)
		default:
			err = s.b.Paragraph(p.text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pptCell is a table cell with its range of columns and rows. right and bottom are exclusive.
type pptCell struct {
	shape               artRecord
	x, y, right, bottom int
}

// pptCells returns the cells of a table in reading order. A table is a group of shapes with lines between them.
// It returns nil if the group is not a grid.
func pptCells(g artRecord) (cells []pptCell) {
	const line = 20
	var lefts, tops []int
	for r := range g.children() {
		box := r.child(artChildAnchor).body
		c := pptCell{r, box.I32(0), box.I32(4), box.I32(8), box.I32(12)}
		if r.kind == artSpContainer && r.child(artFSP).instance != line && c.right > c.x && c.bottom > c.y {
			cells, lefts, tops = append(cells, c), append(lefts, c.x), append(tops, c.y)
		} else if r.kind == artSpgrContainer || len(r.child(artClientTextbox, rtTextCharsAtom).body)+len(r.child(artClientTextbox, rtTextBytesAtom).body) > 0 {
			return nil
		}
	}
	lefts, tops = pptEdges(lefts), pptEdges(tops)
	if len(lefts) > core.MaxColumnSpan || len(lefts)*len(tops) > 16*len(cells) {
		return nil
	}
	for i := range cells {
		c := &cells[i]
		c.x, c.right = pptSpan(lefts, c.x, c.right)
		c.y, c.bottom = pptSpan(tops, c.y, c.bottom)
	}
	slices.SortStableFunc(cells, func(a, b pptCell) int { return cmp.Or(a.y-b.y, a.x-b.x) })
	return cells
}

func (s *pptShapeWalk) table(cells []pptCell) error {
	var t officeTable
	for i, c := range cells {
		cell := officeCell{body: s.job.NewBuilder(), column: c.x, across: c.right - c.x, down: c.bottom - c.y}
		for p := range s.paragraphs(s.textOf(c.shape)) {
			cell.emphasis.count(p.text, p.bold)
			if err := cmp.Or(s.countText(len(p.text)+flowCellCost), cell.body.Paragraph(p.text)); err != nil {
				return err
			}
		}
		t.Pad(c.x)
		if len(t.Row) == c.x || len(cell.body.Blocks) > 0 { // otherwise a merged cell covers it
			t.add(cell)
		}
		if i+1 == len(cells) || cells[i+1].y != c.y {
			t.finishRow(false)
		}
	}
	return t.addTo(s.b)
}

// pptEdgeTolerance is the tolerance within which edges count as equal, in master units (1/576 inch).
const pptEdgeTolerance = 4

func pptEdges(all []int) (edges []int) {
	slices.Sort(all)
	for _, e := range all {
		if len(edges) == 0 || e > edges[len(edges)-1]+pptEdgeTolerance {
			edges = append(edges, e)
		}
	}
	return edges
}

// pptSpan returns the range of columns or rows between two positions.
func pptSpan(edges []int, from, to int) (first, end int) {
	first, _ = slices.BinarySearch(edges, from-pptEdgeTolerance)
	end, _ = slices.BinarySearch(edges, to-pptEdgeTolerance)
	return first, max(end, first+1)
}
