package office

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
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
	yield func(row int, cells []core.Cell) bool,
) (warnings []string, err error) {
	x := xlsxReader{newWorkbook(j)}
	x.sink = func(int, int, core.Cell) error { return nil } // until the rows are streamed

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
	rows := func(part string) error { return x.streamRows(part, yield) }

	_, err = x.readPacked(core.TypeXLSX, packedParts{book, x.cellStyles, x.sharedTexts, rows, nil})
	if errors.Is(err, errRowsRead) {
		err = nil
	}
	return x.warnings, err
}

// streamRows yields the rows of a sheet, and returns errRowsRead.
func (x xlsxReader) streamRows(part string, yield func(row int, cells []core.Cell) bool) error {
	// Merged ranges and links follow the cells, so a sheet that has any is read twice.
	readTwice, err := x.mentions(part, "mergeCell", "hyperlink")
	if err == nil && readTwice {
		err = x.sheetCells(part)
	}
	if err != nil {
		return err
	}

	merges := newVerticalMerges(x.merges)
	x.merges = nil

	openRow := 0
	var cells []core.Cell
	x.sink = func(row, column int, cell core.Cell) error {
		if row != openRow {
			if !yield(openRow+1, merges.fill(openRow, cells)) {
				return errRowsRead
			}
			openRow = row
			cells = nil
		}
		if column >= maxColumns {
			return damagedWorkbook("a row has too many cells")
		}

		cell.Link = cmp.Or(cell.Link, linkBehind(cell.Text, x.links[cellPosition{int32(row), int32(column)}]))
		cells = withColumn(cells, column)
		cells[column] = cell
		return nil
	}
	if err := x.sheetCells(part); err != nil {
		return err
	}

	yield(openRow+1, merges.fill(openRow, cells))
	return errRowsRead
}

// mentions reports whether a part contains one of the words. That takes a fraction of the time of parsing it.
func (x xlsxReader) mentions(part string, words ...string) (bool, error) {
	const window, overlap = 64 << 10, 64

	entry, err := x.job.Zip.Open(part)
	if err != nil {
		return false, err
	}
	defer func() { _ = entry.Close() }()

	in := bufio.NewReaderSize(entry, window)
	for {
		data, err := in.Peek(window)
		if slices.ContainsFunc(words, func(word string) bool { return bytes.Contains(data, []byte(word)) }) {
			return true, nil
		}
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		_, _ = in.Discard(window - overlap) // they are buffered
	}
}

// withColumn extends a row so that it has the column.
func withColumn(cells []core.Cell, column int) []core.Cell {
	return append(cells, make([]core.Cell, max(0, column+1-len(cells)))...)
}

// verticalMerges carries the texts of merged cells down the rows.
type verticalMerges struct {
	bottoms map[cellPosition]int32 // last row of each range, by its first cell
	open    map[int]mergedCell     // by column
}

type mergedCell struct {
	core.Cell
	bottom int32
}

func newVerticalMerges(ranges []cellRange) *verticalMerges {
	m := &verticalMerges{bottoms: make(map[cellPosition]int32), open: make(map[int]mergedCell)}
	for _, r := range ranges {
		if r.bottom > r.top {
			m.bottoms[cellPosition{r.top, r.left}] = r.bottom
		}
	}
	return m
}

// fill repeats the merged cells above in a row. Rows must come in order.
func (m *verticalMerges) fill(row int, cells []core.Cell) []core.Cell {
	for column, r := range m.open {
		if int(r.bottom) < row {
			delete(m.open, column)
			continue
		}

		cells = withColumn(cells, column)
		if cells[column].Text == "" {
			cells[column] = r.Cell
		}
	}

	for column, cell := range cells {
		if bottom, ok := m.bottoms[cellPosition{int32(row), int32(column)}]; ok && cell.Text != "" && !cell.IsMerged {
			m.open[column] = mergedCell{core.Cell{Text: cell.Text, Stored: repeated(cell.Stored)}, bottom}
		}
	}
	return cells
}
