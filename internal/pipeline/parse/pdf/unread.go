package pdf

import (
	"hash/crc32"
	"image"
	"math"
	"slices"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/textdetect"
)

// A page may show text that its text layer lacks, in pictures or as outlines. Its objects tell where that is
// possible, and only those areas are rendered and searched for letters.

const (
	// stampMargin is the share of a page at each edge that holds stamps, page numbers and letterheads.
	stampMargin = 0.12

	// Shares of a picture that lines of text cover. Below the first, they are a title or a stamp. Above the second,
	// the picture is their background.
	maxTitleCover, minBackgroundCover = 0.02, 0.12
	// maxCoverOfTiles is higher, because the area of many pictures includes the text between them.
	maxCoverOfTiles = 0.35
	// minScanShare is the share of a page from which a picture with text on it may be a scan.
	minScanShare = 0.25

	// segmentsPerLetter is typical of outlined text.
	segmentsPerLetter = 20

	// maxInspectedPixels bounds the time for one document to a few seconds.
	maxInspectedPixels = 150_000_000
	// inspectionPixels is the size at which an area is rendered: 110 dpi for a page.
	inspectionPixels = 1_100_000
)

// placedImage is an image object, and its place on the page.
type placedImage struct {
	object references.FPDF_PAGEOBJECT
	box    pdfBox
}

// body returns the page without its margins.
func (p *pdfPage) body() pdfBox {
	b := p.bounds
	across, down := stampMargin/2*b.width(), stampMargin*b.height()
	return pdfBox{b.left + across, b.bottom + down, b.right - across, b.top - down}
}

// textBoxes returns the boxes of the cells of lines, in the page's own coordinates.
func (p *pdfPage) textBoxes(lines []pdfLine) (boxes []pdfBox) {
	const maxBoxes = 2000

	for _, l := range lines {
		if l.slanted || l.scanned || len(boxes) > maxBoxes {
			continue
		}
		for _, cell := range l.allCells() {
			box := l.box()
			box.left, box.right = cell.left, cell.right
			boxes = append(boxes, ((l.turn - p.rot) & 3).box(box).grown(1))
		}
	}
	return boxes
}

// isStampedPicture reports whether pictures cover most of the page, and all lines are in its margins.
func (p *pdfPage) isStampedPicture(lines []pdfLine) bool {
	var covered float32
	for _, picture := range p.placedImages {
		covered += picture.box.area()
	}
	return covered > p.bounds.area()/2 && !slices.ContainsFunc(p.textBoxes(lines), p.body().hasCenterOf)
}

// joinTiles makes one area of a page's images if they are many, or thin. Scanners and printer drivers cut a picture
// into such strips.
func (p *pdfPage) joinTiles() {
	const maxImages, minTiledShare = 16, 0.1

	if len(p.placedImages) == 0 || p.isTiled {
		return
	}

	all, inTiles := p.placedImages[0].box, float32(0)
	for _, picture := range p.placedImages {
		all = all.union(picture.box)
		inTiles += picture.box.area()
	}
	for _, area := range p.images {
		inTiles -= area.area()
	}

	if len(p.images) > maxImages || inTiles > minTiledShare*p.bounds.area() {
		p.images, p.isTiled = []pdfBox{all}, true
	}
}

// noteOutline counts a path with a number of segments, if it may be one or more letters.
func (p *pdfPage) noteOutline(o references.FPDF_PAGEOBJECT, box pdfBox, segments int) {
	// Circles and rounded boxes have fewer.
	if segments < segmentsPerLetter || p.body().gapTo(box) > 0 {
		return
	}

	mode, err := p.inst.FPDFPath_GetDrawMode(&requests.FPDFPath_GetDrawMode{PageObject: o})
	if err == nil && mode.FillMode != enums.FPDF_FILLMODE_NONE {
		p.outlineSegments += segments
	}
}

// inspector searches the pages of one document for letters that their text layers lack. Where it cannot look, it
// assumes that there are some.
type inspector struct {
	pixels   int                // that were decoded and rendered
	pictures map[pictureKey]int // the letters of those that were inspected, because logos and backgrounds repeat

	hasFilledScans bool // the last picture with text on it was no background
}

type pictureKey struct {
	checksum      uint32
	width, height int // as it is shown
}

// skipsPictures is [core.Job.SkipsPictures] for the pages that were inspected so far.
func (d *pdfDoc) skipsPictures() bool {
	return d.job.SkipsPictures(core.Inspection{
		Pixels:        int64(d.inspector.pixels),
		HasUnreadText: len(d.mostlyPictures)+len(d.unreadPictures)+len(d.outlined) > 0,
	})
}

// hasWork reports whether a page has to be rendered to tell if it shows more than its lines.
func (in *inspector) hasWork(p *pdfPage, lines []pdfLine) bool {
	if p.outlineSegments/segmentsPerLetter >= p.minOutlinedLetters() || p.isStampedPicture(lines) {
		return true
	}

	p.joinTiles()
	return slices.ContainsFunc(p.images, func(area pdfBox) bool {
		if p.isBackground(area, overprintOf(area, p.textBoxes(lines))) {
			return false
		}
		key, _ := p.keyOf(area)
		_, isKnown := in.pictures[key]
		return !isKnown
	})
}

func (p *pdfPage) minOutlinedLetters() int { return max(textdetect.Passage, len(p.chars)/4) }

// inspect renders an area, and passes it to use with the pixels of the known boxes. It reports whether it did.
func (in *inspector) inspect(p *pdfPage, area pdfBox, known []pdfBox, use func(*image.Gray, []image.Rectangle)) bool {
	const minDPI, maxDPI = 50, 140

	if in.pixels > maxInspectedPixels {
		return false
	}
	for _, picture := range p.placedImages {
		if picture.box.gapTo(area) < 0 {
			in.pixels += p.pixelCount(picture)
		}
	}

	known = slices.DeleteFunc(slices.Clone(known), func(b pdfBox) bool { return b.gapTo(area) > 0 })
	dpi := min(max(72*math.Sqrt(inspectionPixels/float64(area.area())), minDPI), maxDPI)
	err := p.renderGrey(&area, dpi, known, func(grey *image.Gray, known []image.Rectangle) error {
		in.pixels += len(grey.Pix)
		use(grey, known)
		return nil
	})
	return err == nil
}

func (p *pdfPage) pixelCount(picture placedImage) int {
	size, err := p.inst.FPDFImageObj_GetImagePixelSize(
		&requests.FPDFImageObj_GetImagePixelSize{ImageObject: picture.object})
	if err != nil {
		return 0
	}
	return int(min(uint64(size.Width)*uint64(size.Height), maxSourcePixels))
}

// letters counts the letters in an area outside of the known boxes.
func (in *inspector) letters(p *pdfPage, area pdfBox, known []pdfBox) (n int, isCounted bool) {
	n = textdetect.Passage
	isCounted = in.inspect(p, area, known, func(grey *image.Gray, known []image.Rectangle) {
		n = textdetect.Letters(grey, known)
	})
	return n, isCounted
}

// mayBeScan reports whether a page shows print or handwriting besides its lines.
func (in *inspector) mayBeScan(p *pdfPage, lines []pdfLine) bool {
	isScan := true
	in.inspect(p, p.bounds, p.textBoxes(lines), func(grey *image.Gray, known []image.Rectangle) {
		isScan = textdetect.MayBeScan(grey, known)
	})
	return isScan
}

// mayBeScan is [inspector.mayBeScan] for a page without a text layer, after all pages have been read.
func (d *pdfDoc) mayBeScan(number int) bool {
	if d.skipsPictures() {
		return true
	}

	isScan := true
	err := (&Pages{doc: d}).withPage(number, func(p *pdfPage) error {
		p.bounds = p.visibleBounds()
		p.readObjects()
		isScan = d.inspector.mayBeScan(p, nil)
		return nil
	})
	return isScan || err != nil
}

// outlinedLetters counts the letters that a page draws as paths. It ignores them if they are few beside its text,
// like the labels of a chart.
func (in *inspector) outlinedLetters(p *pdfPage, lines []pdfLine) int {
	least := p.minOutlinedLetters()
	if p.outlineSegments/segmentsPerLetter < least {
		return 0
	}

	letters, isCounted := in.letters(p, p.bounds, p.textBoxes(lines))
	if isCounted && letters < least {
		return 0
	}
	return letters
}

// overprint is the text of a page that lies on a picture.
type overprint struct {
	cells, headlines int
	cover            float32 // share of the picture
}

func overprintOf(picture pdfBox, text []pdfBox) (o overprint) {
	const minHeadline = 20 // points

	for _, box := range text {
		if !picture.hasCenterOf(box) {
			continue
		}
		o.cover += box.intersection(picture).area() / picture.area()
		o.cells++
		if min(box.width(), box.height()) >= minHeadline {
			o.headlines++
		}
	}
	return o
}

// isBackground reports whether the text on a picture shows that it is no unread scan. That spares decoding it.
func (p *pdfPage) isBackground(picture pdfBox, o overprint) bool {
	const minHeadlines = 3 // as in a brochure or on a slide; fewer may be stamps

	switch {
	case o.cover > maxTitleCover && p.hasHiddenLayer():
		return true
	case p.isTiled || o.cells <= 1:
		return o.cover > maxCoverOfTiles
	case picture.area() < minScanShare*p.bounds.area():
		return true
	case o.headlines >= minHeadlines:
		return o.cover > minBackgroundCover/2
	}
	return o.cover > minBackgroundCover
}

// pictureLetters counts the letters in the area of a picture, outside of the known boxes.
func (in *inspector) pictureLetters(p *pdfPage, area pdfBox, known []pdfBox) int {
	text := overprintOf(area, known)
	if p.isBackground(area, text) {
		return 0
	}

	key, hasKey := p.keyOf(area)
	letters, isCounted := in.pictures[key]
	if !isCounted {
		if area.area() >= maxPageShare*p.bounds.area() {
			area = p.body() // without a letterhead
		}
		letters, isCounted = in.letters(p, area, known)
	}
	if hasKey && isCounted {
		in.pictures[key] = letters
	}

	// Under a text of some length, a few more letters belong to the design. So does a picture that could not be
	// inspected, unless the previous one was a scan.
	if text.cells > 1 && text.cover > maxTitleCover && !p.isTiled {
		if isCounted {
			in.hasFilledScans = letters >= textdetect.Passage
		}
		if !in.hasFilledScans {
			return 0
		}
	}
	return letters
}

// keyOf identifies the pictures in an area. It reports false if they are too large to copy.
func (p *pdfPage) keyOf(area pdfBox) (pictureKey, bool) {
	const maxPixels = 10_000_000 // a page at 300 dpi

	key := pictureKey{width: int(area.width()), height: int(area.height())}
	for _, picture := range p.placedImages {
		if picture.box.gapTo(area) >= 0 {
			continue
		}
		if p.pixelCount(picture) > maxPixels {
			return pictureKey{}, false
		}

		raw, err := p.inst.FPDFImageObj_GetImageDataRaw(
			&requests.FPDFImageObj_GetImageDataRaw{ImageObject: picture.object})
		if err != nil {
			return pictureKey{}, false
		}
		key.checksum = crc32.Update(key.checksum, crc32.IEEETable, raw.Data)
	}
	return key, true
}
