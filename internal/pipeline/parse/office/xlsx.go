package office

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// packedSheet is a sheet as the main part of an XLSX or XLSB file lists it.
type packedSheet struct {
	name, id string
	hidden   bool
}

// packedParts holds the functions that read the parts of a workbook, which are XML in XLSX and records in XLSB.
type packedParts struct {
	book                            func(part string) ([]packedSheet, error)
	styles, shared, cells, comments func(part string) error
}

// ParseXLSX reads an Excel workbook.
func ParseXLSX(j *core.Job) (*pipeline.Parsed, error) {
	x := xlsxReader{newWorkbook(j)}
	return x.readPacked(core.TypeXLSX, packedParts{x.book, x.cellStyles, x.sharedTexts, x.sheetCells, x.comments})
}

// readPacked reads an XLSX or XLSB workbook.
func (w *workbook) readPacked(mediaType string, read packedParts) (*pipeline.Parsed, error) {
	a := w.job.Zip
	sheets, err := read.book(a.Main)
	if err != nil {
		return nil, err
	}
	if len(sheets) == 0 {
		return nil, damagedWorkbook("it lists no sheets")
	}
	rels, err := a.Relations(a.Main)
	if err != nil {
		return nil, err
	}
	for i, kind := range []string{"styles", "sharedStrings"} {
		if part := a.RelatedOr(rels, kind, path.Join(path.Dir(a.Main), kind+path.Ext(a.Main))); part != "" {
			if err := []func(string) error{read.styles, read.shared}[i](part); err != nil {
				return nil, err
			}
		}
	}
	for _, s := range sheets {
		if err := w.packedSheet(s, rels[s.id], read); err != nil {
			return nil, err
		}
	}
	meta, err := a.Properties()
	if err := w.skipOnError("the title", err); err != nil {
		return nil, err
	}
	return w.done(mediaType, meta), nil
}

func (w *workbook) packedSheet(s packedSheet, to core.Relation, read packedParts) error {
	a := w.job.Zip
	if !s.hidden && (!a.Has(to.Target) || !w.firstVisit(to.Target)) {
		w.warn(fmt.Sprintf("the sheet %.40q was skipped: it is missing from the file", s.name))
		return nil
	}
	var rels map[string]core.Relation
	err := w.sheet(s.name, s.hidden, func() (err error) {
		if rels, err = a.Relations(to.Target); err != nil {
			return err
		}
		if err := read.cells(to.Target); err != nil {
			return err
		}
		w.hasHeader = w.hasHeader || len(a.Related(rels, "table")) > 0
		for _, part := range a.Related(rels, "comments") {
			if err := w.skipOnError("a list of comments", read.comments(part)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.drawings(rels)
}

// xlsxReader reads XLSX. It ignores namespaces, so that it also reads Strict OOXML.
type xlsxReader struct{ *workbook }

func (x xlsxReader) book(part string) (sheets []packedSheet, err error) {
	err = x.job.Zip.EachElement(part, func(_ *core.XMLWalk, e xml.StartElement) error {
		switch e.Name.Local {
		case "workbookPr":
			x.date1904 = x.date1904 || core.XMLTrue(core.Attr(e, "date1904"))
		case "sheet":
			if len(sheets) > x.job.Limits.ArchiveEntries {
				return core.TooManyPages(x.job.Limits)
			}
			state := core.Attr(e, "state")
			sheets = append(
				sheets,
				packedSheet{
					unescapeCell(core.Attr(e, "name")),
					core.Attr(e, "id"),
					state == "hidden" || state == "veryHidden",
				},
			)
		}
		return nil
	})
	return sheets, err
}

func (x xlsxReader) cellStyles(part string) error {
	return x.job.Zip.EachElement(part, func(w *core.XMLWalk, list xml.StartElement) error {
		if list.Name.Local == "fonts" {
			return w.Children(func(xml.StartElement) error {
				var font cellFont
				err := w.Children(func(e xml.StartElement) error {
					setRunStyle(&font.RunStyle, e)
					if e.Name.Local == "b" {
						font.bold = core.XMLTrue(cmp.Or(core.Attr(e, "val"), "true"))
					}
					return nil
				})
				return errors.Join(err, appendBounded(&x.fonts, font))
			})
		}
		if list.Name.Local != "numFmts" && list.Name.Local != "cellXfs" {
			return nil
		}
		return w.Children(func(e xml.StartElement) error {
			id := core.XMLInt(core.Attr(e, "numFmtId"), 0)
			if e.Name.Local == "numFmt" {
				x.defineFormat(id, core.Attr(e, "formatCode"))
				return nil
			}
			return appendBounded(&x.styles, cellStyle{
				format: uint16(id),
				font:   uint16(core.XMLInt(core.Attr(e, "fontId"), 0)),
				shaded: core.XMLInt(core.Attr(e, "fillId"), 0) > lastDefaultFill,
			})
		})
	})
}

func (x xlsxReader) sharedTexts(part string) error {
	return x.job.Zip.EachElement(part, func(w *core.XMLWalk, e xml.StartElement) error {
		if e.Name.Local != "si" {
			return nil
		}
		text, err := cellRuns(w)
		return errors.Join(err, appendBounded(&x.shared, text))
	})
}

// cellRuns reads a rich text string, without its phonetic runs.
func cellRuns(w *core.XMLWalk) (richText, error) {
	var all core.Line
	var style core.RunStyle
	var child func(xml.StartElement) error
	inherited := -1
	child = func(e xml.StartElement) error {
		switch e.Name.Local {
		case "r", "rPr":
			if style = (core.RunStyle{}); e.Name.Local == "rPr" && inherited < 0 {
				inherited = len(unescapeCell(all.String()))
			}
			return w.Children(child)
		case "t":
			return w.Mixed(child, func(t xml.CharData) error {
				all.Add(string(t), style)
				return nil
			})
		}
		setRunStyle(&style, e)
		return nil
	}
	err := w.Children(child)
	out := plainText(unescapeCell(all.String()))
	if inherited >= 0 {
		out.inherited = min(inherited, out.inherited)
	}
	return out, err
}

// setRunStyle applies a property of a font.
func setRunStyle(style *core.RunStyle, e xml.StartElement) {
	switch val := core.Attr(e, "val"); e.Name.Local {
	case "strike":
		style.Struck = val == "" || core.XMLTrue(val)
	case "vertAlign":
		style.Raised, style.Lowered = val == "superscript", val == "subscript"
	}
}

// unescapeCell decodes escapes such as _x000D_, which stand for characters that XML cannot contain.
func unescapeCell(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}
	var units []uint16
	var out strings.Builder
	for text != "" {
		if len(text) >= 7 && text[:2] == "_x" && text[6] == '_' {
			if unit, err := strconv.ParseUint(text[2:6], 16, 16); err == nil {
				units, text = append(units, uint16(unit)), text[7:]
				continue
			}
		}
		out.WriteString(string(utf16.Decode(units)))
		out.WriteByte(text[0])
		units, text = units[:0], text[1:]
	}
	return out.String() + string(utf16.Decode(units))
}

func (x xlsxReader) sheetCells(part string) error {
	row, column := -1, -1
	var hyperlinks []hyperlink
	err := x.job.Zip.EachElement(part, func(w *core.XMLWalk, e xml.StartElement) error {
		switch e.Name.Local {
		case "row":
			row, column = core.XMLInt(core.Attr(e, "r"), row+2)-1, -1
			if core.XMLTrue(core.Attr(e, "hidden")) || core.Attr(e, "ht") == "0" {
				x.hiddenRows.add(row, row)
			}
		case "col":
			if core.XMLTrue(core.Attr(e, "hidden")) || core.Attr(e, "width") == "0" {
				x.hiddenColumns.add(core.XMLInt(core.Attr(e, "min"), 0)-1, core.XMLInt(core.Attr(e, "max"), 0)-1)
			}
		case "c":
			column++
			if r, c, ok := cellAddress(core.Attr(e, "r")); ok {
				row, column = r, c
			}
			cell, err := x.cell(w, e, column)
			if err != nil {
				return err
			}
			return x.put(row, column, cell, x.emphasis(core.XMLInt(core.Attr(e, "s"), 0)))
		case "mergeCell":
			if ref := core.Attr(e, "ref"); strings.Contains(ref, ":") {
				if cells, ok := parseRange(ref); ok {
					return appendBounded(&x.merges, cells)
				}
			}
		case "hyperlink":
			if cells, ok := parseRange(core.Attr(e, "ref")); ok && core.Attr(e, "id") != "" {
				return appendBounded(&hyperlinks, hyperlink{cells, core.Attr(e, "id"), core.Attr(e, "location")})
			}
		case "autoFilter":
			x.hasHeader = true
		case "oddHeader", "oddFooter", "evenHeader", "evenFooter", "firstHeader", "firstFooter":
			code, err := w.InnerText()
			return errors.Join(err, x.addHeaderFooter(unescapeCell(code)))
		case "extLst", "AlternateContent": // their anchors have elements named row
			return w.Skip()
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := x.resolveLinks(part, hyperlinks); err != nil {
		return err
	}
	if x.yield != nil {
		return nil
	}
	return x.appendLinks()
}

// cell reads the rest of a cell.
func (x xlsxReader) cell(w *core.XMLWalk, c xml.StartElement, column int) (core.Cell, error) {
	var value, formula string
	var inline richText
	hasFormula := false
	err := w.Children(func(e xml.StartElement) (err error) {
		switch e.Name.Local {
		case "v":
			value, err = w.InnerText()
		case "is":
			inline, err = cellRuns(w)
		case "f":
			hasFormula = true
			formula, err = w.InnerText()
		}
		return err
	})
	if err != nil {
		return core.Cell{}, err
	}

	var cell core.Cell
	style := core.XMLInt(core.Attr(c, "s"), 0)
	switch kind := core.Attr(c, "t"); {
	case inline.text != "":
		cell.Text = x.styled(inline, style)
	case value == "":
		if hasFormula && kind != "str" {
			x.warn(warnNoResults)
		}
	case kind == "s":
		cell.Text = x.styled(x.sharedText(core.XMLInt(value, -1)), style)
	case kind == "b":
		cell.Text = boolCell(core.XMLTrue(value))
	case kind == "d":
		cell.Text = isoCell(value)
	case kind == "" || kind == "n":
		cell = x.writtenNumber(value, x.format(style))
		cell.Text = x.styled(plainText(cell.Text), style)
		if x.sink != nil && !cell.IsPercent { // a sink gets numbers without formats
			cell.IsPercent, cell.HasPercentSign = x.percentFormat(style)
		}
	default:
		cell.Text = x.styled(plainText(unescapeCell(value)), style)
	}

	cell.IsSum = x.yield != nil && sumsColumn(formula, column)
	cell.Link = linkBehind(cell.Text, formulaLink(formula))
	return cell, nil
}

const warnNoResults = "formulas without cached results were skipped; open the file in Excel or LibreOffice and save it again"

// cellAddress converts a reference such as "B7" to a zero-based row and column.
func cellAddress(ref string) (row, column int, ok bool) {
	i := 0
	for ; i < min(len(ref), 4) && ref[i]|0x20 >= 'a' && ref[i]|0x20 <= 'z'; i++ {
		column = column*26 + int(ref[i]|0x20-'a') + 1
	}
	row = core.XMLInt(ref[i:], 0)
	return row - 1, column - 1, row > 0 && column > 0
}

// parseRange converts a reference such as "B7:C9" or "B7".
func parseRange(ref string) (cells cellRange, ok bool) {
	first, last, _ := strings.Cut(ref, ":")
	top, left, _ := cellAddress(first)
	bottom, right, ok := cellAddress(cmp.Or(last, first))
	return cellRange{int32(top), int32(left), int32(bottom), int32(right)}, ok
}

func (x xlsxReader) comments(part string) error {
	var authors []string
	return x.job.Zip.EachElement(part, func(w *core.XMLWalk, e xml.StartElement) error {
		switch e.Name.Local {
		case "author":
			name, err := w.InnerText()
			return errors.Join(err, appendBounded(&authors, name))
		case "comment":
			row, column, _ := cellAddress(core.Attr(e, "ref"))
			return w.Children(func(xml.StartElement) error {
				text, err := cellRuns(w)
				return errors.Join(
					err,
					x.listedComment(row, column, authors, core.XMLInt(core.Attr(e, "authorId"), -1), text.text),
				)
			})
		}
		return nil
	})
}

// listedComment buffers a comment whose author is an index into authors. Threaded comments have a legacy copy
// here, with an id as its author and a notice for older Excel versions, and both are removed.
func (w *workbook) listedComment(row, column int, authors []string, by int, text string) error {
	author := ""
	if by >= 0 && by < len(authors) {
		author = authors[by]
	}
	if strings.HasPrefix(author, "tc={") {
		author = ""
		if _, thread, ok := strings.Cut(text, "linkid=870924"); ok {
			_, text, _ = strings.Cut(thread, ":")
			text = core.Collapse(cmp.Or(text, thread))
		}
	}
	return w.comment(row, column, author, text)
}
