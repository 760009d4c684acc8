package office

import (
	"cmp"
	"image"
	"slices"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// A slide stores its shapes in the order in which they were added. They are read in the order of a recursive XY-cut:
// from the top down, and column by column where there are columns. Shapes that overlap keep the stored order.

const (
	// maxOrderedShapes bounds the work for a slide. One with more text boxes is a diagram.
	maxOrderedShapes = 100
	// maxColumnHeading is the length in bytes above which a text heads no column.
	maxColumnHeading = 80
)

// slideBox is a shape with text.
type slideBox struct {
	image.Rectangle
	text   string
	index  int       // in the stored order
	marker *slideBox // the tick or number that is read before it
}

// inSlideOrder returns shapes in reading order. Those without text or without a known place keep their positions.
func inSlideOrder[T any](shapes []T, describe func(T) (place image.Rectangle, text string)) []T {
	var boxes []slideBox
	for i, shape := range shapes {
		if place, text := describe(shape); !place.Empty() && text != "" {
			// Boxes are larger than their text, so neighbors often overlap a little.
			margin := image.Pt(place.Dx()/10, place.Dy()/5)
			place.Min, place.Max = place.Min.Add(margin), place.Max.Sub(margin)
			boxes = append(boxes, slideBox{Rectangle: place, text: text, index: i})
		}
	}
	if len(boxes) > maxOrderedShapes {
		return shapes
	}

	if isRightToLeft(boxes) {
		for i, b := range boxes {
			boxes[i].Min.X, boxes[i].Max.X = -b.Max.X, -b.Min.X
		}
	}

	ordered := slices.Clone(shapes)
	next := 0
	for _, b := range orderBoxes(attachMarkers(boxes)) {
		if b.marker != nil {
			ordered[boxes[next].index] = shapes[b.marker.index]
			next++
		}
		ordered[boxes[next].index] = shapes[b.index]
		next++
	}
	return ordered
}

// attachMarkers joins each tick or number that has a box of its own to the text on its right. Otherwise they would be
// a column.
func attachMarkers(all []slideBox) []slideBox {
	const maxMarkerRunes = 3

	var boxes, markers []slideBox
	for _, b := range all {
		if utf8.RuneCountInString(b.text) <= maxMarkerRunes {
			markers = append(markers, b)
		} else {
			boxes = append(boxes, b)
		}
	}
	slices.SortStableFunc(boxes, func(a, b slideBox) int { return a.Min.Y - b.Min.Y })

	var free []slideBox
	for _, m := range markers {
		at := slices.IndexFunc(boxes, func(b slideBox) bool {
			isLevel := b.Min.Y < m.Max.Y && m.Min.Y < b.Max.Y
			isNext := b.Min.X > m.Min.X && b.Min.X-m.Max.X < m.Dx()+b.Dx()/6
			return b.marker == nil && isLevel && isNext && 2*m.Dx() < b.Dx()
		})
		if at < 0 {
			free = append(free, m)
		} else {
			boxes[at].marker = &m
		}
	}
	return append(boxes, free...)
}

func isRightToLeft(boxes []slideBox) bool {
	balance := 0
	for _, b := range boxes {
		for _, r := range b.text {
			if r > unicode.MaxLatin1 && unicode.In(r, unicode.Arabic, unicode.Hebrew) {
				balance++
			} else if unicode.IsLetter(r) {
				balance--
			}
		}
	}
	return balance > 0
}

func orderBoxes(boxes []slideBox) (ordered []slideBox) {
	var parts [][]slideBox
	for rows := slideRows(boxes); len(rows) > 0; {
		section := rows[:sectionLength(rows)]
		rows = rows[len(section):]

		if readsByRow(section) {
			parts = append(parts, section...)
		} else {
			parts = append(parts, slideColumns(slices.Concat(section...))...)
		}
	}

	if len(parts) == 1 {
		return slices.SortedFunc(slices.Values(boxes), byStoredOrder)
	}
	for _, part := range parts {
		ordered = append(ordered, orderBoxes(part)...)
	}
	return ordered
}

func byStoredOrder(a, b slideBox) int { return a.index - b.index }

func slideRows(boxes []slideBox) [][]slideBox {
	return splitAtGaps(boxes, func(p image.Point) int { return p.Y })
}

func slideColumns(boxes []slideBox) [][]slideBox {
	return splitAtGaps(boxes, func(p image.Point) int { return p.X })
}

// splitAtGaps groups the boxes that overlap along an axis.
func splitAtGaps(boxes []slideBox, axis func(image.Point) int) (groups [][]slideBox) {
	boxes = slices.Clone(boxes)
	slices.SortStableFunc(boxes, func(a, b slideBox) int { return cmp.Compare(axis(a.Min), axis(b.Min)) })

	end := 0
	for i, b := range boxes {
		if i == 0 || axis(b.Min) >= end {
			groups, end = append(groups, nil), axis(b.Max)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], b)
		end = max(end, axis(b.Max))
	}
	return groups
}

// sectionLength returns how many of the first rows share their columns.
func sectionLength(rows [][]slideBox) int {
	columns := max(len(slideColumns(rows[0])), 2)
	for n := 1; n < len(rows); n++ {
		shared := len(slideColumns(slices.Concat(rows[:n+1]...)))

		// In a grid of cards, the next headings follow the longer texts of the cards above.
		startsCards := n+1 < len(rows) && areLabels(rows[n], rows[n-1]) && areLabels(rows[n], rows[n+1])
		if shared < columns || startsCards {
			return n
		}
		columns = shared
	}
	return len(rows)
}

// readsByRow reports whether the rows of a section belong together more than its columns do.
func readsByRow(rows [][]slideBox) bool {
	if len(rows) == 1 {
		return false
	}

	var grid [][][]slideBox // the cells of the rows that have several
	for _, row := range rows {
		if cells := slideColumns(row); len(cells) > 1 {
			grid = append(grid, cells)
		}
	}
	inAllRows := func(is func(first, second []slideBox) bool) bool {
		return !slices.ContainsFunc(grid, func(cells [][]slideBox) bool { return !is(cells[0], cells[1]) })
	}
	isNarrow := func(a, b []slideBox) bool { return 3*a[0].Dx() < 2*b[0].Dx() }
	isPriced := func(_, b []slideBox) bool { return len(b) == 1 && core.StartsLikeNumber(b[0].text) }

	isStoredByRow := true
	for i, row := range rows[1:] {
		previous, next := slices.MaxFunc(rows[i], byStoredOrder), slices.MinFunc(row, byStoredOrder)
		isStoredByRow = isStoredByRow && previous.index < next.index
	}

	switch {
	case len(grid) == 0:
		return isStoredByRow // steps that alternate between two sides
	case len(grid) > 3 && len(grid[0]) > 2 && isStoredByRow, len(grid) > 2 && inAllRows(isNarrow):
		return true // a table that is made of text boxes
	case len(grid) == 1, areLabels(rows[0], rows[1]):
		return false
	case inAllRows(isLabelOf), inAllRows(isNarrow), len(grid) > 2 && inAllRows(isPriced):
		return true // an agenda, or terms with their definitions
	}

	// Like boxes in a grid can be meant either way. Then the author's order decides.
	return isStoredByRow && !mayHeadColumns(rows)
}

// mayHeadColumns reports whether the first row has only short texts, with more text below them.
func mayHeadColumns(rows [][]slideBox) bool {
	isLong := func(b slideBox) bool { return len(b.text) > maxColumnHeading }
	isNumber := func(b slideBox) bool { return core.StartsLikeNumber(b.text) }
	isTable := len(rows) > 2 && slices.ContainsFunc(rows[1], isNumber) && slices.ContainsFunc(rows[2], isNumber)

	isSmaller := 4*textBytes(rows[0]) < 3*textBytes(slices.Concat(rows[1:]...)) || 4*rows[0][0].Dy() < 3*rows[1][0].Dy()
	return isSmaller && !isTable && !slices.ContainsFunc(rows[0], isLong)
}

// areLabels reports whether each of the several cells of a row is much shorter than its counterpart in another.
func areLabels(row, other []slideBox) bool {
	cells := slideColumns(row)
	return len(cells) > 1 && slices.EqualFunc(cells, slideColumns(other), isLabelOf)
}

func isLabelOf(label, text []slideBox) bool {
	return textBytes(label) <= maxColumnHeading && 2*textBytes(label) < textBytes(text)
}

func textBytes(boxes []slideBox) (n int) {
	for _, b := range boxes {
		n += len(b.text)
	}
	return n
}
