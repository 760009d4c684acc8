package oracle

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// maxRows bounds the rows of a sheet that are read. Forms are short.
const maxRows = 200

// Cell is a cell with its own formatting, without that of the document's styles.
type Cell struct {
	Text         string
	Bold, Shaded bool
}

// Table is a grid of cells. Those that a merged cell covers are empty.
type Table [][]Cell

// IsOffice reports whether [ReadTables] knows the type of a file.
func IsOffice(name string) bool {
	return slices.Contains([]string{".docx", ".pptx", ".xlsx"}, filepath.Ext(name))
}

var partWithTables = regexp.MustCompile(`^(word/document|ppt/slides/slide\d+)\.xml$`)

// ReadTables returns the tables of a document or presentation, or the visible sheets of a workbook.
func ReadTables(name string, data []byte) (tables []Table, err error) {
	if filepath.Ext(name) == ".xlsx" {
		return readSheets(data)
	}

	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
	for _, part := range archive.File {
		if !partWithTables.MatchString(part.Name) {
			continue
		}

		var root element
		content, err := fs.ReadFile(archive, part.Name)
		if err := errors.Join(err, xml.Unmarshal(content, &root)); err != nil {
			return nil, err
		}
		for _, table := range root.all("tbl") {
			tables = append(tables, tableOf(table))
		}
	}
	return tables, nil
}

// element is an element of WordprocessingML or DrawingML, which name the parts of a table alike.
type element struct {
	XMLName  xml.Name
	Val      string    `xml:"val,attr"`
	Fill     string    `xml:"fill,attr"`
	Bold     string    `xml:"b,attr"`
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

// all returns the outermost descendants with a name.
func (e element) all(name string) (found []element) {
	for _, child := range e.Children {
		if child.XMLName.Local == name {
			found = append(found, child)
		} else {
			found = append(found, child.all(name)...)
		}
	}
	return found
}

func tableOf(tbl element) (table Table) {
	for _, tr := range tbl.all("tr") {
		var row []Cell
		for _, tc := range tr.all("tc") {
			row = append(row, cellOf(tc))
			if spans := tc.all("gridSpan"); spans != nil {
				columns, _ := strconv.ParseUint(spans[0].Val, 10, 8) // without a number, it has one column
				row = append(row, make([]Cell, max(columns, 1)-1)...)
			}
		}
		table = append(table, row)
	}
	return table
}

func cellOf(tc element) Cell {
	cell := Cell{Bold: true}
	for _, paragraph := range tc.all("p") {
		for _, run := range paragraph.all("r") {
			for _, t := range run.all("t") {
				cell.Text += t.Text
				cell.Bold = cell.Bold && (isBold(run) || fold(t.Text) == "")
			}
		}
		cell.Text += " "
	}

	cell.Text = collapse(cell.Text)
	cell.Shaded = slices.ContainsFunc(tc.all("shd"), func(shd element) bool { return isColor(shd.Fill) })
	return cell
}

func isBold(run element) bool {
	return slices.ContainsFunc(run.all("b"), func(b element) bool { return b.Val != "0" && b.Val != "false" }) ||
		slices.ContainsFunc(run.all("rPr"), func(rPr element) bool { return rPr.Bold == "1" })
}

func isColor(fill string) bool { return fill != "auto" && strings.Trim(fill, "Ff") != "" }

func collapse(text string) string { return strings.Join(strings.Fields(text), " ") }

func readSheets(data []byte) (tables []Table, err error) {
	book, err := excelize.OpenReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, book.Close()) }()

	for _, sheet := range book.GetSheetList() {
		visible, err1 := book.GetSheetVisible(sheet)
		rows, err2 := book.GetRows(sheet)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		if !visible {
			continue
		}

		table := make(Table, min(len(rows), maxRows))
		for r := range table {
			for c, text := range rows[r] {
				cell := formatAt(book, sheet, r, c)
				cell.Text = collapse(text)
				table[r] = append(table[r], cell)
			}
		}
		tables = append(tables, table)
	}
	return tables, nil
}

// formatAt returns a cell without its text. One whose style is missing is plain.
func formatAt(book *excelize.File, sheet string, row, column int) Cell {
	name, err1 := excelize.CoordinatesToCellName(column+1, row+1)
	id, err2 := book.GetCellStyle(sheet, name)
	style, err3 := book.GetStyle(id)
	if errors.Join(err1, err2, err3) != nil {
		return Cell{}
	}
	return Cell{Bold: style.Font != nil && style.Font.Bold, Shaded: slices.ContainsFunc(style.Fill.Color, isColor)}
}
