package office

import (
	"cmp"
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

func (r *odfReader) blocks(w *core.XMLWalk, b *core.Builder, at odfListPosition) error {
	return w.Children(func(e xml.StartElement) error { return r.block(w, e, b, at) })
}

// aside reads a text box, note, header or footer.
func (r *odfReader) aside(w *core.XMLWalk, b *core.Builder) error {
	r.inside++
	err := r.blocks(w, b, odfListPosition{})
	r.inside--
	return err
}

func (r *odfReader) block(w *core.XMLWalk, e xml.StartElement, b *core.Builder, at odfListPosition) error {
	switch e.Name.Local {
	case "p", "h":
		return r.paragraph(w, e, b, at)
	case "list", "ordered-list", "unordered-list":
		return r.list(w, e, b, at)
	case "numbered-paragraph":
		return r.numbered(w, e, b)
	case "table", "sub-table":
		return r.table(w, e, b)
	case "annotation":
		return r.comment(w, "Comment")
	case "object", "object-ole":
		return r.embedded(w, e, b)
	case "desc":
		text, err := w.InnerText()
		if err != nil {
			return err
		}
		return b.Paragraph(officeAltText(text))
	case "tracked-changes": // holds what was deleted
		return w.Children(func(xml.StartElement) error {
			r.warn(warnOfficeChanges)
			return nil
		})
	case "section":
		if core.Attr(e, "display") == "none" || core.Attr(e, "is-hidden") == "true" {
			r.warn(warnOfficeHidden)
			return nil
		}
	case "frame":
		if class := core.Attr(e, "class"); class == "page-number" || class == "date-time" ||
			core.Attr(e, "placeholder") == "true" {
			return nil
		}
	case "forms":
		return r.forms(w)
	case "control":
		text := r.controls[core.Attr(e, "control")]
		if err := r.countText(len(text)); err != nil {
			return err
		}
		return b.Paragraph(text)
	case "image":
		if isInBody := r.mediaType != ""; isInBody {
			r.warnOfScanPart(core.Attr(e, "href"))
		}
	case "binary-data":
		return nil
	}
	return r.blocks(w, b, at)
}

// forms records the displayed values of form controls, which the text refers to by id.
func (r *odfReader) forms(w *core.XMLWalk) error {
	return w.Children(func(e xml.StartElement) error {
		text := core.Attr(e, "current-value")
		switch e.Name.Local {
		case "form":
			return r.forms(w)
		case "password", "hidden":
			return nil
		case "checkbox", "radio":
			text = "☐"
			if core.Attr(e, "current-state") == "checked" || core.Attr(e, "current-selected") == "true" {
				text = "☒"
			}
		}
		id := core.Attr(e, "id")
		r.controls[id] = strings.TrimSpace(text + " " + core.Attr(e, "label"))
		return r.countText(len(r.controls[id]) + officeCellCost)
	})
}

// odfParagraph is the state of the paragraph that is being read.
type odfParagraph struct {
	text  core.Line
	space bool          // the text ends in XML white space, of which runs are collapsed
	label string        // its list number, if the file stores it
	url   string        // of the open link
	after *core.Builder // frames that are anchored in it
}

func (r *odfReader) paragraph(w *core.XMLWalk, e xml.StartElement, b *core.Builder, at odfListPosition) error {
	style := r.styles.resolve("paragraph", core.Attr(e, "style-name"))
	label := r.label(e, style, at)
	p := &odfParagraph{after: r.job.NewBuilder(), space: true}
	if err := r.inlines(w, p, style); err != nil {
		return err
	}
	out := officeParagraph{
		text:  p.text.String(),
		links: p.text.Links(),
		label: label,
		style: style.name,
		list:  at.item != nil,
	}
	if strings.ContainsAny(p.label, "0123456789") || label != "" && p.label != "" {
		out.label = p.label
	}
	if e.Name.Local == "h" {
		out.level = odfLevelIndex(cmp.Or(core.Attr(e, "outline-level"), core.Attr(e, "level"))) + 1
	} else {
		out.level = headingName(style.name)
	}
	if err := r.countText(len(label)); err != nil {
		return err
	}
	if r.inside == 0 {
		r.title.consider(out)
	}
	if err := out.addTo(b); err != nil {
		return err
	}
	return b.Include(contentOf(p.after), 0)
}

func (r *odfReader) write(p *odfParagraph, style odfStyle, text string) error {
	if style.display == "none" {
		if core.HasText(text) {
			r.warn(warnOfficeHidden)
		}
		return nil
	}
	r.emphasis.count(text, style.weight == "bold" || core.XMLInt(style.weight, 0) >= 600)
	p.text.AddLinked(officeSymbolsIn(text, style.font), core.RunStyle{
		Raised: style.raised,
		Struck: style.strike != "" && style.strike != "none",
	}, p.url)
	p.space = false
	return r.countText(len(text))
}

func (r *odfReader) inlines(w *core.XMLWalk, p *odfParagraph, style odfStyle) error {
	return w.Mixed(func(e xml.StartElement) error { return r.inline(w, e, p, style) }, func(t xml.CharData) error {
		text, space := make([]byte, 0, len(t)), p.space
		for _, c := range t {
			if !core.IsSpaceByte(c) {
				text, space = append(text, c), false
			} else if !space {
				text, space = append(text, ' '), true
			}
		}
		err := r.write(p, style, string(text))
		p.space = space
		return err
	})
}

func (r *odfReader) inline(w *core.XMLWalk, e xml.StartElement, p *odfParagraph, style odfStyle) (err error) {
	const maxSpaces = 200
	switch e.Name.Local {
	case "s":
		return r.write(p, style, strings.Repeat(" ", min(max(core.XMLInt(core.Attr(e, "c"), 1), 1), maxSpaces)))
	case "tab", "tab-stop":
		return r.write(p, style, "\t")
	case "line-break":
		return r.write(p, style, "\n")
	case "a":
		defer func(outer string) { p.url = outer }(p.url)
		p.url = core.Attr(e, "href")
	case "span":
		style = r.styles.resolve("text", core.Attr(e, "style-name")).over(style)
	case "fieldmark", "fieldmark-start":
		n, err := w.Tree(e)
		if err != nil {
			return err
		}
		return r.write(p, style, odfFormValue(n))
	case "number":
		p.label, err = w.InnerText()
		return err
	case "note", "footnote", "endnote":
		return r.note(w, p, style)
	case "annotation":
		return r.comment(w, "Comment")
	case "page-number", "page-count":
		if r.inside > 0 {
			return nil // differs from page to page
		}
	case "hidden-text", "hidden-paragraph":
		if core.Attr(e, "is-hidden") == "true" {
			r.warn(warnOfficeHidden)
			return nil
		}
	case "ruby-text":
		r.warn(warnOfficeRuby)
		return nil
	case "script", "event-listeners", "title", "desc":
		if e.Name.Local != "title" || !strings.Contains(e.Name.Space, "text") { // text:title is a field
			return nil
		}
	}
	if strings.Contains(e.Name.Space, "draw") || strings.Contains(e.Name.Space, "dr3d") {
		return r.frame(w, e, p, style)
	}
	if core.Attr(e, "display") == "none" {
		return nil // a variable that is only set here
	}
	return r.inlines(w, p, style)
}

// odfFormValue returns the displayed value of a checkbox or drop-down field that was imported from Word.
func odfFormValue(field *core.XMLNode) string {
	var entries []string
	params := map[string]string{}
	for _, param := range field.Children() {
		if params[param.Attribute("name")] = param.Attribute("value"); param.Attribute("name") == "Dropdown_ListEntry" {
			entries = append(entries, param.Attribute("value"))
		}
	}
	switch chosen := core.XMLInt(params["Dropdown_Selected"], -1); {
	case params["Checkbox_Checked"] == "true":
		return "☒"
	case strings.HasSuffix(field.Attribute("type"), "FORMCHECKBOX"):
		return "☐"
	case chosen >= 0 && chosen < len(entries):
		return entries[chosen]
	}
	return ""
}

// frame reads a shape within a paragraph. A formula stays inline, and other content follows the paragraph.
func (r *odfReader) frame(w *core.XMLWalk, e xml.StartElement, p *odfParagraph, style odfStyle) error {
	body, formulas := r.job.NewBuilder(), r.formulas
	r.inside++
	err := r.block(w, e, body, odfListPosition{})
	r.inside--
	if err != nil {
		return err
	}
	if r.formulas > formulas && len(body.Blocks) == 1 {
		return r.write(p, style, body.Text.String())
	}
	return p.after.Include(contentOf(body), 0)
}

// note writes the mark of a footnote or endnote, and buffers its text.
func (r *odfReader) note(w *core.XMLWalk, p *odfParagraph, style odfStyle) error {
	mark, body := "", r.job.NewBuilder()
	err := w.Children(func(e xml.StartElement) (err error) {
		if strings.HasSuffix(e.Name.Local, "citation") {
			mark, err = w.InnerText()
			return err
		}
		return r.aside(w, body)
	})
	if err != nil {
		return err
	}
	mark = "[" + core.Collapse(mark) + "]"
	if err := note(r.notes, mark, body); err != nil {
		return err
	}
	return r.write(p, style, mark)
}

// comment buffers a comment, which is added with the notes.
func (r *odfReader) comment(w *core.XMLWalk, label string) error {
	author, body, emphasis := "", r.job.NewBuilder(), r.emphasis
	r.inside++
	err := w.Children(func(e xml.StartElement) (err error) {
		if e.Name.Local == "creator" {
			author, err = w.InnerText()
			return err
		}
		return r.block(w, e, body, odfListPosition{})
	})
	if r.inside, r.emphasis = r.inside-1, emphasis; err != nil {
		return err
	}
	return note(r.notes, officeCommentLabel(label, author), body)
}
