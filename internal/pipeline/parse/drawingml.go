package parse

import (
	"cmp"
	"encoding/xml"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// drawingLine is the text of a paragraph of a slide, chart or diagram.
func drawingLine(p *xmlNode) string {
	var line officeLine
	for _, n := range p.children() {
		switch n.name() {
		case "r", "fld":
			line.add(officeSymbolsIn(n.at("t").content(), n.at("rPr", "sym").attr("typeface")), xmlInt(n.at("rPr").attr("baseline"), 0) > 0)
		case "br":
			line.WriteByte('\n')
		case "m":
			line.WriteString(mathJoin(n.all("oMath"), ommlText, "\n"))
		case "AlternateContent":
			line.WriteString(firstOf(drawingLine(n.at("Choice")), drawingLine(n.at("Fallback"))))
		}
	}
	return line.String()
}

// drawingText is all text in an element, on one line.
func drawingText(n *xmlNode) string { return collapse(mathJoin(n.all("p"), drawingLine, " ")) }

// graphic adds the chart, diagram or embedded file that e refers to.
func (o *officeReader) graphic(b *builder, rels map[string]relation, e xml.StartElement) error {
	id := ""
	for _, a := range e.Attr {
		if (a.Name.Local == "id" || a.Name.Local == "dm") && a.Name.Space != "" {
			id = a.Value
		}
	}
	part, what, add := rels[id].target, "a chart", o.chart
	switch e.Name.Local {
	case "chart":
	case "relIds":
		what, add = "a diagram", o.diagram
	default:
		return o.object(b, part, firstOf(attr(e, "ProgID"), attr(e, "progId")))
	}
	if !o.job.zip.has(part) {
		o.warn(what + " was skipped: it is not embedded in the file")
		return nil
	}
	root, err := o.job.zip.partTree(part)
	if err != nil {
		return o.excuse(what, err)
	}
	before := b.text.Len()
	if err := add(b, root, part); err != nil {
		return o.excuse(what, err)
	}
	return o.spend(b.text.Len() - before)
}

// diagram adds the texts of a SmartArt graphic, each followed by those that hang on it.
func (o *officeReader) diagram(b *builder, model *xmlNode, _ string) error {
	links := model.at("cxnLst").all("cxn")
	slices.SortStableFunc(links, func(x, y *xmlNode) int { return cmp.Compare(xmlInt(x.attr("srcOrd"), 0), xmlInt(y.attr("srcOrd"), 0)) })
	below := map[string][]string{}
	for _, l := range links {
		if kind := l.attr("type"); kind == "" || kind == "parOf" {
			below[l.attr("srcId")] = append(below[l.attr("srcId")], l.attr("parTransId"), l.attr("destId"), l.attr("sibTransId"))
		}
	}
	texts := map[string]string{}
	var roots, others []string
	for _, point := range model.at("ptLst").all("pt") {
		id := point.attr("modelId")
		if texts[id] = drawingText(point.at("t")); point.attr("type") == "doc" {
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
		if err := b.add(pipeline.BlockListItem, 0, texts[id]); err != nil {
			return err
		}
		slices.Reverse(below[id])
		waiting = append(waiting, below[id]...)
		delete(texts, id)
		delete(below, id)
	}
	return nil
}
