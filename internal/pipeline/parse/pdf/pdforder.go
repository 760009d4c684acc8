package pdf

import (
	"cmp"
	"slices"
)

// inRows puts a page of figures in the order of its rows, if the file has it column by column or
// from the bottom up. All other pages keep the order of the file, which knows columns of text.
func inRows(lines []pdfLine) []pdfLine {
	if !areFigures(lines) {
		return lines
	}
	written := gatherRows(lines)
	if areTables(written) {
		return lines // and a chart beside them stays apart
	}
	var rows []pdfLine
	var cells [][]pdfCell
	for _, l := range slices.SortedStableFunc(slices.Values(lines), func(a, b pdfLine) int { return cmp.Compare(b.base, a.base) }) {
		if n := len(rows) - 1; n >= 0 && rows[n].base-l.base < l.size/3 {
			cells[n] = append(cells[n], l.parts()...)
			rows[n].bold = rows[n].bold && l.bold
		} else {
			rows, cells = append(rows, l), append(cells, slices.Clone(l.parts()))
		}
	}
	upwards, wide := 0, 0
	for i := 1; i < len(written); i++ {
		if written[i].base > written[i-1].base {
			upwards++
		}
	}
	for i := range rows {
		if slices.SortStableFunc(cells[i], byLeft); rows[i].rtl {
			slices.Reverse(cells[i])
		}
		if rows[i].setCells(cells[i]); len(cells[i]) > 2 {
			wide++
		}
	}
	if scattered := 2*len(lines) > 3*len(rows) || 3*upwards > len(written); !scattered || 2*wide < len(rows) {
		return lines
	}
	return rows
}

// areTables tells whether a good part of the cells make tables as they are.
func areTables(rows []pdfRow) bool {
	all, inTables, end := 0, 0, 0
	for i, r := range rows {
		if i >= end {
			end = i + tableLength(rows[i:])
		}
		if all += len(r.cells); i < end {
			inTables += len(r.cells)
		}
	}
	return inTables*3 > all
}

// areFigures tells a page whose text is mostly in short cells, many of them numbers.
func areFigures(lines []pdfLine) bool {
	const short, enough = 45, 12
	var cells, numbers, bytes, long int
	for _, l := range lines {
		if l.size <= 0 {
			return false
		}
		for _, c := range l.parts() {
			cells, bytes = cells+1, bytes+len(c.text)
			if len(c.text) > short {
				long += len(c.text)
			}
			if hasNumberCell(c.text) {
				numbers++
			}
		}
	}
	return cells >= enough && numbers*5 >= cells && long*4 < bytes
}
