package office

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// sheetML reads Excel's XML Spreadsheet 2003.
type sheetML struct {
	*workbook
	walk   *core.XMLWalk
	meta   map[string]string
	byName map[string]int  // styles
	bold   map[string]bool // by style
}

// ParseSpreadsheetML reads a file whose root is the element Workbook of the namespace
// urn:schemas-microsoft-com:office:spreadsheet.
func ParseSpreadsheetML(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	s := &sheetML{
		workbook: newWorkbook(j),
		walk:     j.NewXMLWalk(strings.NewReader(t.Text)),
		meta:     map[string]string{},
		byName:   map[string]int{},
		bold:     map[string]bool{},
	}
	s.walk.Dec.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil } // decoded already
	s.styles = []cellStyle{{}}
	err := s.walk.Each(func(tok xml.Token) error {
		e, ok := tok.(xml.StartElement)
		if !ok {
			return nil
		}
		switch e.Name.Local {
		case "DocumentProperties":
			return s.walk.Children(s.property)
		case "Style":
			return s.style(e)
		case "Worksheet":
			return s.worksheet(e)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := s.done(core.TypeXML, s.meta)
	out.Charset, out.Warnings = t.Charset, append(t.Warnings, out.Warnings...)
	return out, nil
}

func (s *sheetML) property(e xml.StartElement) error {
	key := map[string]string{"Author": "author", "LastSaved": "modified"}[e.Name.Local]
	text, err := s.walk.InnerText()
	if key = cmp.Or(key, core.PropertyKey(strings.ToLower(e.Name.Local))); key != "" {
		core.SetMeta(s.meta, key, text)
	}
	return err
}

func (s *sheetML) style(e xml.StartElement) error {
	if len(s.byName) >= maxCodes-1 {
		return nil
	}
	name := core.Attr(e, "ID")
	s.byName[name] = s.byName[core.Attr(e, "Parent")]
	s.bold[name] = s.bold[core.Attr(e, "Parent")]
	return s.walk.Children(func(e xml.StartElement) error {
		if e.Name.Local == "Font" {
			s.bold[name] = core.XMLTrue(core.Attr(e, "Bold"))
		}
		if e.Name.Local == "NumberFormat" && len(s.styles) < maxCodes {
			id := len(s.styles)
			s.defineFormat(id, namedNumberFormat(core.Attr(e, "Format")))
			s.styles, s.byName[name] = append(s.styles, cellStyle{format: uint16(id)}), id
		}
		return nil
	})
}

// namedNumberFormat returns the format code of a named format such as "Percent". Date cells need no format,
// because their type identifies them.
func namedNumberFormat(name string) string {
	switch name {
	case "Percent":
		return "0.00%"
	case "Fixed":
		return "0.00"
	case "Standard", "Currency":
		return "#,##0.00"
	case "Euro Currency":
		return "€#,##0.00"
	case "Short Date", "Medium Date", "Long Date":
		return "y-m-d"
	case "General Date":
		return "y-m-d h:m"
	case "Short Time", "Medium Time", "Long Time":
		return "h:m:s"
	case "", "General Number", "Scientific", "Yes/No", "True/False", "On/Off":
		return "General"
	}
	return name
}

// worksheet reads a whole sheet before adding it, because its visibility is specified at its end.
func (s *sheetML) worksheet(sheet xml.StartElement) error {
	hidden := false
	err := s.walk.Children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "Table":
			return s.rows()
		case "AutoFilter":
			s.hasHeader = true
		case "WorksheetOptions":
			return s.walk.Children(func(e xml.StartElement) error {
				text, err := s.walk.InnerText()
				hidden = hidden || e.Name.Local == "Visible" && strings.Contains(text, "Hidden")
				return err
			})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.sheet(core.Attr(sheet, "Name"), hidden, func() error { return nil })
}

func (s *sheetML) rows() error {
	row, lastColumn := 0, 0
	return s.walk.Children(func(r xml.StartElement) error {
		isHidden, span := core.XMLTrue(core.Attr(r, "Hidden")), core.XMLInt(core.Attr(r, "Span"), 0)
		if r.Name.Local == "Column" {
			first := core.XMLInt(core.Attr(r, "Index"), lastColumn+1)
			lastColumn = first + span
			if isHidden {
				s.hiddenColumns.add(first-1, lastColumn-1)
			}
		}
		if r.Name.Local != "Row" {
			return nil
		}

		row = core.XMLInt(core.Attr(r, "Index"), row+1)
		if isHidden {
			s.hiddenRows.add(row-1, row-1+span)
		}

		column := 0
		err := s.walk.Children(func(c xml.StartElement) error {
			column = core.XMLInt(core.Attr(c, "Index"), column+1)
			err := s.cell(c, row-1, column-1, cmp.Or(core.Attr(c, "StyleID"), core.Attr(r, "StyleID")))
			across, down := core.XMLInt(core.Attr(c, "MergeAcross"), 0), core.XMLInt(core.Attr(c, "MergeDown"), 0)
			if err == nil && across+down > 0 {
				err = appendBounded(
					&s.merges,
					cellRange{int32(row - 1), int32(column - 1), int32(row - 1 + down), int32(column - 1 + across)},
				)
			}
			column += across
			return err
		})
		row += span
		return err
	})
}

func (s *sheetML) cell(c xml.StartElement, row, column int, style string) error {
	valued := false
	err := s.walk.Children(func(e xml.StartElement) error {
		text, err := s.walk.InnerText()
		cell := core.Cell{Text: text}
		switch kind := core.Attr(e, "Type"); {
		case e.Name.Local == "Comment":
			return errors.Join(err, s.comment(row, column, core.Attr(e, "Author"), text))
		case e.Name.Local != "Data":
			return err
		case kind == "Number":
			cell = s.writtenNumber(text, s.format(s.byName[style]))
		case kind == "DateTime":
			cell.Text = isoCell(text)
		case kind == "Boolean":
			cell.Text = boolCell(core.XMLTrue(text))
		}
		valued = true
		return errors.Join(err, s.put(row, column, cell, core.Emphasis{Bold: s.bold[style]}))
	})
	if !valued && core.Attr(c, "Formula") != "" {
		s.warn(warnNoResults)
	}
	return err
}
