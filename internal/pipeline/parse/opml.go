package parse

import (
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// parseOPML makes a list of an outline, whose text is in attributes.
func (j *job) parseOPML(t decoded) (*pipeline.Parsed, error) {
	w, err := j.walkXMLText(t.text)
	if err != nil {
		return nil, err
	}
	w.dec.Strict = false // lists of feeds are known for their bare ampersands
	b, head := j.newBuilder(), map[string]string{}
	err = w.each(func(tok xml.Token) error {
		e, ok := tok.(xml.StartElement)
		if !ok {
			return nil
		}
		if e.Name.Local == "outline" {
			return b.opmlItem(e)
		}
		key := map[string]string{"title": "title", "ownerName": "author", "dateCreated": "created", "dateModified": "modified"}[e.Name.Local]
		if key == "" {
			return nil
		}
		value, err := w.feedValue(e)
		if setMeta(head, key, value.text); err != nil || key != "title" {
			return err
		}
		return b.heading(1, value.text)
	})
	if err != nil {
		return nil, err
	}
	out := b.doneText(typeXML, t, head["title"])
	out.Metadata = head
	return out, nil
}

func (b *builder) opmlItem(e xml.StartElement) error {
	var words []string
	for _, name := range []string{"text", "title", "description"} {
		if s := withoutHTMLTags(attr(e, name)); s != "" && !strings.Contains(strings.Join(words, " "), s) {
			words = append(words, s)
		}
	}
	// Outliners keep further columns in attributes of their own.
	const known = " text title description _note url htmlUrl xmlUrl type version language created isComment isBreakpoint "
	for _, a := range e.Attr {
		if name := a.Name.Local; a.Value != "" && !strings.HasPrefix(name, "_") && !strings.Contains(known, " "+name+" ") {
			words = append(words, name+": "+collapse(a.Value))
		}
	}
	if link := firstOf(attr(e, "url"), attr(e, "htmlUrl"), attr(e, "xmlUrl")); link != "" {
		words = append(words, link)
	}
	if err := b.add(pipeline.BlockListItem, 0, strings.Join(words, "; ")); err != nil {
		return err
	}
	return b.paragraph(attr(e, "_note"))
}
