package office

import (
	"errors"
	"slices"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxColumns is the width of a sheet in Excel.
const maxColumns = 1 << 14

var errRowsRead = errors.New("office: the rows were read")

// ReadXLSXRows streams the values in one sheet until yield returns false. choose gets the names of the visible
// sheets. Rows count from 1. Numbers lose their formats, except dates and leading zeros.
func ReadXLSXRows(
	j *core.Job,
	choose func(names []string) (int, error),
	yield func(row int, cells []string) bool,
) (warnings []string, err error) {
	x, open, cells := xlsxReader{newWorkbook(j)}, 0, []string(nil)
	x.sink = func(row, column int, text string) error {
		if row != open {
			if !yield(open+1, cells) {
				return errRowsRead
			}
			open, cells = row, nil
		}
		if column >= maxColumns {
			return damagedWorkbook("a row has too many cells")
		}
		cells = append(cells, make([]string, max(0, column+1-len(cells)))...)
		cells[column] = text
		return nil
	}
	book := func(part string) ([]packedSheet, error) {
		sheets, err := x.book(part)
		sheets = slices.DeleteFunc(sheets, func(s packedSheet) bool { return s.hidden })
		if err != nil || len(sheets) == 0 {
			return nil, err
		}
		var names []string
		for _, s := range sheets {
			names = append(names, s.name)
		}
		i, err := choose(names)
		return sheets[i : i+1], err
	}
	rows := func(part string) error {
		if err := x.sheetCells(part); err != nil {
			return err
		}
		yield(open+1, cells)
		return errRowsRead
	}
	_, err = x.readPacked(core.TypeXLSX, packedParts{book, x.cellStyles, x.sharedTexts, rows, nil})
	if errors.Is(err, errRowsRead) {
		err = nil
	}
	return x.warnings, err
}
