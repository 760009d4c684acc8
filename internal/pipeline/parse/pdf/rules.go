package pdf

import (
	"cmp"
	"slices"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"
	"github.com/klippa-app/go-pdfium/structs"
)

const (
	ruleWidth        = 3    // in points; anything thicker is a shape
	maxVerticalRules = 2000 // a page with more is a drawing
	maxObjects       = 8000 // objects and path segments inspected on a page
	maxSegments      = 400  // of a path that may be a grid

	// Smaller pictures are logos and icons. In points.
	minPictureSide = 36
	minPictureArea = 15_000
)

// objectWalk is the state of a walk over a page's objects.
type objectWalk struct {
	*pdfPage
	left  *int                     // what remains of maxObjects
	forms []structs.FPDF_FS_MATRIX // matrices of the enclosing form XObjects, outermost first
	clip  pdfBox                   // what the page and those forms leave visible
}

func (p *pdfPage) newWalk(left *int) objectWalk {
	return objectWalk{pdfPage: p, left: left, clip: p.bounds}
}

// readObjects finds the rules and pictures of the page.
func (p *pdfPage) readObjects() {
	n, err := p.inst.FPDFPage_CountObjects(&requests.FPDFPage_CountObjects{Page: p.page})
	if err != nil {
		return
	}
	if n.Count > maxObjects || len(p.chars) == 0 {
		p.readShapesOnly(n.Count)
		return
	}
	left := maxObjects
	for _, o := range p.drawings {
		p.newWalk(&left).read(o)
	}
	for _, r := range p.rules {
		if r.top-r.bottom > 2*ruleWidth {
			p.verticalRules = append(p.verticalRules, r)
		} else if r.right-r.left > ruleWidth && !p.edges[r] {
			p.strokes = append(p.strokes, r)
		}
	}
	slices.SortFunc(p.strokes, func(a, b pdfBox) int { return cmp.Compare(a.middle(), b.middle()) })
	if len(p.verticalRules) > maxVerticalRules {
		p.verticalRules = nil
	}
}

func (w objectWalk) read(o references.FPDF_PAGEOBJECT) {
	t, err := w.inst.FPDFPageObj_GetType(&requests.FPDFPageObj_GetType{PageObject: o})
	if err != nil || t.Type == enums.FPDF_PAGEOBJ_TEXT {
		return
	}
	if t.Type == enums.FPDF_PAGEOBJ_FORM {
		w.readForm(o)
		return
	}
	own, ok := w.boundsOf(o)
	box := w.enclosing(own).intersection(w.clip)
	if !ok || box.width() < 0 || box.height() < 0 {
		return
	}
	if t.Type == enums.FPDF_PAGEOBJ_IMAGE {
		w.addPicture(o, box)
		w.placedImages = append(w.placedImages, placedImage{o, box})
	}
	switch width, height := box.right-box.left, box.top-box.bottom; {
	case min(width, height) <= ruleWidth:
		box = w.visiblePart(o, box)
		w.addRule(box)
		w.shapes = append(w.shapes, pageShape{box: box, kind: shapeRule})
	case t.Type == enums.FPDF_PAGEOBJ_PATH:
		visible := w.visiblePart(o, box)
		known := len(w.rules)
		outline := w.readPath(o, visible)
		w.addPath(visible, outline)
		w.noteEdges(w.rules[known:], outline, visible)
	case t.Type == enums.FPDF_PAGEOBJ_IMAGE && min(width, height) >= minPictureSide && width*height >= minPictureArea:
		w.images = append(w.images, box)
	}
}

// noteEdges records the rules of a path that is one tall shape: a frame, or a bar that is drawn with a broad pen.
func (p *pdfPage) noteEdges(rules []pdfBox, outline pathOutline, bounds pdfBox) {
	const minHeight = 12 // points; pdfium's bounds are twice as high as a pen is broad

	if len(outline.parts) != 1 || bounds.height() < minHeight {
		return
	}
	if p.edges == nil {
		p.edges = map[pdfBox]bool{}
	}
	for _, r := range rules {
		p.edges[r] = true
	}
}

// addRule records a rule, unless all of it was clipped.
func (p *pdfPage) addRule(box pdfBox) {
	if box.width() >= 0 && box.height() >= 0 {
		p.rules = append(p.rules, box)
	}
}

func (w objectWalk) readForm(o references.FPDF_PAGEOBJECT) {
	const maxDepth = 4
	n, err := w.inst.FPDFFormObj_CountObjects(&requests.FPDFFormObj_CountObjects{PageObject: o})
	if err != nil || len(w.forms) == maxDepth {
		return
	}
	if n.Count > *w.left {
		w.addDenseForm(o)
		w.outlineSegments += n.Count * segmentsPerLetter
		return
	}
	*w.left -= n.Count
	w = w.enterForm(o)
	for i := range n.Count {
		if inner, err := w.inst.FPDFFormObj_GetObject(
			&requests.FPDFFormObj_GetObject{PageObject: o, Index: uint64(i)},
		); err == nil {
			w.read(inner.PageObject)
		}
	}
}

// enterForm returns the walk over the contents of a form XObject.
func (w objectWalk) enterForm(o references.FPDF_PAGEOBJECT) objectWalk {
	w.clip = w.clipped(o, w.clip)
	return w.within(o)
}

// within returns the walk in the coordinates of an object.
func (w objectWalk) within(o references.FPDF_PAGEOBJECT) objectWalk {
	if m, err := w.inst.FPDFPageObj_GetMatrix(&requests.FPDFPageObj_GetMatrix{PageObject: o}); err == nil {
		w.forms = append(w.forms[:len(w.forms):len(w.forms)], m.Matrix)
	}
	return w
}

// enclosing returns the bounds of a box on the page, at whatever angle its form is placed.
func (w objectWalk) enclosing(b pdfBox) pdfBox {
	return w.onPage(b).union(w.onPage(pdfBox{b.left, b.top, b.right, b.bottom}))
}

// onPage returns the bounds of a box's diagonal on the page.
func (w objectWalk) onPage(b pdfBox) pdfBox {
	for i := len(w.forms) - 1; i >= 0; i-- {
		m := w.forms[i]
		b = pdfBox{
			m.A*b.left + m.C*b.bottom + m.E,
			m.B*b.left + m.D*b.bottom + m.F,
			m.A*b.right + m.C*b.top + m.E,
			m.B*b.right + m.D*b.top + m.F,
		}
	}
	return rotation(0).box(b)
}

// readPath takes the straight lines of a path as rules, and returns its outline. A filled rectangle is a background.
func (w objectWalk) readPath(o references.FPDF_PAGEOBJECT, box pdfBox) (outline pathOutline) {
	const rectangle = 5 // segments
	n, err := w.inst.FPDFPath_CountSegments(&requests.FPDFPath_CountSegments{PageObject: o})
	if err == nil {
		w.noteOutline(o, box, n.Count)
	}
	if err != nil || n.Count > min(maxSegments, *w.left) {
		return pathOutline{isCurved: err == nil && n.Count > rectangle+1}
	}
	mode, err := w.inst.FPDFPath_GetDrawMode(&requests.FPDFPath_GetDrawMode{PageObject: o})
	if err != nil || !mode.Stroke && n.Count <= rectangle+1 {
		return filledOutline(n.Count, box)
	}
	w = w.within(o)
	var x, y float32
	for i := range n.Count {
		*w.left--
		s, err := w.inst.FPDFPath_GetPathSegment(&requests.FPDFPath_GetPathSegment{PageObject: o, Index: i})
		if err != nil {
			return outline
		}
		to, err1 := w.inst.FPDFPathSegment_GetPoint(&requests.FPDFPathSegment_GetPoint{PathSegment: s.PathSegment})
		t, err2 := w.inst.FPDFPathSegment_GetType(&requests.FPDFPathSegment_GetType{PathSegment: s.PathSegment})
		if err1 != nil || err2 != nil || t.Type == enums.FPDF_SEGMENT_BEZIERTO {
			return pathOutline{isCurved: true} // a drawing
		}
		b := w.onPage(pdfBox{x, y, to.X, to.Y})
		if t.Type == enums.FPDF_SEGMENT_LINETO && min(b.right-b.left, b.top-b.bottom) < 1 {
			w.addRule(b.intersection(box.grown(1)))
		}
		outline.add(b, w.onPage(pdfBox{to.X, to.Y, to.X, to.Y}), t.Type == enums.FPDF_SEGMENT_MOVETO)
		x, y = to.X, to.Y
	}
	return outline
}

// rotatedRules returns the rules in the coordinates of the page's lines.
func (p *pdfPage) rotatedRules() []pdfBox {
	for i, r := range p.rules {
		p.rules[i] = p.rot.box(r)
	}
	return p.rules
}

// crossing returns the x positions at which vertical rules cross a line.
func (p *pdfPage) crossing(l pdfLine, rot rotation) []float32 {
	if rot != 0 {
		return nil
	}
	return crossing(p.verticalRules, l)
}

func crossing(rules []pdfBox, l pdfLine) (at []float32) {
	for _, r := range rules {
		if r.bottom <= l.base && r.top >= l.base+l.size*0.6 {
			at = append(at, (r.left+r.right)/2)
		}
	}
	return at
}
