//go:build unix

package acceptance

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/xuri/excelize/v2"
)

const sheet = "Sheet1"

// cmdWorkbook turns a text file, whose cells are separated by |, into a workbook, and merges ranges such as B2:B4.
func cmdWorkbook(ts *testscript.TestScript, args []string) {
	book := excelize.NewFile()
	defer book.Close()

	for row, line := range strings.Split(ts.ReadFile(args[0]), "\n") {
		for column, text := range strings.Split(line, "|") {
			cell, err := excelize.CoordinatesToCellName(column+1, row+1)
			ts.Check(err)
			if text = strings.TrimSpace(text); text != "" {
				ts.Check(setCell(book, cell, text))
			}
		}
	}

	for _, merged := range args[1:] {
		from, to, _ := strings.Cut(merged, ":")
		ts.Check(book.MergeCell(sheet, from, to))
	}
	ts.Check(book.SaveAs(ts.MkAbs(args[0])))
}

func setCell(book *excelize.File, cell, text string) error {
	value, format := parseCell(text)
	if err := book.SetCellValue(sheet, cell, value); err != nil || format == "" {
		return err
	}

	style, err := book.NewStyle(&excelize.Style{CustomNumFmt: &format})
	return errors.Join(err, book.SetCellStyle(sheet, cell, cell, style))
}

// parseCell returns the value and number format that a spreadsheet stores for what a user types.
func parseCell(text string) (value any, format string) {
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return date, "yyyy-mm-dd"
	}

	number, err := strconv.ParseFloat(strings.Trim(text, `$\%`), 64)
	switch {
	case err != nil:
		return strings.TrimPrefix(text, "'"), ""
	case strings.HasSuffix(text, `\%`):
		return number, `0.0\%`
	case strings.HasSuffix(text, "%"):
		return number / 100, "0%"
	case strings.HasPrefix(text, "$"):
		return number, `"$"#,##0.00`
	}
	return number, ""
}
