package pdf

import (
	"image"
	"slices"
	"strings"
	"unicode"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline/parse/textdetect"
)

const (
	minOutlinedTextPaths = 20 // minimum number of paths that may be outlined text
	scanDPI              = 300
	scanPixels           = 18_000_000 // A3 at that resolution; larger pages get less
)

// Thresholds for the share of a page's characters that are garbled.
const (
	warnGarbledShare    = 0.05 // causes a warning
	ocrGarbledShare     = 0.2  // the page is sent to OCR
	discardGarbledShare = 0.5  // above this, the garbled lines are discarded
)

// withOCRText adds what a page shows and its text layer lacks, and returns the resulting lines. Without OCR, it
// records the page for a warning.
func (d *pdfDoc) withOCRText(p *pdfPage, number int, lines []pdfLine) ([]pdfLine, error) {
	if share := p.garbledShare(); share >= warnGarbledShare {
		return d.replaceGarbled(p, number, lines, share)
	}
	if len(lines) == 0 {
		return d.readWithoutLayer(p, number)
	}

	hasHiddenLayer := p.hasHiddenLayer()
	if hasHiddenLayer && qualityOf(lines).isPoor() {
		return d.replacePoorLayer(p, number, lines)
	}

	if d.job.In.OCR == nil && d.inspector.hasWork(p, lines) && d.skipsPictures() {
		d.unchecked = append(d.unchecked, number)
		return lines, nil
	}
	if !hasHiddenLayer && p.isStampedPicture(lines) {
		return d.readScan(p, number, lines, &d.mostlyPictures)
	}

	if letters := d.inspector.outlinedLetters(p, lines); letters >= textdetect.Passage {
		return d.withUnreadText(p, number, lines, letters, &d.outlined)
	}
	return d.withPictures(p, number, lines)
}

// replaceGarbled reads a page of whose characters a share is garbled.
func (d *pdfDoc) replaceGarbled(p *pdfPage, number int, lines []pdfLine, share float64) ([]pdfLine, error) {
	if share >= ocrGarbledShare {
		if repaired := d.readByGlyphNumbers(number - 1); repaired != nil {
			return d.withPictures(p, number, repaired)
		}
	}
	if share > discardGarbledShare {
		lines = slices.DeleteFunc(lines, pdfLine.isGarbled)
	}

	// If only a few characters are garbled, the text layer is still better than the result of OCR.
	if share >= ocrGarbledShare && d.job.RequireOCR() {
		pages, err := d.ocrPages.read(number, 1, p.ocrInput(nil))
		if err != nil {
			return nil, err
		}
		if len(pages) > 0 && len(pages[0]) > 0 {
			return pages[0], nil
		}
	}

	d.garbled = append(d.garbled, number)
	return lines, nil
}

// readWithoutLayer reads a page that has no text of its own.
func (d *pdfDoc) readWithoutLayer(p *pdfPage, number int) ([]pdfLine, error) {
	switch c := p.content(); {
	case c.pictures > 0:
		return d.readScan(p, number, nil, &d.pictures)
	case c.drawings >= minOutlinedTextPaths, c.drawings > 0 && number == 1:
		return d.readScan(p, number, nil, &d.drawings)
	}
	return nil, nil // an empty page, perhaps with a rule or a background
}

// readScan reads a page whose lines, if it has any, are in its margins. It adds the page to unread if there is no OCR.
// A photo or a blank sheet causes no warning.
func (d *pdfDoc) readScan(p *pdfPage, number int, lines []pdfLine, unread *[]int) ([]pdfLine, error) {
	if len(lines) > 0 && !d.inspector.mayBeScan(p, lines) {
		return d.withPictures(p, number, lines)
	}
	if !d.job.RequireOCR() {
		if len(lines) == 0 {
			d.mayBePhotos = append(d.mayBePhotos, number)
		}
		*unread = append(*unread, number)
		return lines, nil
	}

	pages, err := d.ocrPages.read(number, 1, p.ocrInput(nil, p.textBoxes(lines)...))
	if err != nil || len(pages) == 0 {
		return lines, err
	}

	foundLittle := len(pages[0]) == 0 || slices.Contains(d.ocrPages.doubtful, number)
	if foundLittle && len(lines) == 0 {
		d.mayBePhotos = append(d.mayBePhotos, number)
	}
	return append(lines, withoutKnown(pages[0], lines)...), nil
}

// withUnreadText runs OCR on a page that shows a number of letters besides its lines. It adds the page to unread if
// there is no OCR.
func (d *pdfDoc) withUnreadText(
	p *pdfPage,
	number int,
	lines []pdfLine,
	letters int,
	unread *[]int,
) ([]pdfLine, error) {
	if !d.job.RequireOCR() {
		*unread = append(*unread, number)
		return lines, nil
	}

	// OCR should see the values that were typed onto a scanned form beside their labels, but not repeat a whole text.
	hidden := p.textBoxes(lines)
	if len(p.chars) < letters {
		hidden = slices.DeleteFunc(hidden, p.body().hasCenterOf)
	}

	pages, err := d.ocrPages.read(number, 1, p.ocrInput(nil, hidden...))
	if err != nil || len(pages) == 0 {
		return lines, err
	}
	return append(lines, withoutKnown(pages[0], lines)...), nil
}

// isGarbled reports whether a line of a mostly garbled page is so too. Lines in other fonts may be readable.
func (l pdfLine) isGarbled() bool {
	const minWords = 4 // fewer look like words by chance

	if l.unmapped {
		return strings.Count(l.text, " ")+1 < minWords || !areReadable([]pdfLine{l})
	}
	return !hasLetter(l.text) || strings.ContainsFunc(l.text, func(r rune) bool {
		return r == unicode.ReplacementChar || unicode.In(r, unicode.Cc, unicode.Co)
	})
}

// withoutKnown drops recognized lines that the text layer has too.
func withoutKnown(recognized, lines []pdfLine) []pdfLine {
	var known strings.Builder
	for _, l := range lines {
		known.WriteString(onlyLetters(l.text))
	}
	return slices.DeleteFunc(recognized, func(l pdfLine) bool {
		return hasLetter(l.text) && strings.Contains(known.String(), onlyLetters(l.text))
	})
}

// withPictures adds the text in the images of a page that has a text layer. It records the page for a warning if
// more than a logo's text stays unread.
func (d *pdfDoc) withPictures(p *pdfPage, number int, lines []pdfLine) ([]pdfLine, error) {
	p.joinTiles()
	if len(p.images) == 0 {
		return lines, nil
	}

	own, known := slices.Clone(lines), p.textBoxes(lines)
	for n, area := range p.images {
		// A letterhead is worth a warning only if it has more than a name and an address, such as bank details.
		letters := d.inspector.pictureLetters(p, area, known)
		isPassage := letters >= 2*textdetect.Passage || letters >= textdetect.Passage && p.body().hasCenterOf(area)
		if isPassage && area.area() >= maxPageShare*p.bounds.area() {
			return d.withUnreadText(p, number, own, letters, &d.mostlyPictures)
		}

		if d.job.In.Scan.OnlyScans && !mayBePastedScan(float64(area.width()), float64(area.height()), letters) {
			if isPassage {
				d.illustrations = append(d.illustrations, number)
			}
			continue
		}

		var found []pdfLine
		if letters >= textdetect.Word && d.job.RequireOCR() {
			var err error
			found, err = d.ocrPages.readOptional(number, p.ocrInput(&area, known...), nil)
			if err != nil {
				return nil, err
			}
		}
		if isPassage && len(found) > 0 {
			d.readPictures = append(d.readPictures, number)
		} else if isPassage && !d.ocrPages.hasSkipped(number) {
			d.unreadPictures = append(d.unreadPictures, number)
			if d.job.In.OCR == nil {
				break
			}
		}

		for i := range found {
			found[i].notHeading = true
			found[i].ocrArea = int8(n + 1)
		}
		lines = slices.Insert(lines, lineBelow(lines, p.rot.box(area)), withoutKnown(found, lines)...)
	}
	return lines, nil
}

// lineBelow returns the index of the line directly below a box, or len(lines). The first line that is anywhere
// below it may be the footer, which many programs draw before the body.
func lineBelow(lines []pdfLine, box pdfBox) int {
	const maxColumnOffset = 2 // ems between the first lines of columns that begin together

	isBelow := func(l pdfLine) bool { return l.base < box.bottom && l.left < box.right && l.right > box.left }
	nearest := -1
	for i, l := range lines {
		if isBelow(l) && (nearest < 0 || l.base > lines[nearest].base) {
			nearest = i
		}
	}
	if nearest < 0 {
		return len(lines)
	}

	lowest := lines[nearest].base - maxColumnOffset*max(lines[nearest].size, 0)
	if first := slices.IndexFunc(
		lines[:nearest],
		func(l pdfLine) bool { return isBelow(l) && l.base >= lowest },
	); first >= 0 {
		return first
	}
	return nearest
}

// garbledShare estimates the share of the page's characters whose Unicode value does not match their glyph.
func (p *pdfPage) garbledShare() float64 {
	var accented, lowCodes float64
	all, unknown := float64(p.nullChars), float64(p.nullChars)
	for i, r := range p.chars {
		if unicode.IsSpace(r) || r == 0 {
			continue
		}
		all++
		bullet := (i == 0 || unicode.IsSpace(p.chars[i-1])) && (i+1 == len(p.chars) || unicode.IsSpace(p.chars[i+1]))
		switch {
		case unicode.IsControl(r) || r == unicode.ReplacementChar || unicode.Is(unicode.Co, r):
			if !bullet {
				unknown++
			}
		case r >= 0xA1 && r <= 0xFF && r != '·':
			accented++ // another alphabet that is mapped to Latin-1 codes
		case strings.ContainsRune(`!"#$%&'`, r):
			lowCodes++ // a subset font that numbers its glyphs in order of appearance
		}
	}
	const enough = 20
	share := unknown / max(all, 1)
	if p.implausible*2 > p.unmapped && p.implausible > 1 {
		share = max(share, float64(p.unmapped)/float64(p.words))
	}
	switch {
	case all >= 2*enough && (accented > all*0.6 || lowCodes > all*0.3):
		return max(share, discardGarbledShare)
	case p.droppedGlyphs || unknown >= enough || p.implausible >= enough && p.implausible*2 > p.unmapped:
		return max(share, warnGarbledShare)
	}
	return share
}

// looksLikeWord reports whether character codes without a Unicode mapping read as an ASCII word or number
// anyway.
func looksLikeWord(w string) bool {
	w = strings.Trim(w, `.,;:!?()"'-`+string(softHyphen))
	return w != "" && (strings.Trim(w, "0123456789.,") == "" ||
		strings.ContainsAny(w, "aeiouy") && strings.Trim(w[1:], "abcdefghijklmnopqrstuvwxyz") == "")
}

// pdfContent summarizes the content of a page other than text.
type pdfContent struct {
	pictures, drawings, seen int
}

func (p *pdfPage) content() (c pdfContent) {
	n, err := p.inst.FPDFPage_CountObjects(&requests.FPDFPage_CountObjects{Page: p.page})
	if err != nil {
		return c
	}
	for i := 0; i < n.Count && c.seen < maxAnnotations; i++ {
		o, err := p.inst.FPDFPage_GetObject(&requests.FPDFPage_GetObject{Page: p.page, Index: i})
		if err != nil {
			break
		}
		p.countObject(o.PageObject, &c, 0)
	}
	return c
}

func (p *pdfPage) countObject(o references.FPDF_PAGEOBJECT, c *pdfContent, depth int) {
	const maxDepth = 16
	c.seen++
	t, err := p.inst.FPDFPageObj_GetType(&requests.FPDFPageObj_GetType{PageObject: o})
	switch {
	case err != nil || depth > maxDepth:
	case t.Type == enums.FPDF_PAGEOBJ_IMAGE:
		c.pictures++
	case t.Type == enums.FPDF_PAGEOBJ_PATH:
		c.drawings++
		if n, err := p.inst.FPDFPath_CountSegments(&requests.FPDFPath_CountSegments{PageObject: o}); err == nil {
			c.drawings += n.Count / 10 // one path may be a whole line of letters
		}
	case t.Type == enums.FPDF_PAGEOBJ_FORM:
		n, err := p.inst.FPDFFormObj_CountObjects(&requests.FPDFFormObj_CountObjects{PageObject: o})
		for i := 0; err == nil && i < n.Count && c.seen < maxAnnotations; i++ {
			if inner, err := p.inst.FPDFFormObj_GetObject(
				&requests.FPDFFormObj_GetObject{PageObject: o, Index: uint64(i)},
			); err == nil {
				p.countObject(inner.PageObject, c, depth+1)
			}
		}
	}
}

// size returns the page size in points, at least 1 by 1.
func (p *pdfPage) size() (width, height float64) {
	s, err := p.inst.GetPageSize(&requests.GetPageSize{Page: p.page})
	if err != nil || !(s.Width >= 1 && s.Height >= 1) {
		return 1, 1
	}
	return s.Width, s.Height
}

// pixels converts an area to pixel coordinates of the page rendered at the given size.
func (p *pdfPage) pixels(area *pdfBox, size image.Rectangle) (image.Rectangle, error) {
	if area == nil {
		return size, nil
	}
	var at [2]image.Point
	for i, corner := range [2][2]float32{{area.left, area.top}, {area.right, area.bottom}} {
		r, err := p.inst.FPDF_PageToDevice(&requests.FPDF_PageToDevice{
			Page:  p.page,
			SizeX: size.Dx(),
			SizeY: size.Dy(),
			PageX: float64(corner[0]),
			PageY: float64(corner[1]),
		})
		if err != nil {
			return size, err
		}
		at[i] = image.Pt(r.DeviceX, r.DeviceY)
	}
	return image.Rectangle{Min: at[0], Max: at[1]}.Canon().Intersect(size), nil
}
