package pdf

import "image"

// run is a stretch of shaded pixels in a row. Runs that touch have the same root.
type run struct{ y, from, to, parent int32 }

// extent is the part of a row between the outermost runs of a shape.
type extent struct{ from, to, runs int }

// shadedRuns returns the runs of a picture from the top down. It skips short ones, so that vertical rules do
// not connect shapes.
func shadedRuns(grey *image.Gray, shortest int) (runs []run) {
	above := 0 // the first run of the row above that may touch
	for y := range grey.Rect.Dy() {
		row, first := grey.Pix[y*grey.Stride:][:grey.Rect.Dx()], len(runs)
		for x := 0; x < len(row); x++ {
			if row[x] >= darkBelow {
				continue
			}
			r := run{y: int32(y), from: int32(x), parent: int32(len(runs))}
			for x < len(row) && row[x] < darkBelow {
				x++
			}
			if r.to = int32(x); int(r.to-r.from) < shortest {
				continue
			}
			runs = append(runs, r)
			for above < first && runs[above].to <= r.from {
				above++
			}
			for i := above; i < first && runs[i].from < r.to; i++ {
				a, b := rootOf(runs, int32(i)), rootOf(runs, r.parent)
				runs[max(a, b)].parent = min(a, b)
			}
		}
		above = first
	}
	return runs
}

func rootOf(runs []run, i int32) int32 {
	for runs[i].parent != i {
		runs[i].parent = runs[runs[i].parent].parent
		i = runs[i].parent
	}
	return i
}

// clearShading turns text on a dark background into black on white. Tesseract takes such an area for
// an illustration. It returns the number of pixels that it has changed.
func clearShading(grey *image.Gray, dpi int) (cleared int) {
	runs := shadedRuns(grey, dpi/25)
	shapes := map[int32][]extent{} // by their first run
	var order []int32
	for i, r := range runs {
		if root := rootOf(runs, int32(i)); int(r.to-r.from) >= dpi/4 && shapes[root] == nil {
			shapes[root], order = []extent{}, append(order, root)
		}
	}
	for i, r := range runs {
		root := rootOf(runs, int32(i))
		rows := shapes[root]
		switch y := int(r.y - runs[root].y); {
		case rows == nil:
		case y == len(rows):
			shapes[root] = append(rows, extent{int(r.from), int(r.to), 1})
		default:
			rows[y].to, rows[y].runs = int(r.to), rows[y].runs+1
		}
	}
	seen := 0 // shapes may lie within one another
	for _, root := range order {
		s := shape{grey, int(runs[root].y), shapes[root]}
		if len(s.rows) < dpi/10 || seen > 2*len(grey.Pix) {
			continue
		}
		background, size := s.background()
		seen += size
		if background < darkBelow && s.hasText(background) {
			s.clear(background)
			cleared += size
		}
	}
	return cleared
}

// shape is a connected dark area, with the holes in it.
type shape struct {
	grey *image.Gray
	top  int
	rows []extent
}

func (s shape) row(i int) []byte {
	return s.grey.Pix[(s.top+i)*s.grey.Stride:][s.rows[i].from:s.rows[i].to]
}

// background returns the median shade of the shape, and the number of its pixels.
func (s shape) background() (shade, size int) {
	var shades [256]int
	for i := range s.rows {
		for _, v := range s.row(i) {
			shades[v]++
		}
		size += len(s.row(i))
	}
	for seen := shades[0]; 2*seen < size; seen += shades[shade] {
		shade++
	}
	return shade, size
}

// clear whitens the background of the shape, and blackens what differs from it.
func (s shape) clear(background int) {
	const noise = 25
	contrast := max(background, 255-background)
	for i := range s.rows {
		row := s.row(i)
		for x, v := range row {
			ink := max(int(v)-background, background-int(v), noise) - noise
			if s.isEdge(i, s.rows[i].from+x) {
				ink = 0
			}
			row[x] = byte(255 - min(255, 300*ink/(contrast-noise)))
		}
	}
}

// isEdge reports whether a pixel of row i is on the blurred outline of the shape.
func (s shape) isEdge(i, x int) bool {
	const blur = 2
	outside := func(e extent) bool { return x < e.from+blur || x >= e.to-blur }
	return i < blur || i >= len(s.rows)-blur || outside(s.rows[i]) || outside(s.rows[i-blur]) || outside(s.rows[i+blur])
}

// hasText reports whether the shape is a background with text, rather than a large letter, a bar or a photo. A
// background has a plain margin at the top and bottom, and several adjacent strokes that cover a small part of
// it.
func (s shape) hasText(background int) bool {
	const margin, strokes, contrast = 3, 4, 60
	inked, size, mostStrokes := 0, 0, 0
	for i, e := range s.rows {
		n, before := 0, false
		for _, v := range s.row(i) {
			ink := max(int(v)-background, background-int(v)) > contrast
			if ink {
				inked++
			}
			if ink && !before {
				n++
			}
			before = ink
		}
		if (i == margin || i == len(s.rows)-1-margin) && e.runs > 1 && e.to-e.from < 3*len(s.rows) {
			return false
		}
		size, mostStrokes = size+e.to-e.from, max(mostStrokes, n)
	}
	return mostStrokes >= strokes && 3*inked < size
}
