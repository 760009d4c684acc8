package tables

import (
	"cmp"
	"slices"
)

const (
	touchDistance = 3   // points between rules that count as connected
	maxRules      = 600 // in each direction, after joining; a page with more is a drawing
)

// rules are the horizontal and vertical lines of a page, without thickness.
type rules struct{ horizontals, verticals []Box }

func newRules(lines []Box) (r rules) {
	for _, b := range lines {
		if b.Right-b.Left > b.Top-b.Bottom {
			r.horizontals = append(r.horizontals, b)
		} else {
			r.verticals = append(r.verticals, b.flipped())
		}
	}
	r.horizontals, r.verticals = joinSegments(r.horizontals), joinSegments(r.verticals)
	for i, b := range r.verticals {
		r.verticals[i] = b.flipped()
	}
	if len(r.horizontals) > maxRules || len(r.verticals) > maxRules {
		return rules{}
	}
	return r
}

func (b Box) flipped() Box { return Box{b.Bottom, b.Left, b.Top, b.Right} }

// joinSegments merges horizontal segments that continue each other into rules.
func joinSegments(segments []Box) (out []Box) {
	y := func(b Box) float32 { return (b.Bottom + b.Top) / 2 }
	slices.SortFunc(segments, func(a, b Box) int { return cmp.Compare(y(a), y(b)) })
	for from, i := 0, 1; i <= len(segments); i++ {
		if i < len(segments) && y(segments[i])-y(segments[from]) < 2 {
			continue
		}
		level, at, first := segments[from:i], y(segments[from]), len(out)
		slices.SortFunc(level, func(a, b Box) int { return cmp.Compare(a.Left, b.Left) })
		for _, s := range level {
			if n := len(out) - 1; n >= first && s.Left <= out[n].Right+2 {
				out[n].Right = max(out[n].Right, s.Right)
			} else {
				out = append(out, Box{s.Left, at, s.Right, at})
			}
		}
		from = i
	}
	return slices.DeleteFunc(out, func(b Box) bool { return b.Right-b.Left < 2*touchDistance })
}

func (b Box) touches(c Box) bool {
	return b.Left <= c.Right+touchDistance && c.Left <= b.Right+touchDistance && b.Bottom <= c.Top+touchDistance &&
		c.Bottom <= b.Top+touchDistance
}

// frames returns the sets of connected rules that divide an area in both directions, smallest first.
func (r rules) frames() (out []rules) {
	horizontals, verticals := slices.Clone(r.horizontals), slices.Clone(r.verticals)
	pull := func(from, to *[]Box, by Box) {
		*from = slices.DeleteFunc(*from, func(b Box) bool {
			if b.touches(by) {
				*to = append(*to, b)
			}
			return b.touches(by)
		})
	}
	for len(verticals) > 0 {
		frame := rules{verticals: []Box{verticals[0]}}
		verticals = verticals[1:]
		for a, d := 0, 0; a < len(frame.horizontals) || d < len(frame.verticals); {
			if d < len(frame.verticals) {
				pull(&horizontals, &frame.horizontals, frame.verticals[d])
				d++
			} else {
				pull(&verticals, &frame.verticals, frame.horizontals[a])
				a++
			}
		}
		if len(frame.horizontals) > 1 && len(frame.inner()) > 0 {
			out = append(out, frame)
		}
	}
	area := func(r rules) float32 { b := r.box(); return (b.Right - b.Left) * (b.Top - b.Bottom) }
	slices.SortStableFunc(out, func(a, b rules) int { return cmp.Compare(area(a), area(b)) })
	return out
}

func (r rules) box() Box {
	b := r.verticals[0]
	for _, c := range slices.Concat(r.horizontals, r.verticals) {
		b = b.with(c)
	}
	return b
}

// inner returns the vertical rules of a frame, without its borders.
func (r rules) inner() []Box {
	b := r.box()
	return slices.DeleteFunc(slices.Clone(r.verticals), func(v Box) bool {
		return v.Left < b.Left+2*touchDistance || v.Left > b.Right-2*touchDistance
	})
}

// near returns the rules that touch a box.
func (r rules) near(b Box) rules {
	far := func(c Box) bool { return !c.touches(b) }
	return rules{slices.DeleteFunc(slices.Clone(r.horizontals), far), slices.DeleteFunc(slices.Clone(r.verticals), far)}
}

// between returns the horizontal rules between two heights.
func (r rules) between(upper, lower float32) (out []Box) {
	for _, h := range r.horizontals {
		if h.Top < upper && h.Top >= lower {
			out = append(out, h)
		}
	}
	return out
}

// divides reports whether a vertical rule lies between two positions.
func (r rules) divides(left, right float32) bool {
	return slices.ContainsFunc(r.verticals, func(v Box) bool { return left < v.Left && v.Left < right })
}

func cross(horizontal []Box, x float32) bool {
	return slices.ContainsFunc(horizontal, func(h Box) bool { return h.Left <= x && x <= h.Right })
}
