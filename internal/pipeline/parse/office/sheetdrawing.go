package office

import (
	"encoding/xml"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// drawings adds the text boxes, charts, diagrams and embedded files of an XLSX or XLSB sheet.
func (w *workbook) drawings(rels map[string]core.Relation) error {
	a := w.job.Zip
	for _, part := range a.Related(rels, "drawing") {
		if !w.firstVisit(part) {
			continue
		}
		if err := w.skipOnError("a drawing", w.drawing(part)); err != nil {
			return err
		}
	}
	for _, part := range append(a.Related(rels, "package"), a.Related(rels, "oleObject")...) {
		if err := w.object(w.b, part, ""); err != nil {
			return err
		}
	}
	return nil
}

func (w *workbook) drawing(part string) error {
	rels, err := w.job.Zip.Relations(part)
	if err != nil {
		return err
	}
	return w.job.Zip.EachElement(part, func(walk *core.XMLWalk, e xml.StartElement) error {
		switch e.Name.Local {
		case "Fallback": // a notice to older programs
			return walk.Skip()
		case "chart", "relIds":
			return w.graphic(w.b, rels, e)
		case "blip":
			if w.job.In.Rows == nil {
				w.warnOfScanPart(rels[core.Attr(e, "embed")].Target)
			}
		case "cNvPr":
			return w.b.Paragraph(officeAltText(core.Attr(e, "descr")))
		case "p":
			p, err := walk.Tree(e)
			if err != nil {
				return err
			}
			return w.b.Paragraph(drawingLine(p))
		}
		return nil
	})
}
