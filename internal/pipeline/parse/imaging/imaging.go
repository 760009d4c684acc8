// Package imaging crops, scales and encodes the images that Granary returns.
//
// Every image is encoded anew from its pixels, so nothing else of a user's file reaches a viewer: no script, no
// metadata, and no bytes that are meant to exploit a decoder. The package is pure.
package imaging

import (
	"bytes"
	"image"
	"image/jpeg"
	"image/png"
	"math"

	"golang.org/x/image/draw"
	"golang.org/x/image/math/f64"

	"granary.dev/granary/internal/pipeline"
)

const (
	// maxPNGBytes keeps an image of the default size within the limits of LLM services.
	maxPNGBytes = 2 << 20
	jpegQuality = 85
	// minFlatShare is the share of pixels that equal their left neighbor in text and drawings. Photos have far fewer.
	minFlatShare = 0.7
)

// Encode encodes an opaque image: as PNG if it is text or a drawing, and otherwise as JPEG.
func Encode(img *image.RGBA) (pipeline.Image, error) {
	out := pipeline.Image{MediaType: pipeline.TypePNG, Width: img.Rect.Dx(), Height: img.Rect.Dy()}

	var file bytes.Buffer
	if isDrawing(img) {
		if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&file, img); err != nil {
			return out, err
		}
	}
	if file.Len() == 0 || file.Len() > maxPNGBytes {
		file.Reset()
		out.MediaType = pipeline.TypeJPEG
		if err := jpeg.Encode(&file, img, &jpeg.Options{Quality: jpegQuality}); err != nil {
			return out, err
		}
	}

	out.Data = file.Bytes()
	return out, nil
}

func isDrawing(img *image.RGBA) bool {
	const rowStep = 7
	var flat, all int
	for y := 0; y < img.Rect.Dy(); y += rowStep {
		row := img.Pix[y*img.Stride:][:4*img.Rect.Dx()]
		for x := 4; x < len(row); x += 4 {
			all++
			if [4]byte(row[x:]) == [4]byte(row[x-4:]) {
				flat++
			}
		}
	}
	return float64(flat) >= minFlatShare*float64(all)
}

// Pixels returns the pixels of bounds that a box covers, and at least one.
func Pixels(b pipeline.Box, bounds image.Rectangle) image.Rectangle {
	along := func(from, to float32, size int) (int, int) {
		first := min(int(math.Round(float64(from)*float64(size))), size-1)
		return first, max(int(math.Round(float64(to)*float64(size))), first+1)
	}
	left, right := along(b.Left, b.Right, bounds.Dx())
	top, bottom := along(b.Top, b.Bottom, bounds.Dy())
	return image.Rect(left, top, right, bottom).Add(bounds.Min)
}

// Fit returns a region of a picture upright on white, with at most maxSize pixels on each side. The region is of the
// upright picture.
func Fit(src image.Image, o Orientation, region pipeline.Box, maxSize int) *image.RGBA {
	part := Pixels(o.storedBox(region), src.Bounds())
	longest := max(part.Dx(), part.Dy())

	// Averaging does most of the reduction, because a filter would take seconds on a photo.
	reduced := average(src, part, max(longest/maxSize, 1))
	if longest <= maxSize && o == Upright {
		return reduced
	}

	scale := min(float64(maxSize)/float64(longest), 1)
	width := max(math.Round(float64(part.Dx())*scale), 1)
	height := max(math.Round(float64(part.Dy())*scale), 1)
	if o.swapsAxes() {
		width, height = height, width
	}

	m, w, h := o.matrix(), float64(reduced.Rect.Dx()), float64(reduced.Rect.Dy())
	out := image.NewRGBA(image.Rect(0, 0, int(width), int(height)))
	draw.BiLinear.Transform(out, f64.Aff3{
		m[0] * width / w, m[1] * width / h, m[2] * width,
		m[3] * height / w, m[4] * height / h, m[5] * height,
	}, reduced, reduced.Rect, draw.Src, nil)
	return out
}

// average draws a part of a picture on white, with one pixel for each square of factor by factor pixels.
func average(src image.Image, part image.Rectangle, factor int) *image.RGBA {
	width, height := max(part.Dx()/factor, 1), max(part.Dy()/factor, 1)
	across, down := min(factor, part.Dx()), min(factor, part.Dy())

	out := image.NewRGBA(image.Rect(0, 0, width, height))
	row := image.NewRGBA(image.Rect(0, 0, width*across, 1))
	sums := make([]int, 4*width)
	for y := range height {
		clear(sums)
		for dy := range down {
			draw.Draw(row, row.Rect, image.White, image.Point{}, draw.Src)
			draw.Draw(row, row.Rect, src, part.Min.Add(image.Pt(0, y*factor+dy)), draw.Over)
			for x := range width {
				for i, value := range row.Pix[4*across*x:][:4*across] {
					sums[4*x+i%4] += int(value)
				}
			}
		}

		for i, sum := range sums {
			out.Pix[y*out.Stride+i] = uint8(sum / (across * down))
		}
	}
	return out
}
