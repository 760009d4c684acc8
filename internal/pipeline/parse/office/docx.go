package office

import (
	"cmp"
	"encoding/xml"
	"strconv"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// docxReader reads a Word document.
type docxReader struct {
	*officeReader
	styles    docxStyles
	numbering docxNumbering
	title     officeTitle
	figures   docxFigures
	rels      map[string]core.Relation // relationships of the current part

	marks   map[string]string // reference marks of the notes, by kind and id
	counts  map[string]int    // number of referenced notes, by kind
	margins []docxHeaderFooter
	section map[string]docxHeaderFooter // headers and footers that the next section inherits

	fields    []docxField
	carried   string // text that continues in the next paragraph
	emphasis  boldCount
	cellProps *core.XMLNode // properties of the current cell
	inside    int           // number of open text boxes, notes, headers and footers
}

// docxHeaderFooter is a header or footer of a section.
type docxHeaderFooter struct{ part, pages string }

// ParseDOCX extracts the body of a Word document, then its notes, comments, headers and footers.
func ParseDOCX(j *core.Job) (*pipeline.Parsed, error) {
	d := &docxReader{
		officeReader: newOfficeReader(j),
		styles:       docxStyles{},
		marks:        map[string]string{},
		counts:       map[string]int{},
		section:      map[string]docxHeaderFooter{},
	}
	d.numbering = docxNumbering{
		styles:      d.styles,
		definitions: map[string]*docxListDefinition{},
		lists:       map[string]*docxList{},
	}
	b := j.NewBuilder()
	if err := d.document(b); err != nil {
		return nil, err
	}
	meta, err := j.Zip.Properties()
	if err := d.skipOnError("document metadata", err); err != nil {
		return nil, err
	}
	out := b.Done(core.TypeDOCX)
	out.Metadata, out.Warnings = meta, d.warnings
	out.Title = cmp.Or(meta["title"], d.title.styled, d.title.heading)
	if err := d.figures.ReadTexts(j, out); err != nil {
		return nil, err
	}
	d.figures.AddFigures(out, j.Limits)
	return out, nil
}

func (d *docxReader) document(b *core.Builder) error {
	a := d.job.Zip
	rels, err := a.Relations(a.Main)
	if err != nil {
		return err
	}
	side := func(kind, what string, root func(*core.XMLWalk, xml.StartElement) error) error {
		return d.skipOnError(what, d.part(a.RelatedOr(rels, kind, core.Resolve(a.Main, kind+".xml")), root))
	}
	if err := side("styles", "style information for headings and lists", d.styles.read); err != nil {
		return err
	}
	if err := side("numbering", "list numbering", d.numbering.read); err != nil {
		return err
	}
	d.figures.body = b
	if err := d.part(a.Main, func(w *core.XMLWalk, _ xml.StartElement) error { return d.story(w, b) }); err != nil {
		return err
	}
	d.figures.body = nil
	d.inside++
	for _, kind := range []string{"footnotes", "endnotes", "comments"} {
		if err := side(
			kind,
			"the text of the "+kind,
			func(w *core.XMLWalk, _ xml.StartElement) error { return d.notes(w, b) },
		); err != nil {
			return err
		}
	}
	settings, err := a.PartTree(a.RelatedOr(rels, "settings", ""))
	if err := d.skipOnError("the even-page header, if any,", err); err != nil {
		return err
	}
	return d.addHeadersAndFooters(b, settings.At("evenAndOddHeaders").On())
}

// part loads a part's relationships, and walks the part. An empty name is ignored.
func (d *docxReader) part(name string, root func(*core.XMLWalk, xml.StartElement) error) (err error) {
	if name == "" {
		return nil
	}
	if d.rels, err = d.job.Zip.Relations(name); err != nil {
		return err
	}
	return d.job.Zip.WalkPart(name, root)
}

// story reads a self-contained run of blocks: the body, a cell, a text box, a note, a header or a footer.
func (d *docxReader) story(w *core.XMLWalk, b *core.Builder) error {
	if err := d.blocks(w, b); err != nil {
		return err
	}
	rest := d.carried
	d.carried = ""
	return b.Paragraph(rest)
}

// aside reads a story that is independent of the surrounding paragraph and its open fields.
func (d *docxReader) aside(w *core.XMLWalk, b *core.Builder) error {
	fields, carried := d.fields, d.carried
	d.fields, d.carried = nil, ""
	d.inside++
	err := d.story(w, b)
	d.inside--
	d.fields, d.carried = fields, carried
	return err
}

func (d *docxReader) blocks(w *core.XMLWalk, b *core.Builder) error {
	return w.Children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "p":
			defer d.figures.place(b, len(b.Blocks))
			return d.paragraph(w, b)
		case "tbl":
			defer d.figures.place(b, len(b.Blocks))
			return d.table(w, b)
		case "altChunk":
			return d.chunk(b, core.Attr(e, "id"))
		case "AlternateContent":
			return d.alternatives(w, func() error { return d.blocks(w, b) })
		case "tcPr":
			n, err := w.Tree(e)
			d.cellProps = n
			return err
		case "sectPr":
			n, err := w.Tree(e)
			if err == nil {
				d.endSection(n)
			}
			return err
		case "del", "moveFrom":
			d.warn(warnOfficeChanges)
			return nil
		case "r", "oMath", "oMathPara": // outside of a paragraph, as some programs write them
			p := &docxParagraph{after: d.job.NewBuilder()}
			if err := d.inline(w, e, p); err != nil {
				return err
			}
			return d.endParagraph(p, b)
		}
		return d.blocks(w, b)
	})
}

// alternatives reads the branches of an AlternateContent element until one of them yields text.
func (d *docxReader) alternatives(w *core.XMLWalk, read func() error) error {
	before := d.textBytes
	return w.Children(func(xml.StartElement) error {
		if d.textBytes > before {
			return nil
		}
		return read()
	})
}

// chunk adds an altChunk: content in another format, which Word converts when it opens the document.
func (d *docxReader) chunk(b *core.Builder, id string) error {
	part := d.rels[id].Target
	mediaType, err := d.job.Zip.ContentType(part)
	if err := d.skipOnError("the type of an embedded body", err); err != nil {
		return err
	}
	p, err := d.inner("an embedded body", part, mediaType)
	if p == nil || err != nil {
		return err
	}
	return b.Include(p, 0)
}

// mark returns the reference mark of a footnote or endnote. Notes are numbered in order of first reference.
func (d *docxReader) mark(kind, id string) string {
	key := kind + id
	if d.marks[key] == "" {
		d.counts[kind]++
		number := strconv.Itoa(d.counts[kind])
		if kind == "endnote" {
			number = core.ListNumeral(d.counts[kind], "lowerRoman")
		}
		d.marks[key] = "[" + number + "]"
	}
	return d.marks[key]
}

// notes adds the footnotes, endnotes or comments of a part.
func (d *docxReader) notes(w *core.XMLWalk, b *core.Builder) error {
	return w.Children(func(e xml.StartElement) error {
		if kind := core.Attr(e, "type"); kind != "" && kind != "normal" {
			return nil // a separator line, not a note
		}
		body := d.job.NewBuilder()
		if err := d.aside(w, body); err != nil {
			return err
		}
		if e.Name.Local == "comment" {
			return note(b, officeCommentLabel("Comment", core.Attr(e, "author")), body)
		}
		return note(b, d.marks[e.Name.Local+core.Attr(e, "id")], body)
	})
}

// endSection records the headers and footers that a section displays. The file may also contain unused ones.
func (d *docxReader) endSection(section *core.XMLNode) {
	for _, kind := range []string{"headerReference", "footerReference"} {
		for _, ref := range section.Children() {
			if pages := cmp.Or(ref.Attribute("type"), "default"); ref.LocalName() == kind {
				d.section[kind+pages] = docxHeaderFooter{d.rels[ref.Attribute("id")].Target, pages}
			}
		}
		for _, pages := range []string{"first", "default", "odd", "even"} {
			m := d.section[kind+pages]
			if d.job.Zip.Has(m.part) && (pages != "first" || section.At("titlePg").On()) &&
				d.firstVisit(pages+" "+m.part) {
				d.margins = append(d.margins, m)
			}
		}
	}
}

// addHeadersAndFooters adds the text of the headers and footers, without duplicates.
func (d *docxReader) addHeadersAndFooters(b *core.Builder, even bool) error {
	for _, m := range d.margins {
		if m.pages == "even" && !even {
			continue
		}
		body := d.job.NewBuilder()
		err := d.part(m.part, func(w *core.XMLWalk, _ xml.StartElement) error { return d.aside(w, body) })
		if err := d.skipOnError("a header or footer", err); err != nil {
			return err
		}
		if err := d.addMargin(b, body); err != nil {
			return err
		}
	}
	return nil
}
