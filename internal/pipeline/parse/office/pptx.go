package office

import (
	"cmp"
	"fmt"
	"image"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// pptxReader reads a presentation.
type pptxReader struct {
	*officeReader
	b       *core.Builder
	title   string
	size    *core.XMLNode         // of the slides
	authors map[string]string     // of comments, by id
	layouts map[string]pptxLayout // by part

	pictures core.Pictures

	rels   map[string]core.Relation // of the open slide
	layout pptxLayout
	labels map[*core.XMLNode]string // of its pictures
	notes  bool                     // the page of notes is being read
}

// ParsePPTX extracts the slides in the order of the show, each followed by its
// notes and comments. A slide is a page.
func ParsePPTX(j *core.Job) (*pipeline.Parsed, error) {
	p := &pptxReader{
		officeReader: newOfficeReader(j),
		b:            j.NewBuilder(),
		authors:      map[string]string{},
		layouts:      map[string]pptxLayout{},
	}
	if err := p.show(); err != nil {
		return nil, err
	}
	meta, err := j.Zip.Properties()
	if err := p.skipOnError("document metadata", err); err != nil {
		return nil, err
	}

	p.warnOfHiddenSlides()
	out := p.b.Done(core.TypePPTX)
	out.Metadata, out.Warnings, out.Title = meta, p.warnings, p.title
	// PowerPoint writes the title "PowerPoint Presentation" by default.
	if t := meta["title"]; t != "" && !strings.Contains(t, "PowerPoint") && t != "Slide 1" {
		out.Title = t
	}
	if err := p.pictures.ReadTexts(j, out); err != nil {
		return nil, err
	}
	p.pictures.AddFigures(out, j.Limits)
	return out, nil
}

func (p *pptxReader) show() error {
	a := p.job.Zip
	rels, err := a.Relations(a.Main)
	if err != nil {
		return err
	}
	slides, err := p.slides(rels)
	if err != nil {
		return err
	}
	for _, kind := range []string{"commentAuthors", "authors"} {
		list, err := a.PartTree(a.RelatedOr(rels, kind, ""))
		if err := p.skipOnError("the list of comment authors", err); err != nil {
			return err
		}
		for _, author := range list.Children() {
			p.authors[author.Attribute("id")] = author.Attribute("name")
		}
	}
	var failed error
	for i, part := range slides {
		if err := p.b.NextPage(); err != nil {
			return err
		}
		err := p.slide(part)
		if err := p.skipOnError(fmt.Sprintf("slide %d, or a part of it,", i+1), err); err != nil {
			return err
		}
		failed = cmp.Or(failed, err)
	}
	if len(p.b.Blocks) == 0 {
		return failed
	}
	return nil
}

// slides lists the slide parts in order. A missing part has an empty name.
func (p *pptxReader) slides(rels map[string]core.Relation) ([]string, error) {
	a := p.job.Zip
	root, err := a.PartTree(a.Main)
	p.size = root.At("sldSz")
	list := root.At("sldIdLst").All("sldId")
	parts := make([]string, len(list))
	for i, slide := range list {
		for _, at := range slide.Attr { // r:id, not the plain id beside it
			if at.Name.Local == "id" && at.Name.Space != "" && a.Has(rels[at.Value].Target) {
				parts[i] = rels[at.Value].Target
			}
		}
	}
	if len(parts) > p.job.Limits.Pages {
		return nil, core.TooManyPages(p.job.Limits)
	}
	return parts, err
}

func (p *pptxReader) slide(part string) error {
	if part == "" {
		return core.Failf(core.ReasonMalformed, "a slide is missing from the file")
	}
	p.notes = false
	if err := p.page(part); err != nil {
		return err
	}
	a, rels := p.job.Zip, p.rels
	if notes := a.RelatedOr(rels, "notesSlide", ""); notes != "" {
		p.notes = true
		if err := p.page(notes); err != nil {
			return err
		}
	}
	for _, part := range a.Related(rels, "comments") {
		list, err := a.PartTree(part)
		if err != nil {
			return err
		}
		if err := p.comments(list); err != nil {
			return err
		}
	}
	return nil
}

// page adds a slide or its notes. The title comes first, wherever it is among the shapes.
func (p *pptxReader) page(part string) (err error) {
	if p.rels, err = p.job.Zip.Relations(part); err != nil {
		return err
	}
	if p.layout, err = p.layoutOf(p.rels); err != nil {
		return err
	}
	root, err := p.job.Zip.PartTree(part)
	if err != nil {
		return err
	}
	if !core.XMLTrue(cmp.Or(root.Attribute("show"), "true")) {
		p.hiddenSlides = append(p.hiddenSlides, p.b.Page)
	}

	linked, first := slideText(root, p.rels), len(p.b.Blocks)
	defer func() { core.LinkPage(p.b.Text.String(), p.b.Blocks[first:], linked) }()

	for _, shape := range root.All("sp") {
		if holder := pptxPlaceholderType(shape); !p.notes && (holder == "title" || holder == "ctrTitle") {
			if text := drawingText(shape.At("txBody")); text != "" {
				shape.Kids, p.title = nil, cmp.Or(p.title, core.StripControl(text))
				if err := p.b.Heading(1, text); err != nil {
					return err
				}
			}
		}
	}
	p.labels = p.takeLabels(root)
	if err := p.shapes(root); err != nil || p.notes {
		return err
	}
	p.markBackgrounds(root)
	return p.skipOnError("the text of a layout", p.addInheritedText(root, p.rels, "slideLayout"))
}

// addInheritedText adds the text that a slide inherits from its layout and master, the first time that each is used.
func (p *pptxReader) addInheritedText(front *core.XMLNode, rels map[string]core.Relation, kind string) error {
	a := p.job.Zip
	part := a.RelatedOr(rels, kind, "")
	if show := front.Attribute("showMasterSp"); part == "" || show != "" && !core.XMLTrue(show) || !p.firstVisit(part) {
		return nil
	}
	root, err := a.PartTree(part)
	if err != nil {
		return err
	}
	texts := p.job.NewBuilder()
	for _, shape := range p.onSlide(root.At("cSld", "spTree")).All("sp") {
		if pptxPlaceholderType(shape) == "" && len(shape.All("fld")) == 0 {
			if err := texts.Paragraph(drawingText(shape)); err != nil {
				return err
			}
		}
	}
	if err := p.addMargin(p.b, texts); err != nil || kind == "slideMaster" {
		return err
	}
	if rels, err = a.Relations(part); err != nil {
		return err
	}
	return p.addInheritedText(root, rels, "slideMaster")
}

// onSlide removes the shapes that are outside of the slide's area, where templates keep color palettes and
// instructions.
func (p *pptxReader) onSlide(tree *core.XMLNode) *core.XMLNode {
	return &core.XMLNode{Kids: slices.DeleteFunc(tree.Children(), func(shape *core.XMLNode) bool {
		place := cmp.Or(shape.At("spPr", "xfrm"), shape.At("grpSpPr", "xfrm"))
		beside := func(axis string) bool {
			from := core.XMLInt(place.At("off").Attribute(axis), 0)
			size := core.XMLInt(place.At("ext").Attribute("c"+axis), 1)
			return from < 0 && from+size <= 0 || from >= core.XMLInt(p.size.Attribute("c"+axis), from+1)
		}
		return beside("x") || beside("y")
	})}
}

// pptxPlaceholderType is the type of the placeholder that a shape fills, "" if it fills none.
func pptxPlaceholderType(shape *core.XMLNode) string {
	if ph := shape.At("nvSpPr", "nvPr", "ph"); ph != nil {
		return cmp.Or(ph.Attribute("type"), "obj")
	}
	return ""
}

func (p *pptxReader) shapes(parent *core.XMLNode) error {
	children := parent.Children()
	if name := parent.LocalName(); !p.notes && (name == "spTree" || name == "grpSp") {
		children = inSlideOrder(children, p.describe)
	}

	for _, n := range children {
		var err error
		switch n.LocalName() {
		case "sp":
			err = p.shape(n)
		case "pic":
			err = p.picture(n)
		case "tbl":
			err = p.table(n)
		case "chart", "relIds", "oleObj":
			err = p.graphic(p.b, p.rels, n.StartElement)
		case "AlternateContent":
			err = p.shapes(cmp.Or(n.At("Choice"), n.At("Fallback")))
		default:
			err = p.shapes(n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describe returns the place and text of a shape, table or group for [inSlideOrder].
func (p *pptxReader) describe(shape *core.XMLNode) (place image.Rectangle, text string) {
	switch shape.LocalName() {
	case "grpSp":
		return boxOf(shape.At("grpSpPr", "xfrm"), "off", "ext"), drawingText(shape)
	case "graphicFrame":
		// The text of a chart or diagram is in another part. It counts as too long for a heading.
		unknown := strings.Repeat(" ", 2*maxColumnHeading)
		return boxOf(shape.At("xfrm"), "off", "ext"), cmp.Or(drawingText(shape), unknown)
	case "AlternateContent":
		return p.describe(shape.At("Choice", "sp"))
	}

	if slices.Contains([]string{"sldNum", "dt", "ftr", "hdr"}, pptxPlaceholderType(shape)) {
		return image.Rectangle{}, ""
	}
	return p.layout.placeOf(shape), drawingText(shape)
}

func (p *pptxReader) shape(shape *core.XMLNode) error {
	body, kind := shape.At("txBody"), pipeline.BlockListItem
	switch holder := pptxPlaceholderType(shape); {
	case holder == "sldNum" || holder == "dt" || holder == "sldImg":
		return nil
	case holder == "ftr" || holder == "hdr": // the same on every slide
		if text := drawingText(body); p.firstVisit("margin " + text) {
			return p.b.Paragraph(text)
		}
		return nil
	case holder == "" || p.notes:
		kind = pipeline.BlockParagraph
	case holder == "subTitle":
		return p.b.Heading(2, drawingText(body))
	}
	return pptxParagraphs(p.b, body, kind, p.layout.numbersOf(shape))
}

func (p *pptxReader) table(table *core.XMLNode) error {
	t := officeTable{styled: core.XMLTrue(table.At("tblPr").Attribute("firstRow"))}
	for _, row := range table.All("tr") {
		for column, cell := range row.All("tc") {
			if core.XMLTrue(cell.Attribute("hMerge")) || core.XMLTrue(cell.Attribute("vMerge")) {
				continue
			}
			c := officeCell{
				body:   p.job.NewBuilder(),
				column: column,
				across: core.XMLInt(cell.Attribute("gridSpan"), 1),
				down:   core.XMLInt(cell.Attribute("rowSpan"), 1),
				shaded: pptxShaded(cell),
			}
			for _, run := range cell.All("r") {
				c.emphasis.count(run.At("t").Content(), core.XMLTrue(run.At("rPr").Attribute("b")))
			}
			if err := pptxParagraphs(c.body, cell.At("txBody"), pipeline.BlockParagraph, pptxNumbers{}); err != nil {
				return err
			}
			t.add(c)
		}
		t.finishRow(false)
	}
	return t.addTo(p.b)
}

func pptxShaded(cell *core.XMLNode) bool {
	return slices.ContainsFunc(cell.At("tcPr", "solidFill").Children(), func(color *core.XMLNode) bool {
		isWhite := color.Val() == "bg1" || color.Val() == "lt1" || strings.EqualFold(color.Val(), "ffffff")
		return !isWhite || color.At("lumMod") != nil
	})
}

// comments adds legacy and modern comments, with their replies.
func (p *pptxReader) comments(list *core.XMLNode) error {
	for _, comment := range list.All("cm") {
		for _, c := range append([]*core.XMLNode{comment}, comment.All("reply")...) {
			if text := cmp.Or(c.At("text").Content(), drawingText(c.At("txBody"))); text != "" {
				if err := p.b.Paragraph(
					officeCommentLabel("Comment", p.authors[c.Attribute("authorId")]) + " " + text,
				); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
