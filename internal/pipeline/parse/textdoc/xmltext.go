package textdoc

import (
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseAnyXML reads XML of an unknown format. Each element that directly contains text becomes a paragraph,
// together with its children. Meaningful attributes follow their element's text, or form a paragraph of their
// own.
func ParseAnyXML(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	walk, err := j.WalkXMLText(t.Text)
	if err != nil {
		return nil, err
	}
	// A document with an external DTD may use entities that are not known here.
	walk.Dec.Strict = !strings.Contains(t.Text[:min(len(t.Text), core.SniffBytes)], "<!DOCTYPE")
	w := &xmlText{b: j.NewBuilder(), walk: walk}
	if err := walk.Each(w.token); err != nil {
		return nil, err
	}
	if err := w.flush(); err != nil {
		return nil, err
	}
	if w.encoded {
		t.Warnings = append(t.Warnings, "base64 data was skipped")
	}
	return w.b.DoneText(core.TypeXML, t, w.title), nil
}

// xmlText gathers the paragraphs of a document.
type xmlText struct {
	b       *core.Builder
	walk    *core.XMLWalk
	para    strings.Builder
	owner   int    // depth of the element whose text the paragraph is, 0 between paragraphs
	element string // the last element that started between paragraphs
	attrs   string // its attributes as text, until they are written
	drawing bool   // SVG, whose attributes are geometry
	encoded bool
	title   string
}

func (w *xmlText) token(tok xml.Token) error {
	switch tok := tok.(type) {
	case xml.StartElement:
		return w.start(tok)
	case xml.EndElement:
		switch {
		case w.owner > 0 && w.walk.Depth < w.owner && w.walk.Depth > 0 && isInlineXML(tok.Name.Local):
			w.owner = w.walk.Depth // the paragraph began with a word in bold
		case w.owner == 0 || w.walk.Depth < w.owner:
			return w.flush()
		case !isInlineXML(tok.Name.Local):
			w.para.WriteByte(' ')
		}
	case xml.CharData:
		return w.text(string(tok))
	}
	return nil
}

func (w *xmlText) start(e xml.StartElement) error {
	name := e.Name.Local
	w.drawing = w.drawing || name == "svg" && w.walk.Depth == 1
	if w.drawing && (name == "style" || name == "script" || name == "metadata") {
		return w.walk.Skip()
	}
	if w.owner > 0 {
		if !isInlineXML(name) {
			w.para.WriteByte(' ')
		}
		if attrText := w.attributes(
			e,
		); strings.Count(
			attrText,
			" ",
		) > 2*strings.Count(
			attrText,
			": ",
		) { // prose, not settings
			w.para.WriteString(" (" + attrText + ") ")
		}
		return nil
	}
	if isInlineXML(name) && w.attributes(e) == "" {
		return nil
	}
	err := w.flush()
	w.element, w.attrs = name, w.attributes(e)
	return err
}

func (w *xmlText) text(s string) error {
	if isBase64Text(s) {
		w.encoded = true
		return nil
	}
	if w.owner == 0 {
		if strings.TrimSpace(s) == "" {
			return nil
		}
		w.owner = w.walk.Depth
	}
	w.para.WriteString(s)
	if w.para.Len() > w.b.Job.Limits.TextBytes {
		return core.TextTooLarge(w.b.Job.Limits)
	}
	return nil
}

// attributes renders an element's attributes as "name: value; …", without technical ones such as namespaces.
func (w *xmlText) attributes(e xml.StartElement) string {
	var attrText []string
	for _, a := range e.Attr {
		switch name, value := a.Name.Local, core.Collapse(a.Value); {
		case value == "",
			a.Name.Space == "xmlns",
			isTechnicalNamespace(a.Name.Space),
			w.drawing && name != "aria-label":
		case isBase64Text(value) || strings.HasPrefix(value, "data:") && strings.Contains(value, ";base64,"):
			w.encoded = true
		case name != "xmlns" && name != "style" && (name != "version" || w.walk.Depth > 1):
			attrText = append(attrText, name+": "+value)
		}
	}
	return strings.Join(attrText, "; ")
}

func (w *xmlText) flush() error {
	text := core.Collapse(w.para.String())
	if w.element == "title" && w.title == "" {
		w.title = text
	}
	switch {
	case w.attrs == "":
	case text == "":
		text = w.element + " (" + w.attrs + ")"
	default:
		text += " (" + w.attrs + ")"
	}
	w.para.Reset()
	w.owner, w.element, w.attrs = 0, "", ""
	return w.b.Paragraph(text)
}

func isTechnicalNamespace(space string) bool {
	return space == "http://www.w3.org/XML/1998/namespace" || strings.HasSuffix(space, "/XMLSchema-instance")
}

// isInlineXML reports whether name is an inline formatting element in common XML formats.
func isInlineXML(name string) bool {
	switch name {
	case "em", "strong", "emphasis", "emph", "italic", "bold", "underline", "hi", "sub", "sup", "subscript",
		"superscript", "span", "literal":
		return true
	}
	return name == "b" || name == "i" || name == "u"
}

// isBase64Text reports whether s is Base64 data: long lines in that alphabet, with digits and both cases.
func isBase64Text(s string) bool {
	const minBytes, minLine = 200, 40
	if len(s) < minBytes {
		return false
	}
	size, words := 0, 0
	for word := range strings.FieldsSeq(s) {
		size, words = size+len(word), words+1
		if size < (words-1)*minLine ||
			strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=") != "" {
			return false
		}
	}
	return size >= minBytes && strings.ContainsAny(s, "0123456789") && strings.ToLower(s) != s &&
		strings.ToUpper(s) != s
}
