package office

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// flatPackage builds a ZIP package from the parts of an Office file that was saved as one XML file, so that the
// normal reader can parse it.
type flatPackage struct {
	data  bytes.Buffer
	zip   *zip.Writer
	types strings.Builder
	parts int
}

func (p *flatPackage) add(j *core.Job, name, mediaType, content string) error {
	p.parts++
	if p.parts > j.Limits.ArchiveEntries {
		return core.Failf(core.ReasonArchiveTooLarge, "the file has more than %d parts", j.Limits.ArchiveEntries)
	}
	if p.zip == nil {
		p.zip = zip.NewWriter(&p.data)
	}
	fmt.Fprintf(&p.types, `<Override PartName="%s" ContentType="%s"/>`,
		html.EscapeString(name), html.EscapeString(mediaType))
	w, err := p.zip.CreateHeader(&zip.FileHeader{Name: strings.TrimPrefix(name, "/"), Method: zip.Store})
	if err == nil {
		_, err = io.WriteString(w, content)
	}
	if err != nil {
		return core.Fail(core.ReasonMalformed, "a part of the file could not be read", err)
	}
	return nil
}

func (p *flatPackage) parse(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	types := `<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types">` + p.types.String() + `</Types>`
	if err := p.add(j, "[Content_Types].xml", "", types); err != nil {
		return nil, err
	}
	if err := p.zip.Close(); err != nil {
		return nil, core.Fail(core.ReasonMalformed, "the parts of the file could not be read", err)
	}
	out, err := j.ParseEmbedded("", "", p.data.Bytes())
	if err != nil {
		return nil, err
	}
	out.MediaType, out.Charset, out.Warnings = core.TypeXML, t.Charset, append(t.Warnings, out.Warnings...)
	return out, nil
}

// ParseFlatOPC reads what Word and PowerPoint save as "XML Document" and "XML Presentation".
func ParseFlatOPC(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	w, err := j.WalkXMLText(t.Text)
	if err != nil {
		return nil, err
	}
	var p flatPackage
	var name, mediaType string
	err = w.Each(func(tok xml.Token) error {
		e, _ := tok.(xml.StartElement)
		if e.Name.Local == "part" {
			name, mediaType = core.Attr(e, "name"), core.Attr(e, "contentType")
		}
		if e.Name.Local != "xmlData" && e.Name.Local != "binaryData" {
			return nil
		}
		start := w.Dec.InputOffset()
		if err := w.Skip(); err != nil {
			return err
		}
		content := t.Text[start:w.Dec.InputOffset()]
		content = content[:max(0, strings.LastIndex(content, "</"))]
		if e.Name.Local == "binaryData" {
			data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(content), ""))
			if err != nil {
				t.Warnings = append(t.Warnings, fmt.Sprintf("the part %.100s is corrupt and was skipped", name))
			}
			content = string(data)
		}
		return p.add(j, name, mediaType, content)
	})
	if err != nil {
		return nil, err
	}
	return p.parse(j, t)
}

// ParseWordML reads Word 2003 XML, the predecessor of the XML in DOCX.
func ParseWordML(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	walk, err := j.WalkXMLText(t.Text)
	if err != nil {
		return nil, err
	}
	w := &wordML{walk: walk, meta: map[string]string{}}
	if err := walk.Each(w.token); err != nil {
		return nil, err
	}
	const (
		space = ` xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main">`
		kind  = "application/vnd.openxmlformats-officedocument.wordprocessingml."
		rel   = `<Relationships><Relationship Id="a" Type="http://schemas.openxmlformats.org/officeDocument/2006/relationships/%s" Target="%s"/></Relationships>`
	)
	var p flatPackage
	for _, part := range [][3]string{
		{"/_rels/.rels", "", fmt.Sprintf(rel, "officeDocument", "word/document.xml")},
		{"/word/_rels/document.xml.rels", "", fmt.Sprintf(rel, "styles", "styles.xml")},
		{"/word/document.xml", kind + "document.main+xml", "<w:document" + space + "<w:body>" + w.body.String() + w.notes.String() + "</w:body></w:document>"},
		{"/word/styles.xml", kind + "styles+xml", "<w:styles" + space + w.styles.String() + "</w:styles>"},
	} {
		if err := p.add(j, part[0], part[1], part[2]); err != nil {
			return nil, err
		}
	}
	out, err := p.parse(j, t)
	if err != nil {
		return nil, err
	}
	out.Metadata, out.Title = w.meta, cmp.Or(w.meta["title"], out.Title)
	return out, nil
}

// wordML translates Word 2003 XML into the elements of DOCX.
type wordML struct {
	walk                *core.XMLWalk
	body, notes, styles strings.Builder
	meta                map[string]string
	label               string // the paragraph's list number, pending until its properties end
}

func (w *wordML) token(tok xml.Token) error {
	e, _ := tok.(xml.StartElement)
	switch name := e.Name.Local; name {
	case "body":
		return w.copy(&w.body)
	case "styles":
		return w.copy(&w.styles)
	case "Title", "Subject", "Author", "Keywords", "Description", "Created":
		value, err := textdoc.FeedValue(w.walk, e)
		core.SetMeta(w.meta, strings.ToLower(name), value.Text)
		return err
	}
	return nil
}

// copy writes the content of the element that has just begun.
func (w *wordML) copy(to *strings.Builder) error {
	for level := w.walk.Depth; ; {
		tok, err := w.walk.Next()
		if err != nil || w.walk.Depth < level {
			return err
		}
		switch tok := tok.(type) {
		case xml.StartElement:
			err = w.start(to, tok)
		case xml.EndElement:
			if name := wordMLName(tok.Name); name != "" {
				to.WriteString("</w:" + name + ">")
			}
			if tok.Name.Local == "pPr" && w.label != "" {
				to.WriteString("<w:r><w:t>" + html.EscapeString(w.label) + " </w:t></w:r>")
				w.label = ""
			}
		case xml.CharData:
			to.WriteString(core.EscapedText(tok))
		}
		if err != nil {
			return err
		}
		if int64(to.Len()) > w.walk.Job.Limits.WholeBytes {
			return core.TextTooLarge(w.walk.Job.Limits)
		}
	}
}

func (w *wordML) start(to *strings.Builder, e xml.StartElement) error {
	switch name := e.Name.Local; {
	case name == "binData" || name == "fldData" || name == "annotation" && core.Attr(e, "type") == "Word.Deletion":
		return w.walk.Skip()
	case name == "footnote" || name == "endnote" || name == "hdr" || name == "ftr" || name == "annotation" && core.Attr(e, "type") == "Word.Comment":
		var note strings.Builder
		err := w.copy(&note)
		w.notes.WriteString(note.String())
		return err
	case name == "t" && to != &w.styles && strings.ContainsAny(core.Attr(e, "val"), "0123456789.)"): // the list number that Word displayed
		w.label = core.Attr(e, "val")
	}
	if name := wordMLName(e.Name); name != "" {
		to.WriteString("<w:" + name)
		for _, a := range e.Attr {
			if a.Name.Space == e.Name.Space {
				to.WriteString(" w:" + a.Name.Local + `="` + html.EscapeString(a.Value) + `"`)
			}
		}
		to.WriteByte('>')
	}
	return nil
}

// wordMLName returns the DOCX name of an element, or "" if it is from another namespace.
func wordMLName(name xml.Name) string {
	if !strings.HasSuffix(name.Space, "/wordml") {
		return ""
	}
	switch name.Local {
	case "vmerge":
		return "vMerge"
	case "hmerge":
		return "hMerge"
	case "listPr":
		return "numPr"
	case "ilfo":
		return "numId"
	case "hlink":
		return "hyperlink"
	}
	return name.Local
}
