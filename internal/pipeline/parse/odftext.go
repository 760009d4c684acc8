package parse

import (
	"encoding/xml"
	"strings"
)

func (r *odfReader) blocks(w *xmlWalk, b *builder, at odfPlace) error {
	return w.children(func(e xml.StartElement) error { return r.block(w, e, b, at) })
}

// aside reads a box, note or margin.
func (r *odfReader) aside(w *xmlWalk, b *builder) error {
	r.inside++
	err := r.blocks(w, b, odfPlace{})
	r.inside--
	return err
}

func (r *odfReader) block(w *xmlWalk, e xml.StartElement, b *builder, at odfPlace) error {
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
		text, err := w.innerText()
		if err != nil {
			return err
		}
		return b.paragraph(officeAltText(text))
	case "tracked-changes": // holds what was deleted
		return w.children(func(xml.StartElement) error {
			r.warn(warnOfficeChanges)
			return nil
		})
	case "section":
		if attr(e, "display") == "none" || attr(e, "is-hidden") == "true" {
			r.warn(warnOfficeHidden)
			return nil
		}
	case "frame":
		if class := attr(e, "class"); class == "page-number" || class == "date-time" || attr(e, "placeholder") == "true" {
			return nil
		}
	case "forms":
		return r.forms(w)
	case "control":
		text := r.controls[attr(e, "control")]
		if err := r.spend(len(text)); err != nil {
			return err
		}
		return b.paragraph(text)
	case "binary-data":
		return nil
	}
	return r.blocks(w, b, at)
}

// forms notes what the controls of forms show; the text refers to them by id.
func (r *odfReader) forms(w *xmlWalk) error {
	return w.children(func(e xml.StartElement) error {
		text := attr(e, "current-value")
		switch e.Name.Local {
		case "form":
			return r.forms(w)
		case "password", "hidden":
			return nil
		case "checkbox", "radio":
			text = "☐"
			if attr(e, "current-state") == "checked" || attr(e, "current-selected") == "true" {
				text = "☒"
			}
		}
		id := attr(e, "id")
		r.controls[id] = strings.TrimSpace(text + " " + attr(e, "label"))
		return r.spend(len(r.controls[id]) + officeCellCost)
	})
}

// odfParagraph is a paragraph while it is read.
type odfParagraph struct {
	text  officeLine
	space bool     // the text ends in white space of the XML, of which a run counts once
	label string   // its number, where the file stores it
	after *builder // frames that are anchored in it
}

func (r *odfReader) paragraph(w *xmlWalk, e xml.StartElement, b *builder, at odfPlace) error {
	style := r.styles.resolve("paragraph", attr(e, "style-name"))
	label := r.label(e, style, at)
	p := &odfParagraph{after: r.job.newBuilder(), space: true}
	if err := r.inlines(w, p, style); err != nil {
		return err
	}
	out := officeParagraph{text: p.text.String(), label: label, style: style.name, list: at.item != nil}
	if strings.ContainsAny(p.label, "0123456789") || label != "" && p.label != "" {
		out.label = p.label
	}
	if e.Name.Local == "h" {
		out.level = odfLevelIndex(firstOf(attr(e, "outline-level"), attr(e, "level"))) + 1
	} else {
		out.level = headingName(style.name)
	}
	if err := r.spend(len(label)); err != nil {
		return err
	}
	if r.inside == 0 {
		r.title.offer(out)
	}
	if err := out.addTo(b); err != nil {
		return err
	}
	return b.include(p.after.gathered(), 0)
}

func (r *odfReader) write(p *odfParagraph, style odfStyle, text string) error {
	if style.display == "none" {
		if hasText(text) {
			r.warn(warnOfficeHidden)
		}
		return nil
	}
	r.stress.count(text, style.weight == "bold" || xmlInt(style.weight, 0) >= 600)
	p.text.add(officeSymbolsIn(text, style.font), style.raised)
	p.space = false
	return r.spend(len(text))
}

func (r *odfReader) inlines(w *xmlWalk, p *odfParagraph, style odfStyle) error {
	return w.mixed(func(e xml.StartElement) error { return r.inline(w, e, p, style) }, func(t xml.CharData) error {
		text, space := make([]byte, 0, len(t)), p.space
		for _, c := range t {
			if !isSpaceByte(c) {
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

func (r *odfReader) inline(w *xmlWalk, e xml.StartElement, p *odfParagraph, style odfStyle) (err error) {
	const mostSpaces = 200
	switch e.Name.Local {
	case "s":
		return r.write(p, style, strings.Repeat(" ", min(max(xmlInt(attr(e, "c"), 1), 1), mostSpaces)))
	case "tab", "tab-stop":
		return r.write(p, style, "\t")
	case "line-break":
		return r.write(p, style, "\n")
	case "span":
		style = r.styles.resolve("text", attr(e, "style-name")).over(style)
	case "fieldmark", "fieldmark-start":
		n, err := w.tree(e)
		if err != nil {
			return err
		}
		return r.write(p, style, odfFormValue(n))
	case "number":
		p.label, err = w.innerText()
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
		if attr(e, "is-hidden") == "true" {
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
	if attr(e, "display") == "none" {
		return nil // a variable that is only set here
	}
	return r.inlines(w, p, style)
}

// odfFormValue is what a check box or a list to choose from shows, of a form that came from Word.
func odfFormValue(field *xmlNode) string {
	var entries []string
	params := map[string]string{}
	for _, param := range field.children() {
		if params[param.attr("name")] = param.attr("value"); param.attr("name") == "Dropdown_ListEntry" {
			entries = append(entries, param.attr("value"))
		}
	}
	switch chosen := xmlInt(params["Dropdown_Selected"], -1); {
	case params["Checkbox_Checked"] == "true":
		return "☒"
	case strings.HasSuffix(field.attr("type"), "FORMCHECKBOX"):
		return "☐"
	case chosen >= 0 && chosen < len(entries):
		return entries[chosen]
	}
	return ""
}

// frame reads a shape in a paragraph. A formula stays in its sentence, all else follows the
// paragraph.
func (r *odfReader) frame(w *xmlWalk, e xml.StartElement, p *odfParagraph, style odfStyle) error {
	body, formulas := r.job.newBuilder(), r.formulas
	r.inside++
	err := r.block(w, e, body, odfPlace{})
	if r.inside--; err != nil {
		return err
	}
	if r.formulas > formulas && len(body.blocks) == 1 {
		return r.write(p, style, body.text.String())
	}
	return p.after.include(body.gathered(), 0)
}

// note leaves the mark of a foot- or endnote in the text.
func (r *odfReader) note(w *xmlWalk, p *odfParagraph, style odfStyle) error {
	mark, body := "", r.job.newBuilder()
	err := w.children(func(e xml.StartElement) (err error) {
		if strings.HasSuffix(e.Name.Local, "citation") {
			mark, err = w.innerText()
			return err
		}
		return r.aside(w, body)
	})
	if err != nil {
		return err
	}
	mark = "[" + collapse(mark) + "]"
	if err := r.notes.note(mark, body); err != nil {
		return err
	}
	return r.write(p, style, mark)
}

// comment keeps a comment for the end.
func (r *odfReader) comment(w *xmlWalk, label string) error {
	author, body, stress := "", r.job.newBuilder(), r.stress
	r.inside++
	err := w.children(func(e xml.StartElement) (err error) {
		if e.Name.Local == "creator" {
			author, err = w.innerText()
			return err
		}
		return r.block(w, e, body, odfPlace{})
	})
	if r.inside, r.stress = r.inside-1, stress; err != nil {
		return err
	}
	return r.notes.note(officeCommentLabel(label, author), body)
}
