package office

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// An attribute can repeat a row or cell any number of times, and programs use it to pad up to the edge of the
// sheet. Empty repeats cost nothing. Content that is repeated more than odsRepeats times is filler.
const (
	odsRepeats = 1000
	odsEdge    = 1 << 29 // keeps row and column numbers from overflowing
)

// sheets writes every visible sheet as a heading and a table. A sheet is a page.
func (r *odfReader) sheets(w *core.XMLWalk) error {
	book := newWorkbook(r.job)
	book.officeReader, book.b = r.officeReader, r.b
	return w.Children(func(e xml.StartElement) error {
		if e.Name.Local != "table" {
			return nil
		}
		hidden := r.styles.resolve("table", core.Attr(e, "style-name")).display == "false"
		s := &odsSheet{odfReader: r, book: book}
		if err := book.sheet(
			core.Attr(e, "name"),
			hidden,
			func() error { return odfRows(w, false, s.readRow(w)) },
		); err != nil {
			return err
		}
		return r.addNotes()
	})
}

// odsSheet is the state of the sheet that is being read.
type odsSheet struct {
	*odfReader
	book         *workbook
	row, column  int
	columnStyles []string // the default cell style of each column that was declared
}

// declareColumns reads a table-column element.
func (s *odsSheet) declareColumns(e xml.StartElement) {
	first := len(s.columnStyles)
	for range min(odfCount(e, "number-columns-repeated"), maxColumns-first) {
		s.columnStyles = append(s.columnStyles, core.Attr(e, "default-cell-style-name"))
	}
	if odsIsHidden(e) {
		s.book.hiddenColumns.add(first, len(s.columnStyles)-1)
	}
}

// odsIsHidden reports whether a row or column is collapsed or filtered out.
func odsIsHidden(e xml.StartElement) bool {
	return cmp.Or(core.Attr(e, "visibility"), "visible") != "visible"
}

func (s *odsSheet) emphasisOf(cell xml.StartElement, column int) core.Emphasis {
	name := core.Attr(cell, "style-name")
	if name == "" && column < len(s.columnStyles) {
		name = s.columnStyles[column]
	}

	style := s.styles.resolve("table-cell", name)
	return core.Emphasis{Bold: style.weight == "bold", Shaded: style.isShaded()}
}

func (s *odsSheet) readRow(w *core.XMLWalk) func(xml.StartElement, bool) error {
	return func(row xml.StartElement, header bool) error {
		if row.Name.Local == "shapes" {
			return s.shape(w, row)
		}
		if row.Name.Local == "table-column" {
			s.declareColumns(row)
			return nil
		}

		s.book.hasHeader = s.book.hasHeader || header
		s.column = 0
		first := len(s.book.cells)
		if err := w.Children(func(e xml.StartElement) error { return s.cell(w, e) }); err != nil {
			return err
		}
		times := odfCount(row, "number-rows-repeated")
		if odsIsHidden(row) {
			s.book.hiddenRows.add(s.row, s.row+times-1)
		}
		for _, c := range s.book.cells[first:] {
			for i := range s.repeats(times) - 1 {
				c.row = int32(s.row + 1 + i)
				if err := s.book.add(c); err != nil {
					return err
				}
			}
		}
		s.row = min(s.row+times, odsEdge)
		return nil
	}
}

func (s *odsSheet) repeats(times int) int {
	if times <= odsRepeats {
		return times
	}
	s.warn(fmt.Sprintf("rows or cells repeated more than %d times were extracted only once", odsRepeats))
	return 1
}

// shape buffers a chart or text box, which is added after its sheet.
func (s *odsSheet) shape(w *core.XMLWalk, e xml.StartElement) error {
	body := s.job.NewBuilder()
	if err := s.block(w, e, body, odfListPosition{}); err != nil {
		return err
	}
	return s.notes.Include(contentOf(body), 0)
}

func (s *odsSheet) cell(w *core.XMLWalk, cell xml.StartElement) error {
	column, times := s.column, odfCount(cell, "number-columns-repeated")
	s.column = min(column+times, odsEdge)
	var shown []string
	style := odfStyle{strike: s.styles.resolve("table-cell", core.Attr(cell, "style-name")).strike}
	err := w.Children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "annotation":
			return s.comment(w, "Comment on "+cellName(s.row, column))
		case "p", "h":
			p := &odfParagraph{after: s.notes}
			err := s.inlines(w, p, style)
			shown = append(shown, p.text.String())
			s.textBytes -= p.text.Len() // counted when the cell is put
			return err
		}
		return s.shape(w, e)
	})
	text := odsValue(cell, core.Collapse(strings.Join(shown, " ")))
	if err != nil || text == "" {
		return err
	}
	content := core.Cell{Text: text, Stored: storedNumber(text, core.Attr(cell, "value"))}
	if cell.Name.Local != "table-cell" {
		s.warn("text hidden under merged cells was skipped")
		return nil
	}
	for i := range s.repeats(times) {
		if err := s.book.put(s.row, column+i, content, s.emphasisOf(cell, column+i)); err != nil {
			return err
		}
	}
	across := min(odfCount(cell, "number-columns-spanned"), odsEdge)
	down := min(odfCount(cell, "number-rows-spanned"), odsEdge)
	if across == 1 && down == 1 {
		return nil
	}
	return appendBounded(
		&s.book.merges,
		cellRange{int32(s.row), int32(column), int32(s.row + down - 1), int32(column + across - 1)},
	)
}

// odsValue returns the text of a cell. That is the displayed text, except that dates are in ISO 8601, and a
// number whose format hides integer digits is written in full.
func odsValue(cell xml.StartElement, shown string) string {
	switch core.Attr(cell, "value-type") {
	case "date":
		value := core.Attr(cell, "date-value")
		if at, err := time.Parse("2006-01-02T15:04:05", value); err == nil &&
			len(value) > len("2006-01-02T15:04:05.000") {
			value = at.Round(
				time.Second,
			).Format(
				"2006-01-02T15:04:05",
			) // the fraction is a rounding error of storing days
		}
		return cmp.Or(isoCell(value), shown)
	case "time":
		if shown == "" || strings.HasPrefix(shown, "#") {
			return odsClock(core.Attr(cell, "time-value"))
		}
	case "float", "currency":
		return odsNumber(core.Attr(cell, "value"), shown)
	case "percentage":
		if value, err := strconv.ParseFloat(core.Attr(cell, "value"), 64); err == nil &&
			!strings.ContainsAny(shown, "0123456789") {
			return plainNumber(value*100) + "%"
		}
	}
	return cmp.Or(shown, core.Attr(cell, "string-value"), core.Attr(cell, "boolean-value"))
}

// odsClock writes a duration such as PT08H30M00S.
func odsClock(duration string) string {
	return strings.NewReplacer("PT", "", "H", ":", "M", ":", "S", "").Replace(duration)
}

func odsNumber(value, shown string) string {
	number, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return cmp.Or(shown, value)
	}
	if strings.ContainsAny(value, ".eE") {
		value = plainNumber(number)
	}
	digits := 0
	for _, c := range shown {
		if unicode.IsDigit(c) {
			digits++
		}
	}
	whole, _, _ := strings.Cut(strings.TrimLeft(value, "-0"), ".")
	scientific := strings.Contains(shown, "E+") || strings.Contains(shown, "E-") || strings.Contains(shown, "e+")
	grouped := len(whole) > 9 &&
		strings.Trim(shown, "0123456789,.'\u00a0\u202f ") == "" // an id, which is searched for without separators
	if shown == "" || strings.HasPrefix(shown, "##") || scientific || digits > 0 && digits < len(whole) ||
		len(whole) > 15 ||
		grouped && !strings.HasPrefix(shown, "0") {
		return value
	}
	return shown
}
