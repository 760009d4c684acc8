package pdf

import (
	"errors"
	"image"
	"image/draw"
	"math"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/requests"
)

// picture renders an area of the page for OCR, or the whole page if area is nil. The hidden boxes become white.
func (p *pdfPage) picture(area *pdfBox, hidden ...pdfBox) (out scan, err error) {
	err = p.renderGrey(area, scanDPI, hidden, func(grey *image.Gray, hidden []image.Rectangle) (err error) {
		for _, box := range hidden {
			draw.Draw(grey, box, image.White, image.Point{}, draw.Src)
		}

		grey, out.skew = deskew(grey)
		out.isPart = area != nil
		out.rules = clean(grey, scanDPI)
		out.rows = filledRows(grey, out.rules, scanDPI)
		out.data, err = encodeGrey(grey)
		return err
	})
	return out, err
}

// renderGrey renders an area of the page, or all of it if area is nil. It calls use with the image, which is valid
// only during that call, and with the pixels of some boxes in it.
func (p *pdfPage) renderGrey(
	area *pdfBox,
	dpi float64,
	boxes []pdfBox,
	use func(*image.Gray, []image.Rectangle) error,
) error {
	const maxSide = 30_000 // the longest side, in pixels, that Tesseract accepts

	if err := p.checkPictureSizes(); err != nil {
		return err
	}

	w, h := p.size()
	scale := min(dpi/72, math.Sqrt(scanPixels/(w*h)), maxSide/max(w, h))
	page := image.Rect(0, 0, max(int(w*scale), 1), max(int(h*scale), 1))
	part, err := p.pixels(area, page)
	if err != nil {
		return err
	}

	rects := make([]image.Rectangle, len(boxes))
	for i := range boxes {
		onPage, err := p.pixels(&boxes[i], page)
		if err != nil {
			return err
		}
		rects[i] = onPage.Sub(part.Min)
	}

	return p.drawGrey(page, part, func(grey *image.Gray) error { return use(grey, rects) })
}

// drawGrey renders a part of the page at the given size, without its annotations.
func (p *pdfPage) drawGrey(page, part image.Rectangle, use func(*image.Gray) error) (err error) {
	width, height := max(part.Dx(), 1), max(part.Dy(), 1)
	made, err := p.inst.FPDFBitmap_CreateEx(&requests.FPDFBitmap_CreateEx{
		Width:   width,
		Height:  height,
		Format:  enums.FPDF_BITMAP_FORMAT_GRAY,
		Pointer: uint64(0),
	})
	if err != nil {
		return err
	}
	bitmap := made.Bitmap
	defer func() {
		_, derr := p.inst.FPDFBitmap_Destroy(&requests.FPDFBitmap_Destroy{Bitmap: bitmap})
		err = errors.Join(err, derr)
	}()

	if _, err := p.inst.FPDFBitmap_FillRect(
		&requests.FPDFBitmap_FillRect{Bitmap: bitmap, Width: width, Height: height, Color: 0xFFFFFFFF},
	); err != nil {
		return err
	}
	if _, err := p.inst.FPDF_RenderPageBitmap(&requests.FPDF_RenderPageBitmap{
		Bitmap: bitmap,
		Page:   p.page,
		StartX: -part.Min.X,
		StartY: -part.Min.Y,
		SizeX:  page.Dx(),
		SizeY:  page.Dy(),
		Flags:  enums.FPDF_RENDER_FLAG_RENDER_LIMITEDIMAGECACHE,
	}); err != nil {
		return err
	}

	pixels, err := p.inst.FPDFBitmap_GetBuffer(&requests.FPDFBitmap_GetBuffer{Bitmap: bitmap})
	if err != nil {
		return err
	}
	if len(pixels.Buffer) < width*height {
		return errors.New("not enough memory to render the page")
	}
	return use(&image.Gray{
		Pix:    pixels.Buffer,
		Stride: len(pixels.Buffer) / height,
		Rect:   image.Rect(0, 0, width, height),
	})
}
