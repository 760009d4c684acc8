package textdetect

import (
	"image"
	"math"
)

// maxPixels leaves a page at least 85 dpi, at which small print still has separate words.
const maxPixels = 3_000_000

// Reduce returns a picture with bounds that start at the origin, and with no more pixels than [Letters] needs.
func Reduce(grey *image.Gray) *image.Gray {
	size := grey.Rect.Size()
	factor := int(math.Ceil(math.Sqrt(float64(size.X*size.Y) / maxPixels)))
	if factor <= 1 {
		return &image.Gray{Pix: grey.Pix, Stride: grey.Stride, Rect: image.Rectangle{Max: size}}
	}

	out := image.NewGray(image.Rectangle{Max: size.Div(factor)})
	sums := make([]int, out.Rect.Dx())
	for y := range out.Rect.Dy() {
		clear(sums)
		for dy := range factor {
			row := rowOf(grey, y*factor+dy)
			for x := range sums {
				for _, shade := range row[x*factor:][:factor] {
					sums[x] += int(shade)
				}
			}
		}

		for x, sum := range sums {
			out.Pix[y*out.Stride+x] = byte(sum / (factor * factor))
		}
	}
	return out
}
