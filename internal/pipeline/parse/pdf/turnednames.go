package pdf

import (
	"cmp"
	"slices"
	"strings"
)

// A table with narrow columns, such as a matrix, turns their names by a quarter, or slants them.

// maxTurnedNames bounds the turned lines of a page that are examined.
const maxTurnedNames = 200

// turnedName is the text of a cell that runs up or down the page.
type turnedName struct {
	box   pdfBox
	lines []int // indexes among the lines of the page, from left to right or, if slanted, downwards
}

// levelColumnNames replaces each row of turned names above the columns of a table with a level line.
func levelColumnNames(lines []pdfLine, rules []pdfBox) []pdfLine {
	const maxRows = 8 // each takes a search for tables

	rows := append(rowsOfNames(turnedNames(lines, rules)), rowsOfNames(slantedNames(lines))...)
	for _, names := range rows[:min(len(rows), maxRows)] {
		if areAxisTitles(names, lines) {
			continue
		}

		isSlanted := lines[names[0].lines[0]].slanted
		if isSlanted {
			widenSlanted(names)
		}

		header := levelLine(names, lines)
		trial := slices.Clone(lines)
		for _, name := range names {
			for _, i := range name.lines {
				trial[i] = pdfLine{}
			}
		}
		trial[names[0].lines[0]] = header

		// The labels of an axis are turned too, but have no rows below them.
		fits := header.headsTable
		if isSlanted {
			fits = header.namesColumnsOf
		}
		if slices.ContainsFunc(withTables(trial, rules, false), fits) {
			lines = trial
		}
	}
	return slices.DeleteFunc(lines, pdfLine.isEmpty)
}

// areAxisTitles reports whether level numbers stand between turned names, as on charts side by side.
func areAxisTitles(names []turnedName, lines []pdfLine) bool {
	between := names[0].box.union(names[len(names)-1].box)
	return slices.ContainsFunc(lines, func(l pdfLine) bool {
		return l.hasPosition() && between.hasCenterOf(l.box()) && !hasLetter(l.text)
	})
}

// headsTable reports whether all cells of l are in the first rows of a table, above others.
func (l pdfLine) headsTable(t pdfLine) bool {
	const minBodyRows = 2

	if t.table == nil || len(t.table.rows) <= minBodyRows || t.lastBase > l.base-minBodyRows*l.size {
		return false
	}
	top := strings.Join(slices.Concat(t.table.rows[:max(t.table.header, 2)]...), " ")
	return !slices.ContainsFunc(l.cells, func(c pdfCell) bool { return !strings.Contains(top, c.text) })
}

// turnedNames returns the turned texts of a page from left to right, each with the lines that it is wrapped into.
func turnedNames(lines []pdfLine, rules []pdfBox) (names []turnedName) {
	var all []turnedName
	for i, l := range lines {
		if l.turn%2 == 1 && !l.slanted && l.size > 0 && l.cells == nil {
			all = append(all, turnedName{l.turn.box(l.box()), []int{i}})
		}
	}
	if len(all) > maxTurnedNames {
		return nil
	}
	slices.SortFunc(all, func(a, b turnedName) int { return cmp.Compare(a.box.left, b.box.left) })

	for _, next := range all {
		at := slices.IndexFunc(names, func(n turnedName) bool { return n.wrapsInto(next.box, rules) })
		if at < 0 {
			names = append(names, next)
			continue
		}
		names[at] = turnedName{names[at].box.union(next.box), append(names[at].lines, next.lines...)}
	}
	return names
}

// slantedNames returns the texts of a page that slant upwards, from left to right, with the boxes of their lower ends.
func slantedNames(lines []pdfLine) (names []turnedName) {
	for i, l := range lines {
		if l.foot == (pdfBox{}) || l.stamp || l.size <= 0 || l.cells != nil {
			continue
		}

		foot := l.turn.box(l.foot)
		if last := len(names) - 1; last >= 0 && names[last].isAbove(foot, l.size) {
			names[last] = turnedName{names[last].box.union(foot), append(names[last].lines, i)}
			continue
		}
		names = append(names, turnedName{foot, []int{i}})
	}
	if len(names) > maxTurnedNames {
		return nil
	}

	slices.SortFunc(names, func(a, b turnedName) int { return cmp.Compare(a.box.left, b.box.left) })
	return names
}

// isAbove reports whether a slanted line that starts at foot is the next line of a name. Another name would start at
// the same height.
func (n turnedName) isAbove(foot pdfBox, size float32) bool {
	return n.box.gapTo(foot) < 2*size && n.box.bottom-foot.bottom > size/3
}

// widenSlanted extends each of a row of slanted names over most of the way to the next. The rest of a name may lean
// over the next column.
func widenSlanted(names []turnedName) {
	const share = 0.6

	for i := range names {
		next := min(i+1, len(names)-1)
		names[i].box.right = names[i].box.left + share*(names[next].box.left-names[next-1].box.left)
	}
}

// namesColumnsOf reports whether l heads a table, and each of its cells is the name of exactly one column. Slanted
// names have no clear position, and a wrong header is worse than none.
func (l pdfLine) namesColumnsOf(t pdfLine) bool {
	return l.headsTable(t) && slices.ContainsFunc(t.table.rows, func(row []string) bool {
		filled := slices.DeleteFunc(slices.Clone(row), func(cell string) bool { return cell == "" })
		last := filled[max(len(filled)-len(l.cells), 0):]
		return slices.EqualFunc(last, l.cells, func(cell string, c pdfCell) bool { return cell == c.text })
	})
}

// wrapsInto reports whether a turned line adjoins a name on its right, with no rule between them.
func (n turnedName) wrapsInto(next pdfBox, rules []pdfBox) bool {
	size := next.width()
	if n.box.intersection(next).height() <= 0 || next.left-n.box.right > size/3 {
		return false
	}
	return !slices.ContainsFunc(rules, func(r pdfBox) bool {
		return distance(r.left, next.left) < size/2 && r.bottom < next.middle() && next.middle() < r.top
	})
}

// rowsOfNames groups the names that stand side by side.
func rowsOfNames(names []turnedName) (rows [][]turnedName) {
	for _, n := range names {
		at := slices.IndexFunc(rows, func(row []turnedName) bool { return row[0].box.intersection(n.box).height() > 0 })
		if at < 0 {
			rows = append(rows, []turnedName{n})
		} else {
			rows[at] = append(rows[at], n)
		}
	}
	return slices.DeleteFunc(rows, func(row []turnedName) bool { return len(row) < 2 })
}

// levelLine returns a line with a cell for each name, at their lower end.
func levelLine(names []turnedName, lines []pdfLine) pdfLine {
	first, band := lines[names[0].lines[0]], names[0].box

	cells := make([]pdfCell, len(names))
	for k, name := range names {
		var texts []string
		for _, i := range name.lines {
			texts = append(texts, lines[i].text)
		}
		if runsDown := first.turn == 1 && !first.slanted; runsDown {
			slices.Reverse(texts)
		}
		cells[k] = pdfCell{text: strings.Join(texts, " "), left: name.box.left, right: name.box.right}
		band = band.union(name.box)
	}

	l := pdfLine{base: band.bottom, lastBase: band.bottom, size: first.size, bold: first.bold}
	l.setCells(cells)
	return l
}
