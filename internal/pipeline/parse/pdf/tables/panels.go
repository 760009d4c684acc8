package tables

import (
	"cmp"
	"slices"
)

// minPanelLines is the least number of lines in the longest of several panels.
const minPanelLines = 8

// takePanels makes a table of each panel of a frame, and reports whether it has panels. These are
// lists side by side between vertical rules, each with its own labels and values.
func (p *page) takePanels(frame rules) bool {
	area := tallestBand(frame)
	edges := []float32{area.Left, area.Right}
	for _, v := range frame.inner() {
		if v.Bottom <= area.Bottom+touchDistance && v.Top >= area.Top-touchDistance {
			edges = append(edges, v.Left)
		}
	}
	slices.Sort(edges)
	var panels []*grid
	for i := 1; i < len(edges) && len(edges) > 2; i++ {
		pieces := withSiblings(p.inside(Box{edges[i-1], area.Bottom, edges[i], area.Top}))
		if len(pieces) == 0 {
			continue
		}
		g := newGrid(pieces, rules{}, false)
		if box := boxOf(pieces); g == nil || box.Left < edges[i-1]-touchDistance ||
			box.Right > edges[i]+touchDistance ||
			3*count(g.rows, func(r row) bool { return r[0].kind == kindText && r.hasValue() }) < len(g.rows) {
			return false
		}
		panels = append(panels, g)
	}
	if len(panels) < 2 || !slices.ContainsFunc(panels, func(g *grid) bool { return len(g.rows) >= minPanelLines }) {
		return false
	}
	for _, g := range panels {
		if pieces := slices.Concat(g.rows...); !slices.ContainsFunc(withSiblings(pieces), func(f *piece) bool {
			return f.taken
		}) {
			p.take(g, withSiblings(pieces))
		}
	}
	return true
}

// tallestBand returns the tallest part of a frame that no horizontal rule divides.
func tallestBand(frame rules) Box {
	box, horizontals := frame.box(), slices.Clone(frame.horizontals)
	slices.SortFunc(horizontals, func(a, b Box) int { return cmp.Compare(a.Top, b.Top) })
	box.Top = box.Bottom
	for i := 1; i < len(horizontals); i++ {
		if horizontals[i].Top-horizontals[i-1].Top > box.Top-box.Bottom {
			box.Bottom, box.Top = horizontals[i-1].Top, horizontals[i].Top
		}
	}
	return box
}
