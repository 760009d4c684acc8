package pdf

import (
	"image"
	"math"

	"golang.org/x/image/draw"
	"golang.org/x/image/math/f64"

	"granary.dev/granary/internal/pipeline/parse/locate"
)

// Slopes of a scan's lines. Below minSkew, about a degree, rules are detected without deskewing.
const (
	skewStep = 0.004
	minSkew  = 0.018
	maxSkew  = 0.14
)

// deskew returns a scan with level lines. The rules of a tilted table are not erased, and OCR may then skip all
// of it.
func deskew(grey *image.Gray) (*image.Gray, skew) {
	none := skew{size: grey.Rect.Size(), turn: f64.Aff3{1, 0, 0, 0, 1, 0}}
	width, height := float64(grey.Rect.Dx()), float64(grey.Rect.Dy())
	if max(width, height) > 4*min(width, height) { // rotating a long strip would multiply its pixels
		return grey, none
	}
	slope := skewOf(grey)
	if math.Abs(slope) < minSkew {
		return grey, none
	}
	sin, cos := math.Sincos(math.Atan(slope))
	level := whitePage(image.Pt(int(width*cos+height*math.Abs(sin)), int(height*cos+width*math.Abs(sin))))
	rot := f64.Aff3{cos, sin, max(0, -height*sin), -sin, cos, max(0, width*sin)}
	draw.ApproxBiLinear.Transform(level, rot, grey, grey.Rect, draw.Src, nil)
	return level, skew{size: grey.Rect.Size(), turn: rot}
}

// skew records what [deskew] has done to a picture of a size.
type skew struct {
	size image.Point
	turn f64.Aff3
}

// undo returns the pixels of the original picture that enclose a rectangle of the deskewed one.
func (s skew) undo(r locate.Rect) (bounds image.Rectangle) {
	m := s.turn
	for _, x := range []float32{r.MinX, r.MaxX} {
		for _, y := range []float32{r.MinY, r.MaxY} {
			// The inverse of a rotation is its transpose.
			u, v := float64(x)-m[2], float64(y)-m[5]
			corner := image.Pt(int(m[0]*u+m[3]*v), int(m[1]*u+m[4]*v))
			bounds = bounds.Union(image.Rectangle{Min: corner, Max: corner.Add(image.Pt(1, 1))})
		}
	}
	return bounds
}

func whitePage(size image.Point) *image.Gray {
	page := image.NewGray(image.Rectangle{Max: size})
	for i := range page.Pix {
		page.Pix[i] = 0xFF
	}
	return page
}

// skewOf returns the slope along which the lower edges of the ink line up best, or 0 if none stands out.
func skewOf(grey *image.Gray) (slope float64) {
	const columns, minEdges, maxEdges = 400, 200, 200_000
	width, height := grey.Rect.Dx(), grey.Rect.Dy()
	rows := raster{grey.Pix, height, width, grey.Stride, 1}
	var edges []image.Point
	for y := 0; y < height-1 && len(edges) < maxEdges; y++ {
		for x := 0; x < width; x += max(width/columns, 1) {
			if rows.dark(y, x) && !rows.dark(y+1, x) {
				edges = append(edges, image.Pt(x, y))
			}
		}
	}
	if len(edges) < minEdges {
		return 0
	}
	profile := make([]int, height+2*width)
	alignment := func(slope float64) (pairs int) {
		clear(profile)
		for _, p := range edges {
			row := &profile[(width+p.Y-int(slope*float64(p.X)))/2]
			pairs += *row
			*row++
		}
		return pairs
	}
	best := 3 * alignment(0) / 2
	for s := -maxSkew; s <= maxSkew; s += skewStep {
		if pairs := alignment(s); pairs > best {
			slope, best = s, pairs
		}
	}
	return slope
}
