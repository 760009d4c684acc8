package office

import (
	"cmp"
	"encoding/xml"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// docxParagraph is the state of the paragraph that is being read.
type docxParagraph struct {
	text   core.Line
	props  *core.XMLNode
	format docxFormat
	run    docxFormat    // of the open run
	font   string        // of the open run
	url    string        // of the open hyperlink or simple field
	after  *core.Builder // text boxes, charts and objects anchored in it, which follow it
}

// docxField is an open complex field. Its instruction comes first and is skipped; its result is the visible
// text.
type docxField struct {
	result bool // the result is being read
	mute   bool // the field is nested in the instruction of another

	code string // the instruction
	url  string // that the result links to
}

func (d *docxReader) muted() bool {
	n := len(d.fields)
	return n > 0 && (d.fields[n-1].mute || !d.fields[n-1].result)
}

func (d *docxReader) paragraph(w *core.XMLWalk, b *core.Builder) error {
	p := &docxParagraph{format: d.styles.paragraphFormat(nil), after: d.job.NewBuilder()}
	p.text.WriteString(d.carried)
	d.carried = ""
	if err := d.inlines(w, p); err != nil {
		return err
	}
	return d.endParagraph(p, b)
}

func (d *docxReader) endParagraph(p *docxParagraph, b *core.Builder) error {
	if section := p.props.At("sectPr"); section != nil {
		d.endSection(section)
	}
	if n := len(d.fields); n > 0 { // an unterminated field must not hide the rest of the document
		d.fields[n-1] = docxField{result: true}
	}
	const maxCarried = 16 << 10 // a longer text is not copied from paragraph to paragraph
	if p.continuesInNext() && p.text.Len() < maxCarried {
		d.carried = p.text.String()
		return b.Include(contentOf(p.after), 0)
	}
	out := officeParagraph{
		text:  p.text.String(),
		links: p.text.Links(),
		label: d.numbering.next(p.format, d.styles.ofParagraph(p.props)),
		style: p.format.name,
		level: p.format.headingLevel(),
		list:  p.format.list != "" && p.format.list != "0",
	}
	if err := d.countText(len(out.label)); err != nil {
		return err
	}
	if d.inside == 0 {
		d.title.consider(out)
	}
	if err := out.addTo(b); err != nil {
		return err
	}
	d.figures.noteStyle(b, out)
	return b.Include(contentOf(p.after), 0)
}

// continuesInNext reports whether the paragraph continues in the next one: its paragraph mark is deleted or
// hidden, or it is a drop cap.
func (p *docxParagraph) continuesInNext() bool {
	mark, drop := p.props.At("rPr"), p.props.At("framePr").Attribute("dropCap")
	hidden := p.text.Len() == 0 && mark.At("vanish").On()
	return mark.At("del") != nil || mark.At("moveFrom") != nil || hidden || drop == "drop" || drop == "margin"
}

func (d *docxReader) write(p *docxParagraph, text string) error {
	switch {
	case d.muted():
		return nil
	case p.run.hidden == "true":
		if strings.TrimSpace(text) != "" {
			d.warn(warnOfficeHidden)
		}
		return nil
	}
	d.emphasis.count(text, p.run.bold == "true")

	url := p.url
	for _, f := range d.fields[max(0, len(d.fields)-maxLinkNesting):] {
		url = cmp.Or(f.url, url)
	}
	p.text.AddLinked(text, core.RunStyle{
		Raised:  p.run.position == "superscript",
		Lowered: p.run.position == "subscript",
		Struck:  p.run.struck == "true",
	}, url)
	return d.countText(len(text))
}

func (d *docxReader) inlines(w *core.XMLWalk, p *docxParagraph) error {
	return w.Children(func(e xml.StartElement) error { return d.inline(w, e, p) })
}

func (d *docxReader) inline(w *core.XMLWalk, e xml.StartElement, p *docxParagraph) error {
	switch e.Name.Local {
	case "r":
		p.run, p.font = docxFormat{bold: p.format.bold, hidden: p.format.hidden, struck: p.format.struck}, ""
		err := d.inlines(w, p)
		p.run = docxFormat{}
		return err
	case "t":
		text, err := w.InnerText()
		if err != nil {
			return err
		}
		return d.write(p, officeSymbolsIn(text, p.font))
	case "hyperlink", "fldSimple":
		defer func(outer string) { p.url = outer }(p.url)
		target := withFragment(d.rels[core.Attr(e, "id")].URL, core.Attr(e, "anchor"))
		p.url = cmp.Or(target, fieldURL(core.Attr(e, "instr")), p.url)
	case "instrText":
		code, err := w.InnerText()
		if n := len(d.fields); n > 0 && len(d.fields[n-1].code) < maxLinkCode {
			d.fields[n-1].code += code
		}
		return err
	case "pPr", "rPr", "fldChar", "oMath":
		n, err := w.Tree(e)
		if err != nil {
			return err
		}
		return d.detail(n, p)
	case "del", "moveFrom":
		d.warn(warnOfficeChanges)
		return nil
	case "rt": // ruby text, which would split the word that it annotates
		d.warn(warnOfficeRuby)
		return nil
	case "sdtPr", "sdtEndPr":
		return nil
	case "AlternateContent":
		return d.alternatives(w, func() error { return d.inlines(w, p) })
	case "drawing", "pict", "object":
		d.figures.startDrawing(e)
		return d.drawing(w, p)
	case "p":
		return d.paragraph(w, p.after)
	case "tbl":
		return d.table(w, p.after)
	case "altChunk":
		return d.chunk(p.after, core.Attr(e, "id"))
	case "subDoc":
		d.warn("a subdocument was skipped: it is not embedded in the file")
	}
	if text := d.specialText(e, p); text != "" {
		return d.write(p, text)
	}
	return d.inlines(w, p)
}

// specialText returns the text of an element that represents a character or mark, such as a tab or a note reference.
func (d *docxReader) specialText(e xml.StartElement, p *docxParagraph) string {
	switch e.Name.Local {
	case "tab", "ptab":
		if code := strings.Contains(p.format.name, "code"); code ||
			p.text.Len() > 0 && !strings.HasSuffix(p.text.String(), "\t") {
			return "\t"
		}
	case "br", "cr":
		return "\n"
	case "noBreakHyphen":
		return "-"
	case "sym":
		if code, err := strconv.ParseUint(core.Attr(e, "char"), 16, 16); err == nil {
			return officeSymbol(core.Attr(e, "font"), rune(code))
		}
	case "footnoteReference", "endnoteReference":
		if !core.XMLTrue(core.Attr(e, "customMarkFollows")) {
			return d.mark(strings.TrimSuffix(e.Name.Local, "Reference"), core.Attr(e, "id"))
		}
	}
	return ""
}

// detail handles an element that was loaded as a tree: properties, a formula or a field character.
func (d *docxReader) detail(n *core.XMLNode, p *docxParagraph) error {
	switch n.LocalName() {
	case "pPr":
		p.props, p.format = n, d.styles.paragraphFormat(n)
	case "rPr":
		own := d.styles.resolve(docxFormatOf(nil, n), n.At("rStyle").Val())
		p.run.bold, p.run.hidden = cmp.Or(own.bold, p.run.bold), cmp.Or(own.hidden, p.run.hidden)
		p.run.position, p.run.struck = own.position, cmp.Or(own.struck, p.run.struck)
		p.font = n.At("rFonts").Attribute("ascii")
	case "oMath":
		return d.write(p, ommlText(n))
	case "fldChar":
		return d.field(n, p)
	}
	return nil
}

func (d *docxReader) field(n *core.XMLNode, p *docxParagraph) error {
	switch kind, open := n.Attribute("fldCharType"), len(d.fields); {
	case kind == "begin":
		if open >= d.job.Limits.Depth*100 {
			return core.TooDeep(d.job.Limits)
		}
		err := d.write(p, docxFormValue(n.At("ffData")))
		d.fields = append(d.fields, docxField{mute: d.muted()})
		return err
	case kind == "separate" && open > 0:
		d.fields[open-1].result = true
		d.fields[open-1].url = fieldURL(d.fields[open-1].code)
	case kind == "end" && open > 0:
		d.fields = d.fields[:open-1]
	}
	return nil
}

// docxFormValue returns the displayed value of a checkbox or drop-down field. These fields have no result.
func docxFormValue(form *core.XMLNode) string {
	if box := form.At("checkBox"); box != nil {
		if cmp.Or(box.At("checked"), box.At("default")).On() {
			return "☒"
		}
		return "☐"
	}
	list := form.At("ddList")
	entries, chosen := list.All("listEntry"), core.XMLInt(cmp.Or(list.At("result"), list.At("default")).Val(), 0)
	if chosen >= 0 && chosen < len(entries) {
		return entries[chosen].Val()
	}
	return ""
}

// drawing extracts the text of DrawingML and VML shapes, and of the charts and objects that they refer to.
func (d *docxReader) drawing(w *core.XMLWalk, p *docxParagraph) error {
	return w.Children(func(e xml.StartElement) error {
		d.notePicture(e)

		text := ""
		switch e.Name.Local {
		case "txbxContent":
			return d.aside(w, p.after)
		case "AlternateContent":
			return d.alternatives(w, func() error { return d.drawing(w, p) })
		case "chart", "relIds", "OLEObject", "objectEmbed":
			before := d.textBytes
			err := d.graphic(p.after, d.rels, e)
			d.textBytes = max(d.textBytes, before+1) // even if empty, or the fallback notice would be read
			return err
		case "docPr":
			return p.after.Paragraph(officeAltText(core.Attr(e, "descr")))
		case "textpath": // WordArt and watermarks
			text = core.Attr(e, "string")
		case "txBody":
			n, err := w.Tree(e)
			if err != nil {
				return err
			}
			text = drawingText(n)
		default:
			return d.drawing(w, p)
		}
		if err := d.countText(len(text)); err != nil {
			return err
		}
		return p.after.Paragraph(text)
	})
}
