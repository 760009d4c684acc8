package textdoc

import (
	"cmp"
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseOPML converts an OPML outline, whose text is in attributes, into a list.
func ParseOPML(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	w, err := j.WalkXMLText(t.Text)
	if err != nil {
		return nil, err
	}
	w.Dec.Strict = false // feed lists often have bare ampersands
	b, head := j.NewBuilder(), map[string]string{}
	err = w.Each(func(tok xml.Token) error {
		e, ok := tok.(xml.StartElement)
		if !ok {
			return nil
		}
		if e.Name.Local == "outline" {
			return opmlItem(b, e)
		}
		key := map[string]string{"title": "title", "ownerName": "author", "dateCreated": "created", "dateModified": "modified"}[e.Name.Local]
		if key == "" {
			return nil
		}
		value, err := FeedValue(w, e)
		core.SetMeta(head, key, value.Text)
		if err != nil || key != "title" {
			return err
		}
		return b.Heading(1, value.Text)
	})
	if err != nil {
		return nil, err
	}
	out := b.DoneText(core.TypeXML, t, head["title"])
	out.Metadata = head
	return out, nil
}

func opmlItem(b *core.Builder, e xml.StartElement) error {
	var words []string
	for _, name := range []string{"text", "title", "description"} {
		if s := withoutHTMLTags(core.Attr(e, name)); s != "" && !strings.Contains(strings.Join(words, " "), s) {
			words = append(words, s)
		}
	}
	// Outliners keep further columns in attributes of their own.
	const known = " text title description _note url htmlUrl xmlUrl type version language created isComment isBreakpoint "
	for _, a := range e.Attr {
		if name := a.Name.Local; a.Value != "" && !strings.HasPrefix(name, "_") &&
			!strings.Contains(known, " "+name+" ") {
			words = append(words, name+": "+core.Collapse(a.Value))
		}
	}
	if link := cmp.Or(core.Attr(e, "url"), core.Attr(e, "htmlUrl"), core.Attr(e, "xmlUrl")); link != "" {
		words = append(words, link)
	}
	if err := b.Add(pipeline.BlockListItem, 0, strings.Join(words, "; ")); err != nil {
		return err
	}
	return b.Paragraph(core.Attr(e, "_note"))
}
