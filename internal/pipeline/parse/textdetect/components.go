package textdetect

import (
	"image"
	"slices"
)

const (
	// tileSide is the side in pixels of the squares that share a threshold.
	tileSide = 16
	// minContrast is the least difference between the shades of ink and its ground.
	minContrast = 40
)

func rowOf(grey *image.Gray, y int) []byte { return grey.Pix[y*grey.Stride:][:grey.Rect.Dx()] }

// thresholds has the shade between ink and ground for each tile, or 0 if the tile is plain (Bernsen's method).
type thresholds [][]byte

func newThresholds(grey *image.Gray) thresholds {
	const overlap = 4 // pixels, so that a tile with only the edge of a letter sees its ink

	width, height := grey.Rect.Dx(), grey.Rect.Dy()
	var out thresholds
	for top := 0; top < height; top += tileSide {
		var row []byte
		for left := 0; left < width; left += tileSide {
			darkest, lightest := 255, 0
			for y := max(top-overlap, 0); y < min(top+tileSide+overlap, height); y += 2 {
				for _, shade := range rowOf(grey, y)[max(left-overlap, 0):min(left+tileSide+overlap, width)] {
					darkest, lightest = min(darkest, int(shade)), max(lightest, int(shade))
				}
			}

			threshold := 0
			if lightest-darkest >= minContrast {
				threshold = (darkest + lightest) / 2
			}
			row = append(row, byte(threshold))
		}
		out = append(out, row)
	}
	return out
}

// run is a horizontal stretch of ink.
type run struct{ from, to, label int }

// appendRuns appends the runs of a row of pixels.
func appendRuns(runs []run, pixels, thresholds []byte, isLight bool) []run {
	// Thin strokes are paler than others, and would fall apart at the middle shade.
	const bias = 12

	for tile, threshold := range thresholds {
		if threshold == 0 {
			continue
		}
		for x := tile * tileSide; x < min((tile+1)*tileSide, len(pixels)); x++ {
			isInk := pixels[x] < threshold+bias
			if isLight {
				isInk = pixels[x] > threshold-bias
			}

			switch last := len(runs) - 1; {
			case !isInk:
			case last >= 0 && runs[last].to == x:
				runs[last].to++
			default:
				runs = append(runs, run{from: x, to: x + 1})
			}
		}
	}
	return runs
}

// component is a connected area of ink.
type component struct {
	box        image.Rectangle
	runs       int
	parent     int  // in a [forest]
	isBranched bool // many of its rows cross it twice, unlike those of a dot or a bar
}

// forest is a union-find structure.
type forest []component

func (f forest) root(i int) int {
	for f[i].parent != i {
		f[i].parent = f[f[i].parent].parent
		i = f[i].parent
	}
	return i
}

func (f forest) merge(into, other int) {
	if into != other {
		f[into].box = f[into].box.Union(f[other].box)
		f[into].runs += f[other].runs
		f[other].parent, f[other].runs = into, 0
	}
}

// add joins a run of row y with those that it touches in the row above, and returns its label.
func (f *forest) add(r run, y int, above []run) int {
	box := image.Rect(r.from, y, r.to, y+1)
	if len(above) == 0 || above[0].from > r.to {
		*f = append(*f, component{box: box, runs: 1, parent: len(*f)})
		return len(*f) - 1
	}

	label := f.root(above[0].label)
	for i := 1; i < len(above) && above[i].from <= r.to; i++ {
		f.merge(label, f.root(above[i].label))
	}

	c := &(*f)[label]
	c.box = c.box.Union(box)
	c.runs++
	return label
}

// findComponents returns the dark or the light components, without specks.
func findComponents(grey *image.Gray, t thresholds, isLight bool) []component {
	const (
		maxSpeck      = 3
		maxComponents = 300_000 // bounds the memory for noise
	)

	var all forest
	var previous, current []run
	for y := 0; y < grey.Rect.Dy() && len(all) < maxComponents; y++ {
		current = appendRuns(current[:0], rowOf(grey, y), t[y/tileSide], isLight)
		above := previous
		for i, r := range current {
			for len(above) > 0 && above[0].to < r.from {
				above = above[1:]
			}
			current[i].label = all.add(r, y, above)
		}
		previous, current = current, previous
	}

	all = slices.DeleteFunc(all, func(c component) bool {
		return c.runs == 0 || max(c.box.Dx(), c.box.Dy()) <= maxSpeck
	})
	for i, c := range all {
		all[i].isBranched = 4*c.runs >= 5*c.box.Dy()
	}
	return all
}
