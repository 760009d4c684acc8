package parse

import "encoding/xml"

// drawings adds what lies on a sheet of an archive: text boxes, charts, diagrams and embedded files.
func (w *workbook) drawings(rels map[string]relation) error {
	a := w.job.zip
	for _, part := range a.related(rels, "drawing") {
		if !w.first(part) {
			continue
		}
		if err := w.excuse("a drawing", w.drawing(part)); err != nil {
			return err
		}
	}
	for _, part := range append(a.related(rels, "package"), a.related(rels, "oleObject")...) {
		if err := w.object(w.b, part, ""); err != nil {
			return err
		}
	}
	return nil
}

func (w *workbook) drawing(part string) error {
	rels, err := w.job.zip.relations(part)
	if err != nil {
		return err
	}
	return w.job.zip.eachToken(part, func(walk *xmlWalk, t xml.Token) error {
		e, _ := t.(xml.StartElement)
		switch e.Name.Local {
		case "Fallback": // a notice to older programs
			return walk.skip()
		case "chart", "relIds":
			return w.graphic(w.b, rels, e)
		case "cNvPr":
			return w.b.paragraph(officeAltText(attr(e, "descr")))
		case "p":
			p, err := walk.tree(e)
			if err != nil {
				return err
			}
			return w.b.paragraph(drawingLine(p))
		}
		return nil
	})
}
