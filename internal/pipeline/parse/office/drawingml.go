package office

import (
	"cmp"
	"encoding/xml"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// drawingLine is the text of a paragraph of a slide, chart or diagram.
func drawingLine(p *core.XMLNode) string {
	var line core.Line
	for _, n := range p.Children() {
		switch n.LocalName() {
		case "r", "fld":
			shift, strike := core.XMLInt(n.At("rPr").Attribute("baseline"), 0), n.At("rPr").Attribute("strike")
			line.Add(officeSymbolsIn(n.At("t").Content(), n.At("rPr", "sym").Attribute("typeface")),
				core.RunStyle{
					Raised:  shift > 0,
					Lowered: shift < 0,
					Struck:  strike == "sngStrike" || strike == "dblStrike",
				})
		case "br":
			line.Add("\n", core.RunStyle{})
		case "m":
			line.WriteString(mathJoin(n.All("oMath"), ommlText, "\n"))
		case "AlternateContent":
			line.WriteString(cmp.Or(drawingLine(n.At("Choice")), drawingLine(n.At("Fallback"))))
		}
	}
	return line.String()
}

// drawingText is all text in an element, on one line.
func drawingText(n *core.XMLNode) string {
	return core.Collapse(mathJoin(n.All("p"), drawingLine, " "))
}

// graphic adds the chart, diagram or embedded file that e refers to.
func (o *officeReader) graphic(b *core.Builder, rels map[string]core.Relation, e xml.StartElement) error {
	id := ""
	for _, a := range e.Attr {
		if (a.Name.Local == "id" || a.Name.Local == "dm") && a.Name.Space != "" {
			id = a.Value
		}
	}
	part, what, add := rels[id].Target, "a chart", o.chart
	switch e.Name.Local {
	case "chart":
	case "relIds":
		what, add = "a diagram", o.diagram
	default:
		return o.object(b, part, cmp.Or(core.Attr(e, "ProgID"), core.Attr(e, "progId")))
	}
	if !o.job.Zip.Has(part) {
		o.warn(what + " was skipped: it is not embedded in the file")
		return nil
	}
	root, err := o.job.Zip.PartTree(part)
	if err != nil {
		return o.skipOnError(what, err)
	}
	before := b.Text.Len()
	if err := add(b, root, part); err != nil {
		return o.skipOnError(what, err)
	}
	return o.countText(b.Text.Len() - before)
}

// diagram adds the texts of a SmartArt graphic, each followed by those of its child nodes.
func (o *officeReader) diagram(b *core.Builder, model *core.XMLNode, _ string) error {
	links := model.At("cxnLst").All("cxn")
	slices.SortStableFunc(links, func(x, y *core.XMLNode) int {
		return cmp.Compare(core.XMLInt(x.Attribute("srcOrd"), 0), core.XMLInt(y.Attribute("srcOrd"), 0))
	})
	below := map[string][]string{}
	for _, l := range links {
		if kind := l.Attribute("type"); kind == "" || kind == "parOf" {
			below[l.Attribute("srcId")] = append(
				below[l.Attribute("srcId")],
				l.Attribute("parTransId"),
				l.Attribute("destId"),
				l.Attribute("sibTransId"),
			)
		}
	}
	texts := map[string]string{}
	var roots, others []string
	for _, point := range model.At("ptLst").All("pt") {
		id := point.Attribute("modelId")
		if texts[id] = drawingText(point.At("t")); point.Attribute("type") == "doc" {
			roots = append(roots, id)
		} else {
			others = append(others, id)
		}
	}
	waiting := slices.Concat(roots, others)
	slices.Reverse(waiting)
	for len(waiting) > 0 {
		id := waiting[len(waiting)-1]
		waiting = waiting[:len(waiting)-1]
		if err := b.Add(pipeline.BlockListItem, 0, texts[id]); err != nil {
			return err
		}
		slices.Reverse(below[id])
		waiting = append(waiting, below[id]...)
		delete(texts, id)
		delete(below, id)
	}
	return nil
}
