// Package textdetect tells pictures of text from photos and logos, at a small share of the cost of OCR.
//
// It finds the connected components of ink, and chains those of a similar size into lines. A line is text if its
// shapes are as complex as letters, and if it stands on a plain background. That holds in any script, for light text
// on a dark ground, and for a page that lies on its side. The package is pure.
package textdetect

import (
	"cmp"
	"image"
	"slices"
)

// Numbers of letters.
const (
	// Word is the least that is worth OCR.
	Word = 6
	// Passage is more than a logo with its slogan has, or the signs in a photo.
	Passage = 60
	// Page is as much as a short letter has.
	Page = 250
)

// Letters estimates the number of letters in a picture, outside of the ignored areas. The picture's bounds must start
// at the origin.
func Letters(grey *image.Gray, ignored []image.Rectangle) (letters int) {
	thresholds := newThresholds(grey)
	for _, isLight := range []bool{false, true} {
		components := outside(ignored, findComponents(grey, thresholds, isLight))
		upright := view{grey.Pix, grey.Rect.Dy(), 1, grey.Stride}.countLetters(components)

		for i, c := range components {
			components[i].box = image.Rect(c.box.Min.Y, c.box.Min.X, c.box.Max.Y, c.box.Max.X)
		}
		sideways := view{grey.Pix, grey.Rect.Dx(), grey.Stride, 1}.countLetters(components)

		if letters += max(upright, sideways); letters >= Page {
			break
		}
	}
	return letters
}

func outside(areas []image.Rectangle, components []component) []component {
	return slices.DeleteFunc(components, func(c component) bool {
		return slices.ContainsFunc(areas, c.box.Min.Add(c.box.Max).Div(2).In)
	})
}

// view is a picture as it is, or with its axes swapped.
type view struct {
	pix          []byte
	height       int
	stepX, stepY int
}

func (v view) at(x, y int) int { return int(v.pix[x*v.stepX+y*v.stepY]) }

// line is a chain of components from left to right.
type line []component

// accepts reports whether a component is as high as the last one, close to it, and level with its top or bottom.
func (l line) accepts(c component) bool {
	a, b := l[len(l)-1].box, c.box
	low, high := min(a.Dy(), b.Dy()), max(a.Dy(), b.Dy())
	offset := min(abs(a.Min.Y-b.Min.Y), abs(a.Max.Y-b.Max.Y))
	gap := b.Min.X - a.Max.X
	return high <= 2*low+1 && offset <= 1+high/5 && gap >= -high/3 && gap <= 3*high/2
}

func (v view) countLetters(components []component) (letters int) {
	const minHeight, maxAspect = 4, 15

	slices.SortFunc(components, func(a, b component) int { return cmp.Compare(a.box.Min.X, b.box.Min.X) })

	var lines []*line
	lastInRow := make([]*line, v.height)
	for _, c := range components {
		if c.box.Dy() < minHeight || c.box.Dx() > maxAspect*c.box.Dy() {
			continue
		}

		l := lastInRow[(c.box.Min.Y+c.box.Max.Y)/2]
		if l == nil || !l.accepts(c) {
			l = new(line)
			lines = append(lines, l)
		}
		*l = append(*l, c)
		for y := c.box.Min.Y; y < c.box.Max.Y; y++ {
			lastInRow[y] = l
		}
	}

	for _, l := range lines {
		letters += v.lettersOf(*l)
	}
	return letters
}

// lettersOf returns the number of letters in a line, which is 0 unless it looks like text.
func (v view) lettersOf(l line) int {
	const minComponents, minLetters = 3, 4

	if len(l) < minComponents {
		return 0
	}

	var letters, branched, plain int
	for _, c := range l {
		letters += max(1, 4*c.box.Dx()/(3*c.box.Dy())) // small or cursive letters touch
		if c.isBranched {
			branched++
		}
		if v.hasPlainGround(c) {
			plain++
		}
	}
	if letters < minLetters || 3*branched < len(l) || 5*plain < 3*len(l) {
		return 0
	}
	return letters
}

// hasPlainGround reports whether the rows above and below a component vary little, compared with the contrast of its
// ink. Leaves, windows and gravel fail this.
func (v view) hasPlainGround(c component) bool {
	const minContrastToNoise = 4

	distance := 1 + c.box.Dy()/12
	above, below := max(c.box.Min.Y-1-distance, 0), min(c.box.Max.Y+distance, v.height-1)
	middle := (c.box.Min.Y + c.box.Max.Y) / 2

	darkest, lightest, contrast := 255, 0, 0
	for x := c.box.Min.X; x < c.box.Max.X; x++ {
		a, b := v.at(x, above), v.at(x, below)
		darkest, lightest = min(darkest, a, b), max(lightest, a, b)
		contrast = max(contrast, abs(v.at(x, middle)-a))
	}
	return contrast >= minContrast && minContrastToNoise*(lightest-darkest) <= contrast
}

func abs(n int) int { return max(n, -n) }

// MayBeScan reports whether a picture of a whole page has a line of print, or handwriting.
func MayBeScan(grey *image.Gray, ignored []image.Rectangle) bool {
	return Letters(grey, ignored) >= Passage/2 || isInkOnPaper(grey, ignored)
}

// isInkOnPaper reports whether a picture has many thin marks on a plain, light ground. Such a page may have
// handwriting, which is too irregular for [Letters].
func isInkOnPaper(grey *image.Gray, ignored []image.Rectangle) bool {
	const (
		minStrokesPerRow = 3   // on average; two lines of handwriting on a page have about as many
		minPaper         = 150 // shade of grey
		maxInkShare      = 0.12
	)

	ink := 0
	for y := range grey.Rect.Dy() {
		for _, shade := range rowOf(grey, y) {
			if shade < minPaper {
				ink++
			}
		}
	}
	if float64(ink) > maxInkShare*float64(grey.Rect.Dx()*grey.Rect.Dy()) {
		return false
	}

	strokes := 0
	for _, c := range outside(ignored, findComponents(grey, newThresholds(grey), false)) {
		if c.isBranched {
			strokes += c.runs
		}
	}
	return strokes >= minStrokesPerRow*grey.Rect.Dy()
}
