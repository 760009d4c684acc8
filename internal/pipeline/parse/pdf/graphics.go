package pdf

import (
	"hash/crc32"
	"math"
	"slices"
	"unicode"

	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline"
)

const (
	// maxDocumentShapes bounds the memory for the shapes of all pages. Beyond it, only pictures are kept.
	maxDocumentShapes = 400_000
	// sampledObjects is the number of objects that are inspected on a page with more than maxObjects.
	sampledObjects = 1000
	// maxPagePictures is the number of pictures on a page that get a checksum.
	maxPagePictures = 64
	// maxLogoPixels is the size above which a picture is taken to be no logo. Copies of its data could exhaust
	// the memory of the PDF module, so it gets the checksum uniquePicture.
	maxLogoPixels = 8_000_000
	uniquePicture = 1
	// maxPageShare is the share of a page from which a picture or shape is as large as the page.
	maxPageShare = 0.8
	// minClippedSide is the width or height in points from which a path's clipping is read.
	minClippedSide = 60
	// maxArrowhead is the size in points below which a filled triangle is the head of an arrow.
	maxArrowhead = 15
)

// shapeKind classifies what a page draws besides text.
type shapeKind uint8

const (
	shapeRule    shapeKind = iota // a thin horizontal or vertical line, or a dot
	shapeBox                      // has only horizontal and vertical edges
	shapeCurve                    // has curved or slanted edges
	shapePicture                  // a raster image
)

type pageShape struct {
	box       pdfBox
	kind      shapeKind
	isSlanted bool   // a shapeCurve that has only straight edges, like a tick
	repeated  bool   // other pages have such a shape in the same place
	checksum  uint32 // of a picture's data; 0 if it is unknown
}

// pageGraphics is what figures are found in, once all pages have been read. Its boxes have the coordinates of the
// page's lines.
type pageGraphics struct {
	shapes    []pageShape
	bounds    pdfBox   // of the visible page
	toDisplay rotation // from these coordinates to the page as it is displayed
	ocrAreas  []pdfBox // by [pdfLine.ocrArea]
}

func (b pdfBox) width() float32  { return b.right - b.left }
func (b pdfBox) height() float32 { return b.top - b.bottom }
func (b pdfBox) area() float32   { return max(b.width(), 0) * max(b.height(), 0) }

func (b pdfBox) union(o pdfBox) pdfBox {
	return pdfBox{min(b.left, o.left), min(b.bottom, o.bottom), max(b.right, o.right), max(b.top, o.top)}
}

// intersection has a negative width or height if the boxes are apart.
func (b pdfBox) intersection(o pdfBox) pdfBox {
	return pdfBox{max(b.left, o.left), max(b.bottom, o.bottom), min(b.right, o.right), min(b.top, o.top)}
}

// gapTo returns the larger of the horizontal and the vertical distance. It is negative if the boxes overlap.
func (b pdfBox) gapTo(o pdfBox) float32 {
	shared := b.intersection(o)
	return -min(shared.width(), shared.height())
}

func (b pdfBox) grown(by float32) pdfBox {
	return pdfBox{b.left - by, b.bottom - by, b.right + by, b.top + by}
}

func (b pdfBox) contains(o pdfBox) bool { return b.union(o) == b }

func (b pdfBox) hasCenterOf(o pdfBox) bool {
	x, y := (o.left+o.right)/2, o.middle()
	return b.left <= x && x <= b.right && b.bottom <= y && y <= b.top
}

// pathOutline collects the subpaths of a path. A chart often draws all its bars as one path.
type pathOutline struct {
	parts    []pdfBox
	isCurved bool
}

// add records a segment, given as the box between its ends.
func (o *pathOutline) add(segment, end pdfBox, startsSubpath bool) {
	if startsSubpath || len(o.parts) == 0 {
		o.parts = append(o.parts, end)
		return
	}
	o.isCurved = o.isCurved || min(segment.width(), segment.height()) >= 1
	o.parts[len(o.parts)-1] = o.parts[len(o.parts)-1].union(segment)
}

// addPath records a path that is not thin. An outline without parts stands for a filled rectangle.
func (p *pdfPage) addPath(box pdfBox, outline pathOutline) {
	switch {
	case outline.isCurved:
		p.shapes = append(p.shapes, pageShape{box: box, kind: shapeCurve, isSlanted: outline.parts != nil})
	case len(outline.parts) == 0:
		p.shapes = append(p.shapes, pageShape{box: box, kind: shapeBox})
	default:
		for _, part := range outline.parts {
			kind := shapeBox
			if min(part.width(), part.height()) <= ruleWidth {
				kind = shapeRule
			}
			p.shapes = append(p.shapes, pageShape{box: part.intersection(box), kind: kind})
		}
	}
}

// visiblePart returns the box of a path without what is clipped. Only large paths are worth the calls, such as the
// background of a figure that was trimmed.
func (w objectWalk) visiblePart(o references.FPDF_PAGEOBJECT, box pdfBox) pdfBox {
	if max(box.width(), box.height()) < minClippedSide {
		return box
	}
	return w.clipped(o, box)
}

// filledOutline classifies a filled path of a few segments without reading them.
func filledOutline(segments int, box pdfBox) pathOutline {
	const triangle = 4 // segments, with the one that closes it
	return pathOutline{isCurved: segments <= triangle && max(box.width(), box.height()) < maxArrowhead}
}

// addPicture records an image object.
func (w objectWalk) addPicture(o references.FPDF_PAGEOBJECT, box pdfBox) {
	if w.isStyledText(o, box) {
		return
	}
	s := pageShape{box: box, kind: shapePicture}

	// Smaller ones are icons, or the strips of a larger picture. More are the tiles of a pattern.
	if min(box.width(), box.height()) >= minPictureSide && w.pictures < maxPagePictures {
		w.pictures++
		s.box = w.clipped(o, box)
		if !w.isScanOrBackground(s.box) {
			s.checksum = w.checksum(o)
		}
	}
	w.shapes = append(w.shapes, s)
}

// isStyledText reports whether an image object is a line of text. Word exports text with effects, such as a title
// with a shadow, as a few pixels of its color that are stretched behind a mask of the letters.
func (p *pdfPage) isStyledText(o references.FPDF_PAGEOBJECT, box pdfBox) bool {
	const (
		maxLineHeight = 64 // points
		maxFillSide   = 2  // pixels
	)

	if thickness := min(box.width(), box.height()); thickness <= ruleWidth || thickness > maxLineHeight {
		return false
	}
	size, err := p.inst.FPDFImageObj_GetImagePixelSize(&requests.FPDFImageObj_GetImagePixelSize{ImageObject: o})
	return err == nil && max(size.Width, size.Height) <= maxFillSide
}

// isScanOrBackground reports whether a picture fills a page that is more than a slide with just that picture.
// It will be no figure, so its data is not copied.
func (p *pdfPage) isScanOrBackground(box pdfBox) bool {
	width, height := p.size()
	page := pdfBox{right: float32(width), top: float32(height)}
	if box.area() < maxPageShare*page.area() {
		return false
	}
	return !isSlideFormat(page) || slices.ContainsFunc(p.chars, unicode.IsLetter)
}

// checksum identifies a picture by its encoded data. It returns 0 if that cannot be read.
func (w objectWalk) checksum(o references.FPDF_PAGEOBJECT) uint32 {
	size, err := w.inst.FPDFImageObj_GetImagePixelSize(&requests.FPDFImageObj_GetImagePixelSize{ImageObject: o})
	if err != nil {
		return 0
	}
	if uint64(size.Width)*uint64(size.Height) > maxLogoPixels {
		return uniquePicture
	}

	raw, err := w.inst.FPDFImageObj_GetImageDataRaw(&requests.FPDFImageObj_GetImageDataRaw{ImageObject: o})
	if err != nil {
		return 0
	}
	return crc32.ChecksumIEEE(raw.Data)
}

// clipped returns the part of an object's box that its clipping paths leave visible. Programs crop pictures so.
func (w objectWalk) clipped(o references.FPDF_PAGEOBJECT, box pdfBox) pdfBox {
	const maxPaths = 4

	clip, err := w.inst.FPDFPageObj_GetClipPath(&requests.FPDFPageObj_GetClipPath{PageObject: o})
	if err != nil {
		return box
	}
	paths, err := w.inst.FPDFClipPath_CountPaths(&requests.FPDFClipPath_CountPaths{ClipPath: clip.ClipPath})
	if err != nil {
		return box
	}

	for i := range min(paths.Count, maxPaths) {
		if bounds, ok := w.clipBounds(clip.ClipPath, i); ok {
			box = box.intersection(w.enclosing(bounds))
		}
	}
	return box
}

func (w objectWalk) clipBounds(clip references.FPDF_CLIPPATH, path int) (bounds pdfBox, ok bool) {
	const maxClipSegments = 32 // enough for a circle or rounded corners

	n, err := w.inst.FPDFClipPath_CountPathSegments(
		&requests.FPDFClipPath_CountPathSegments{ClipPath: clip, PathIndex: path},
	)
	if err != nil || n.Count <= 0 || n.Count > maxClipSegments {
		return bounds, false
	}

	for i := range n.Count {
		s, err := w.inst.FPDFClipPath_GetPathSegment(
			&requests.FPDFClipPath_GetPathSegment{ClipPath: clip, PathIndex: path, SegmentIndex: i},
		)
		if err != nil {
			return bounds, false
		}
		at, err := w.inst.FPDFPathSegment_GetPoint(&requests.FPDFPathSegment_GetPoint{PathSegment: s.PathSegment})
		if err != nil {
			return bounds, false
		}

		point := pdfBox{at.X, at.Y, at.X, at.Y}
		if i == 0 {
			bounds = point
		}
		bounds = bounds.union(point)
	}
	return bounds, true
}

// addDenseForm records a form XObject with too many objects to inspect, such as a map or a scatter plot.
func (w objectWalk) addDenseForm(o references.FPDF_PAGEOBJECT) {
	if own, ok := w.boundsOf(o); ok {
		w.addPath(w.clipped(o, w.enclosing(own).intersection(w.clip)), pathOutline{isCurved: true})
	}
}

// readShapesOnly finds the shapes of a page whose rules are not read, because it has no text or too many objects.
func (p *pdfPage) readShapesOnly(objects int) {
	step := 1
	if objects > sampledObjects {
		step = objects / sampledObjects
	}

	scratch, left := &pdfPage{inst: p.inst, page: p.page, chars: p.chars, bounds: p.bounds}, maxObjects
	for i := 0; i < objects; i += step {
		if o, err := p.inst.FPDFPage_GetObject(&requests.FPDFPage_GetObject{Page: p.page, Index: i}); err == nil {
			scratch.newWalk(&left).read(o.PageObject)
		}
	}
	p.shapes = scratch.shapes
	p.placedImages, p.outlineSegments = scratch.placedImages, step*scratch.outlineSegments
}

// keepGraphics stores the shapes of the page with the zero-based index i.
func (d *pdfDoc) keepGraphics(p *pdfPage, i int, lines []pdfLine) {
	if d.shapeCount+len(p.shapes) > maxDocumentShapes {
		p.shapes = slices.DeleteFunc(p.shapes, func(s pageShape) bool { return s.checksum == 0 })
	}
	onlyRules := !slices.ContainsFunc(p.shapes, func(s pageShape) bool { return s.kind != shapeRule })
	hasCaption := slices.ContainsFunc(lines, func(l pdfLine) bool { return l.inCaption })
	if onlyRules && !hasCaption || !d.job.FindsFigures() {
		return
	}

	turn, err := p.inst.FPDFPage_GetRotation(&requests.FPDFPage_GetRotation{Page: p.page})
	if err != nil {
		return
	}

	g := &pageGraphics{
		bounds:    p.rot.box(p.bounds),
		toDisplay: (rotation(turn.PageRotation) - p.rot) & 3,
	}
	for _, s := range p.shapes {
		s.box = p.rot.box(s.box).intersection(g.bounds)
		if onPage := s.box.width() >= 0 && s.box.height() >= 0; onPage { // false for NaN too
			g.shapes = append(g.shapes, s)
		}
	}
	for _, area := range p.images[:min(len(p.images), math.MaxInt8)] {
		g.ocrAreas = append(g.ocrAreas, p.rot.box(area))
	}

	if d.graphics == nil {
		d.graphics = map[int]*pageGraphics{}
	}
	d.graphics[i] = g
	d.shapeCount += len(g.shapes)
}

// displayed converts a box into fractions of the page as it is displayed.
func (g *pageGraphics) displayed(box pdfBox) pipeline.Box {
	page := g.toDisplay.box(g.bounds)
	box = g.toDisplay.box(box.intersection(g.bounds))
	return pipeline.Box{
		Left:   (box.left - page.left) / page.width(),
		Top:    (page.top - box.top) / page.height(),
		Right:  (box.right - page.left) / page.width(),
		Bottom: (page.top - box.bottom) / page.height(),
	}
}
