package pdf

import (
	"cmp"
	"image"
	"image/draw"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/imaging"
	"granary.dev/granary/internal/pipeline/parse/textdetect"
)

// greyPart returns a part of a picture on white, with bounds that start at the origin.
func greyPart(decoded image.Image, part pipeline.Box) *image.Gray {
	area := imaging.Pixels(part, decoded.Bounds())
	out := image.NewGray(image.Rectangle{Max: area.Size()})

	// Package draw is fast only with RGBA as the target, so other pictures take that way row by row.
	row := image.NewRGBA(image.Rect(0, 0, area.Dx(), 1))
	for y := range area.Dy() {
		to, from := out.Pix[y*out.Stride:][:area.Dx()], area.Min.Add(image.Pt(0, y))
		switch source := decoded.(type) {
		case *image.YCbCr:
			copy(to, source.Y[source.YOffset(from.X, from.Y):])
		case *image.Gray:
			copy(to, source.Pix[source.PixOffset(from.X, from.Y):])
		case *image.RGBA:
			setGreys(to, source.Pix[source.PixOffset(from.X, from.Y):])
		case *image.NRGBA:
			pixels := source.Pix[source.PixOffset(from.X, from.Y):]
			for x := range to {
				p := pixels[4*x : 4*x+4]
				to[x] = byte(luma(p)*uint32(p[3])/0xFF) + (0xFF - p[3])
			}
		default:
			draw.Draw(row, row.Rect, source, from, draw.Src)
			setGreys(to, row.Pix)
		}
	}
	return out
}

// setGreys converts pixels with premultiplied alpha.
func setGreys(to, rgba []byte) {
	for x := range to {
		p := rgba[4*x : 4*x+4]
		to[x] = byte(luma(p)) + (0xFF - p[3])
	}
}

func luma(rgb []byte) uint32 { return (5*uint32(rgb[0]) + 9*uint32(rgb[1]) + 2*uint32(rgb[2])) / 16 }

// mayBeScan reports false for a photo or a logo.
func (f *imageFile) mayBeScan() bool {
	decoded, _ := f.decode(0)
	if decoded == nil || f.pages() > 1 {
		return true
	}

	grey := textdetect.Reduce(greyPart(decoded, pipeline.WholePage()))
	return textdetect.MayBeScan(grey, nil)
}

// The ratio of height to width of a sheet of paper. US Letter has 1.29, and A4 1.41.
const minSheetRatio, maxSheetRatio = 1.25, 1.45

// isSheet reports whether a picture has the size and shape of an upright sheet of paper.
func isSheet(grey *image.Gray) bool {
	const minWidth = 600

	ratio := float64(grey.Rect.Dy()) / float64(grey.Rect.Dx())
	return grey.Rect.Dx() >= minWidth && ratio >= minSheetRatio && ratio <= maxSheetRatio
}

// mayBePastedScan reports whether a picture is full of text, and no wider than paper. Most screenshots are wider.
func mayBePastedScan(width, height float64, letters int) bool {
	return letters >= textdetect.Page && width <= maxSheetRatio*height
}

// isIllustration reports whether an embedded picture that shows text is something else than a scan.
func isIllustration(grey *image.Gray) bool {
	width, height := float64(grey.Rect.Dx()), float64(grey.Rect.Dy())
	return !isSheet(grey) && !mayBePastedScan(width, height, textdetect.Letters(grey, nil))
}

// showsText reports whether an embedded picture has enough text to be read. A sheet of paper needs the least.
func showsText(grey *image.Gray, options core.PictureOptions) bool {
	switch {
	case isSheet(grey):
		return textdetect.MayBeScan(grey, nil)
	case options.OnlyWarn: // it may be a letterhead
		return textdetect.Letters(grey, nil) >= textdetect.Page
	}
	return textdetect.Letters(grey, nil) >= textdetect.Passage
}

// readEmbedded returns the text of a picture in another file. For a photo or a logo, the result has neither text nor
// warnings.
func (f *imageFile) readEmbedded() (*pipeline.Parsed, error) {
	j := f.ocrPages.job
	b := j.NewBuilder()
	result := func(warnings ...string) (*pipeline.Parsed, error) {
		out := b.Done(f.mediaType)
		out.Warnings = warnings
		return out, nil
	}

	size := core.InspectPicture(f.data).Pixels
	if size != (image.Point{}) && !core.MayShowText(size) {
		return result()
	}
	if !j.MayDecode(size) {
		return result("not checked for text, because the file has too many large images")
	}
	decoded, _ := f.decode(0)
	if decoded == nil {
		return result("not checked for text: the image is too large or corrupt, or has an unusual encoding")
	}

	grey := greyPart(decoded, cmp.Or(j.Picture.Shown, pipeline.WholePage()))
	reduced := textdetect.Reduce(grey)
	switch {
	case !showsText(reduced, j.Picture):
		return result()
	case j.Picture.OnlyWarn:
		return result("the text was not extracted; save the file as PDF to have it read with OCR")
	case j.Picture.OnlyScans && isIllustration(reduced):
		return result("the text was not extracted" + core.FiguresAreOff)
	case !j.RequireOCR():
		j.Inspection.HasUnreadText = true
		return result("the text was not extracted; " + core.NeedsOCR)
	}

	pages, err := f.ocrPages.read(1, 1, ocrInput{draw: func() (scan, error) { return scanOfImage(grey, nil) }})
	if err == nil {
		err = layoutPages(b, pages, nil)
	}
	if err != nil {
		return nil, err
	}

	out := b.Done(f.mediaType)
	f.ocrPages.report(out)
	for i, w := range out.PageWarnings {
		out.Warnings[i] = w.Before + "the image" + w.After
	}
	return out, nil
}
