package tables

const (
	// maxLevelShift is the largest shift between the baselines of neighbors on a line, in font sizes.
	maxLevelShift = 0.55
	// maxStackPitch is the largest distance between the baselines of neighbors in a block, in font sizes.
	maxStackPitch = maxTextPitch
	// maxNeighborSearch bounds the pieces that each piece is compared with.
	maxNeighborSearch = 2 * maxColumns
	// maxTextLines bounds the lines of running text in which gutters are looked for.
	maxTextLines = 400
)

// neighbors are the nearest pieces in each direction, whatever the drawing order. Any may be nil.
type neighbors struct{ left, right, above, below *piece }

// findNeighbors sets the neighbors of pieces, which are sorted from the top down.
func findNeighbors(pieces []*piece) {
	for i, f := range pieces {
		for _, o := range pieces[i+1 : min(i+1+maxNeighborSearch, len(pieces))] {
			drop := f.Base - o.Base
			if drop > maxStackPitch*f.Size {
				break
			}

			switch overlaps := f.Left < o.Right && o.Left < f.Right; {
			case drop < maxLevelShift*min(max(f.Size, o.Size), 1.5*min(f.Size, o.Size)):
				offerNeighbors(f, o)
				offerNeighbors(o, f)
			case overlaps && f.below == nil && (abs(f.Left-o.Left) < 2*f.Size || f.isAlignedWith(o)):
				f.below, o.above = o, f
			}
		}
	}

	// A piece between two lines is level with both, but belongs to one.
	for _, f := range pieces {
		if f.right != nil && f.right.left != f {
			f.right = nil
		}
	}
}

// offerNeighbors makes two level pieces neighbors, if a is left of b and they have no nearer ones.
func offerNeighbors(a, b *piece) {
	if isLeft := a.Left < b.Left && a.Right <= b.Left+a.Size/2; !isLeft { // negated to catch NaN too
		return
	}
	if a.right == nil || a.isNearer(b, a.right) {
		a.right = b
	}
	if b.left == nil || b.isNearer(a, b.left) {
		b.left = a
	}
}

// isNearer reports whether a is nearer to f than b, which is on the same side.
func (f *piece) isNearer(a, b *piece) bool {
	if stacked := a.Left < b.Right && b.Left < a.Right; stacked {
		return abs(a.y()-f.y()) < abs(b.y()-f.y())
	}
	return abs(a.middle()-f.middle()) < abs(b.middle()-f.middle())
}

// isAlignedWith reports whether two pieces begin or end at the same position.
func (f *piece) isAlignedWith(o *piece) bool {
	return min(abs(f.Left-o.Left), abs(f.Right-o.Right)) < f.Size/2
}

// separateColumns takes the right neighbor from each piece that only faces it across the gutter of a page.
func separateColumns(pieces []*piece) {
	var text []*piece
	for _, f := range pieces {
		inParagraph := f.prose || f.inSentence() || f.below != nil && f.below.isLong() && f.below.inSentence()
		if len(text) < maxTextLines && f.isLong() && inParagraph {
			text = append(text, f)
		}
	}

	for _, f := range pieces {
		if f.right != nil && f.facesGutter(text) {
			f.right.left, f.right = nil, nil
		}
	}
}

// facesGutter reports whether the lines of running text around a piece end before its right neighbor.
func (f *piece) facesGutter(text []*piece) bool {
	const (
		reach    = 30 // font sizes, up and down
		minLines = 3
	)

	v := f.right
	if drawnTogether := v.Line == f.Line || v.Line == f.Line+1; drawnTogether {
		return false
	}

	var before, after, across int
	for _, l := range text {
		switch {
		case abs(l.Base-f.Base) > reach*f.Size, l.Right < f.Left, l.Left > v.Right:
		case l.Right <= v.Left && l.Left < f.Right:
			before++
		case l.Left >= f.Right:
			after++
		default:
			across++
		}
	}

	// With a figure or a table in the other column, only chance makes the baselines meet.
	bothSides := min(before, after) >= minLines
	oneSide := max(before, after) >= 2*minLines && !f.isExactlyLevel(v)
	return before+after > across && (bothSides || oneSide)
}
