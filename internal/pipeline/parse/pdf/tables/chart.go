package tables

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// minTicks is the least number of labels on an axis.
const minTicks = 4

// skipCharts keeps the labels of charts out of tables. A chart is recognized by its vertical axis.
func (p *page) skipCharts() {
	var axes [][]*piece
	for i := 0; i < len(p.pieces) && len(axes) < maxColumns; i++ {
		if n := ticks(p.pieces[i:]); n >= minTicks {
			axes, i = append(axes, p.pieces[i:i+n]), i+n-1
		}
	}
	labels := map[*piece]bool{}
	for _, f := range slices.Concat(axes...) {
		labels[f] = true
	}
	for _, axis := range axes {
		inRow := func(f *piece) bool {
			return slices.ContainsFunc(p.pieces, func(o *piece) bool {
				return abs(o.Base-f.Base) < 0.05*f.Size && !labels[o]
			})
		}
		if 4*count(axis, inRow) >= 3*len(axis) {
			continue // a column of a table that is drawn column by column
		}
		area := p.plotOf(axis)
		for _, f := range withSiblings(p.inside(area)) {
			f.taken = f.taken || f.Left >= area.Left && f.Right <= area.Right
		}
		within := func(b Box) bool { return area.with(b) == area }
		p.rules = rules{slices.DeleteFunc(p.rules.horizontals, within), slices.DeleteFunc(p.rules.verticals, within)}
	}
}

// ticks returns how many of the first pieces are numbers above one another, evenly spaced, and
// growing upwards in equal steps.
func ticks(pieces []*piece) int {
	const maxTicks = 50
	var last, step float64
	for i, f := range pieces[:min(len(pieces), maxTicks)] {
		if f.kind != kindNumber {
			return i
		}
		value := valueOf(f.Text)
		if i == 1 {
			step = value - last
		}
		if i > 0 {
			rise, pitch := f.Base-pieces[i-1].Base, pieces[1].Base-pieces[0].Base
			even := math.Abs(value-last-step) <= 0.02*math.Abs(step) && abs(rise-pitch) < 0.2*f.Size
			if !even || !(float64(rise)*step > 0) || abs(rise) < f.Size/2 || f.Left > pieces[0].Right ||
				f.Right < pieces[0].Left {
				return i
			}
		}
		last = value
	}
	return min(len(pieces), maxTicks)
}

// valueOf reads a label without its unit. A comma before three digits groups thousands.
func valueOf(text string) float64 {
	number := strings.Map(func(r rune) rune {
		switch {
		case r == '−' || r == '(':
			return '-'
		case strings.ContainsRune("0123456789.,-", r):
			return r
		}
		return -1
	}, text)
	if at := strings.LastIndexByte(number, ','); at >= 0 && len(number)-at < 4 {
		number = number[:at] + "." + number[at+1:]
	}
	value, err := strconv.ParseFloat(strings.ReplaceAll(number, ",", ""), 64)
	if err != nil {
		return math.NaN()
	}
	return value
}

// plotOf returns the area of a chart, with room for its title and legend. It is as wide as the grid
// lines that begin at the axis; without these it has only the axis.
func (p *page) plotOf(axis []*piece) Box {
	area, size := boxOf(axis), axis[0].Size
	right := area.Right
	for _, h := range p.rules.between(area.Top+size, area.Bottom-size) {
		if h.Left > area.Right-1 && h.Left < area.Right+2*size {
			right = max(right, h.Right)
		}
	}
	if right < area.Right+5*size {
		return Box{area.Left, area.Bottom, area.Right, area.Top + size}
	}
	return Box{area.Left - size, area.Bottom - 4.5*size, right + size, area.Top + 3.5*size}
}
