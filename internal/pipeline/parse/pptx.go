package parse

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// pptxReader reads a presentation.
type pptxReader struct {
	*officeReader
	b       *builder
	title   string
	size    *xmlNode              // of the slides
	authors map[string]string     // of comments, by id
	layouts map[string]pptxLayout // by part

	rels   map[string]relation // of the open slide
	layout pptxLayout
	notes  bool // the page of notes is being read
}

// parsePPTX extracts the slides in the order of the show, each followed by its
// notes and comments. A slide is a page.
func (j *job) parsePPTX() (*pipeline.Parsed, error) {
	p := &pptxReader{officeReader: j.newOfficeReader(), b: j.newBuilder(), authors: map[string]string{}, layouts: map[string]pptxLayout{}}
	if err := p.show(); err != nil {
		return nil, err
	}
	meta, err := j.zip.coreProperties()
	if err := p.excuse("document metadata", err); err != nil {
		return nil, err
	}
	out := p.b.done(typePPTX)
	out.Metadata, out.Warnings, out.Title = meta, p.warnings, p.title
	// "PowerPoint Presentation" is what the program writes when nobody did.
	if t := meta["title"]; t != "" && !strings.Contains(t, "PowerPoint") && t != "Slide 1" {
		out.Title = t
	}
	return out, nil
}

func (p *pptxReader) show() error {
	a := p.job.zip
	rels, err := a.relations(a.main)
	if err != nil {
		return err
	}
	slides, err := p.slides(rels)
	if err != nil {
		return err
	}
	for _, kind := range []string{"commentAuthors", "authors"} {
		list, err := a.partTree(a.relatedOr(rels, kind, ""))
		if err := p.excuse("the list of comment authors", err); err != nil {
			return err
		}
		for _, author := range list.children() {
			p.authors[author.attr("id")] = author.attr("name")
		}
	}
	var failed error
	for i, part := range slides {
		if err := p.b.nextPage(); err != nil {
			return err
		}
		err := p.slide(part)
		if err := p.excuse(fmt.Sprintf("slide %d, or a part of it,", i+1), err); err != nil {
			return err
		}
		failed = orDefault(failed, err)
	}
	if len(p.b.blocks) == 0 {
		return failed
	}
	return nil
}

// slides lists the slide parts in order; one that is missing has no name.
func (p *pptxReader) slides(rels map[string]relation) ([]string, error) {
	a := p.job.zip
	root, err := a.partTree(a.main)
	p.size = root.at("sldSz")
	list := root.at("sldIdLst").all("sldId")
	parts := make([]string, len(list))
	for i, slide := range list {
		for _, at := range slide.Attr { // r:id, not the plain id beside it
			if at.Name.Local == "id" && at.Name.Space != "" && a.has(rels[at.Value].target) {
				parts[i] = rels[at.Value].target
			}
		}
	}
	if len(parts) > p.job.lim.Pages {
		return nil, tooManyPages(p.job.lim)
	}
	return parts, err
}

func (p *pptxReader) slide(part string) error {
	if part == "" {
		return failf(ReasonMalformed, "a slide is missing from the file")
	}
	p.notes = false
	if err := p.page(part); err != nil {
		return err
	}
	a, rels := p.job.zip, p.rels
	if notes := a.relatedOr(rels, "notesSlide", ""); notes != "" {
		p.notes = true
		if err := p.page(notes); err != nil {
			return err
		}
	}
	for _, part := range a.related(rels, "comments") {
		list, err := a.partTree(part)
		if err != nil {
			return err
		}
		if err := p.comments(list); err != nil {
			return err
		}
	}
	return nil
}

// page adds a slide or its notes. The title comes first, wherever it lies among the shapes.
func (p *pptxReader) page(part string) (err error) {
	if p.rels, err = p.job.zip.relations(part); err != nil {
		return err
	}
	if p.layout, err = p.layoutOf(p.rels); err != nil {
		return err
	}
	root, err := p.job.zip.partTree(part)
	if err != nil {
		return err
	}
	for _, shape := range root.all("sp") {
		if holder := pptxHolder(shape); !p.notes && (holder == "title" || holder == "ctrTitle") {
			if text := drawingText(shape.at("txBody")); text != "" {
				shape.kids, p.title = nil, firstOf(p.title, stripControl(text))
				if err := p.b.heading(1, text); err != nil {
					return err
				}
			}
		}
	}
	if err := p.shapes(root); err != nil || p.notes {
		return err
	}
	return p.excuse("the text of a layout", p.backdrop(root, p.rels, "slideLayout"))
}

// backdrop adds, once, the text that a slide shows of its layout, and that of its master.
func (p *pptxReader) backdrop(front *xmlNode, rels map[string]relation, kind string) error {
	a := p.job.zip
	part := a.relatedOr(rels, kind, "")
	if show := front.attr("showMasterSp"); part == "" || show != "" && !xmlTrue(show) || !p.first(part) {
		return nil
	}
	root, err := a.partTree(part)
	if err != nil {
		return err
	}
	texts := p.job.newBuilder()
	for _, shape := range p.onSlide(root.at("cSld", "spTree")).all("sp") {
		if pptxHolder(shape) == "" && len(shape.all("fld")) == 0 {
			if err := texts.paragraph(drawingText(shape)); err != nil {
				return err
			}
		}
	}
	if err := p.margin(p.b, texts); err != nil || kind == "slideMaster" {
		return err
	}
	if rels, err = a.relations(part); err != nil {
		return err
	}
	return p.backdrop(root, rels, "slideMaster")
}

// onSlide takes away the shapes that lie beside the slide, where templates keep their palettes and
// advice.
func (p *pptxReader) onSlide(tree *xmlNode) *xmlNode {
	return &xmlNode{kids: slices.DeleteFunc(tree.children(), func(shape *xmlNode) bool {
		place := orDefault(shape.at("spPr", "xfrm"), shape.at("grpSpPr", "xfrm"))
		beside := func(axis string) bool {
			from, size := xmlInt(place.at("off").attr(axis), 0), xmlInt(place.at("ext").attr("c"+axis), 1)
			return from < 0 && from+size <= 0 || from >= xmlInt(p.size.attr("c"+axis), from+1)
		}
		return beside("x") || beside("y")
	})}
}

// pptxHolder is the type of the placeholder that a shape fills, "" if it fills none.
func pptxHolder(shape *xmlNode) string {
	if ph := shape.at("nvSpPr", "nvPr", "ph"); ph != nil {
		return firstOf(ph.attr("type"), "obj")
	}
	return ""
}

func (p *pptxReader) shapes(parent *xmlNode) error {
	for _, n := range parent.children() {
		var err error
		switch n.name() {
		case "sp":
			err = p.shape(n)
		case "pic":
			err = p.b.paragraph(officeAltText(n.at("nvPicPr", "cNvPr").attr("descr")))
		case "tbl":
			err = p.table(n)
		case "chart", "relIds", "oleObj":
			err = p.graphic(p.b, p.rels, n.StartElement)
		case "AlternateContent":
			err = p.shapes(orDefault(n.at("Choice"), n.at("Fallback")))
		default:
			err = p.shapes(n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *pptxReader) shape(shape *xmlNode) error {
	body, kind := shape.at("txBody"), pipeline.BlockListItem
	switch holder := pptxHolder(shape); {
	case holder == "sldNum" || holder == "dt" || holder == "sldImg":
		return nil
	case holder == "ftr" || holder == "hdr": // the same on every slide
		if text := drawingText(body); p.first("margin " + text) {
			return p.b.paragraph(text)
		}
		return nil
	case holder == "" || p.notes:
		kind = pipeline.BlockParagraph
	case holder == "subTitle":
		return p.b.heading(2, drawingText(body))
	}
	return pptxParagraphs(p.b, body, kind, p.layout.numbersOf(shape))
}

func (p *pptxReader) table(table *xmlNode) error {
	t := officeTable{styled: xmlTrue(table.at("tblPr").attr("firstRow"))}
	for _, row := range table.all("tr") {
		for column, cell := range row.all("tc") {
			if xmlTrue(cell.attr("hMerge")) || xmlTrue(cell.attr("vMerge")) {
				continue
			}
			c := officeCell{body: p.job.newBuilder(), column: column, across: xmlInt(cell.attr("gridSpan"), 1), down: xmlInt(cell.attr("rowSpan"), 1)}
			for _, run := range cell.all("r") {
				c.stress.count(run.at("t").content(), xmlTrue(run.at("rPr").attr("b")))
			}
			if err := pptxParagraphs(c.body, cell.at("txBody"), pipeline.BlockParagraph, pptxNumbers{}); err != nil {
				return err
			}
			t.add(c)
		}
		t.finishRow(false)
	}
	return t.addTo(p.b)
}

// comments adds those of either generation, with their replies.
func (p *pptxReader) comments(list *xmlNode) error {
	for _, comment := range list.all("cm") {
		for _, c := range append([]*xmlNode{comment}, comment.all("reply")...) {
			if text := firstOf(c.at("text").content(), drawingText(c.at("txBody"))); text != "" {
				if err := p.b.paragraph(officeCommentLabel("Comment", p.authors[c.attr("authorId")]) + " " + text); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
