package parse

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// flatPackage packs the parts of an office file that was saved as one XML file, so that the reader of
// packages reads it.
type flatPackage struct {
	data  bytes.Buffer
	zip   *zip.Writer
	types strings.Builder
	parts int
}

func (p *flatPackage) add(j *job, name, mediaType, content string) error {
	if p.parts++; p.parts > j.lim.ArchiveEntries {
		return failf(ReasonArchiveTooLarge, "the file has more than %d parts", j.lim.ArchiveEntries)
	}
	if p.zip == nil {
		p.zip = zip.NewWriter(&p.data)
	}
	fmt.Fprintf(&p.types, `<Override PartName="%s" ContentType="%s"/>`, html.EscapeString(name), html.EscapeString(mediaType))
	w, err := p.zip.CreateHeader(&zip.FileHeader{Name: strings.TrimPrefix(name, "/"), Method: zip.Store})
	if err == nil {
		_, err = io.WriteString(w, content)
	}
	if err != nil {
		return fail(ReasonMalformed, "a part of the file could not be read", err)
	}
	return nil
}

func (p *flatPackage) parse(j *job, t decoded) (*pipeline.Parsed, error) {
	types := `<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types">` + p.types.String() + `</Types>`
	if err := p.add(j, "[Content_Types].xml", "", types); err != nil {
		return nil, err
	}
	if err := p.zip.Close(); err != nil {
		return nil, fail(ReasonMalformed, "the parts of the file could not be read", err)
	}
	out, err := j.parseInside("", "", p.data.Bytes())
	if err != nil {
		return nil, err
	}
	out.MediaType, out.Charset, out.Warnings = typeXML, t.charset, append(t.warnings, out.Warnings...)
	return out, nil
}

// parseFlatOPC reads what Word and PowerPoint save as "XML Document" and "XML Presentation".
func (j *job) parseFlatOPC(t decoded) (*pipeline.Parsed, error) {
	w, err := j.walkXMLText(t.text)
	if err != nil {
		return nil, err
	}
	var p flatPackage
	var name, mediaType string
	err = w.each(func(tok xml.Token) error {
		e, _ := tok.(xml.StartElement)
		if e.Name.Local == "part" {
			name, mediaType = attr(e, "name"), attr(e, "contentType")
		}
		if e.Name.Local != "xmlData" && e.Name.Local != "binaryData" {
			return nil
		}
		start := w.dec.InputOffset()
		if err := w.skip(); err != nil {
			return err
		}
		content := t.text[start:w.dec.InputOffset()]
		content = content[:max(0, strings.LastIndex(content, "</"))]
		if e.Name.Local == "binaryData" {
			data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(content), ""))
			if err != nil {
				t.warnings = append(t.warnings, fmt.Sprintf("the part %.100s is corrupt and was skipped", name))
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

// parseWordML reads the XML of Word 2003, of which that of docx is a later version.
func (j *job) parseWordML(t decoded) (*pipeline.Parsed, error) {
	walk, err := j.walkXMLText(t.text)
	if err != nil {
		return nil, err
	}
	w := &wordML{walk: walk, meta: map[string]string{}}
	if err := walk.each(w.token); err != nil {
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
	out.Metadata, out.Title = w.meta, firstOf(w.meta["title"], out.Title)
	return out, nil
}

// wordML writes a document of Word 2003 again in the words of docx.
type wordML struct {
	walk                *xmlWalk
	body, notes, styles strings.Builder
	meta                map[string]string
	label               string // the number of the paragraph, until its properties end
}

func (w *wordML) token(tok xml.Token) error {
	e, _ := tok.(xml.StartElement)
	switch name := e.Name.Local; name {
	case "body":
		return w.copy(&w.body)
	case "styles":
		return w.copy(&w.styles)
	case "Title", "Subject", "Author", "Keywords", "Description", "Created":
		value, err := w.walk.feedValue(e)
		setMeta(w.meta, strings.ToLower(name), value.text)
		return err
	}
	return nil
}

// copy writes the content of the element that has just begun.
func (w *wordML) copy(to *strings.Builder) error {
	for level := w.walk.depth; ; {
		tok, err := w.walk.next()
		if err != nil || w.walk.depth < level {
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
			to.WriteString(escapedText(tok))
		}
		if err != nil {
			return err
		}
		if int64(to.Len()) > w.walk.job.lim.WholeBytes {
			return textTooLarge(w.walk.job.lim)
		}
	}
}

func (w *wordML) start(to *strings.Builder, e xml.StartElement) error {
	switch name := e.Name.Local; {
	case name == "binData" || name == "fldData" || name == "annotation" && attr(e, "type") == "Word.Deletion":
		return w.walk.skip()
	case name == "footnote" || name == "endnote" || name == "hdr" || name == "ftr" || name == "annotation" && attr(e, "type") == "Word.Comment":
		var note strings.Builder
		err := w.copy(&note)
		w.notes.WriteString(note.String())
		return err
	case name == "t" && to != &w.styles && strings.ContainsAny(attr(e, "val"), "0123456789.)"): // the number as Word has shown it
		w.label = attr(e, "val")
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

// wordMLName is what docx calls an element, "" for one of another vocabulary.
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
