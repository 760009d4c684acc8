package office

import (
	"cmp"
	"fmt"
	"slices"
)

// Hidden rows and columns stay in the text, because a filter or a collapsed group hides ordinary data. But their author
// may not expect anyone to see them, so they cause a warning.

// hiddenRanges are the hidden rows, or the hidden columns, of a sheet. They come in ascending order, and count from 0.
type hiddenRanges []indexRange

type indexRange struct{ first, last int }

func (h *hiddenRanges) add(first, last int) {
	if n := len(*h); n > 0 && (*h)[n-1].last == first-1 {
		(*h)[n-1].last = last
	} else if n < maxSheetList {
		*h = append(*h, indexRange{first, last})
	}
}

func (h hiddenRanges) has(i int32) bool {
	at, _ := slices.BinarySearchFunc(h, int(i), func(r indexRange, i int) int {
		return cmp.Compare(r.last, i)
	})
	return at < len(h) && h[at].first <= int(i)
}

// warnOfHiddenCells adds a warning if hidden rows or columns of the open sheet have text.
func (w *workbook) warnOfHiddenCells(sheet string) {
	warn := func(kind string, isHidden func(sheetCell) bool) {
		if at := slices.IndexFunc(w.cells, isHidden); at >= 0 {
			w.warn(fmt.Sprintf("the sheet %.40q has hidden %s, starting at %s; their text is searchable",
				sheet, kind, cellName(int(w.cells[at].row), int(w.cells[at].column))))
		}
	}

	warn("rows", func(c sheetCell) bool { return w.hiddenRows.has(c.row) })
	warn("columns", func(c sheetCell) bool { return w.hiddenColumns.has(c.column) })
}
