package parse

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// parseXML hands a document to the reader of its vocabulary, which its outermost element tells.
func (j *job) parseXML(t decoded) (*pipeline.Parsed, error) {
	if looksLikeHTML(foldHead([]byte(t.text[:min(len(t.text), sniffBytes)]))) {
		return j.parseHTML(t)
	}
	t.text = withoutXMLDeclaration(t.text)
	out, err := j.xmlReader(t.text)(t)
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		return nil, fail(ReasonMalformed, fmt.Sprintf("the XML is not well-formed at line %d: %.100s", syntax.Line, syntax.Msg), syntax)
	}
	return out, err
}

func (j *job) xmlReader(text string) func(decoded) (*pipeline.Parsed, error) {
	switch root := xmlRoot(text); {
	case root.Local == "rss", root.Local == "feed" && (root.Space == "" || strings.Contains(strings.ToLower(root.Space), "atom")),
		root.Local == "RDF" && isRDFFeed(text):
		return j.parseFeed
	case root.Local == "opml":
		return j.parseOPML
	case root.Local == "html":
		return j.parseHTML
	case root.Local == "document" && strings.Contains(root.Space, ":opendocument:"):
		return j.parseFlatODF
	case root.Local == "Workbook" && strings.HasSuffix(root.Space, ":office:spreadsheet"):
		return j.parseSpreadsheetML
	case root.Local == "wordDocument":
		return j.parseWordML
	case root.Local == "package" && strings.HasSuffix(root.Space, "/xmlPackage"):
		return j.parseFlatOPC
	}
	return j.parseAnyXML
}

// withoutXMLDeclaration drops the declaration, and keeps its lines. The text is decoded, and a decoder
// that saw the charset's name would decode it again.
func withoutXMLDeclaration(text string) string {
	at := strings.Index(text[:min(len(text), sniffBytes)], "<?xml")
	if at < 0 || len(text) <= at+5 || !isSpaceByte(text[at+5]) || strings.Contains(text[:at], "<![CDATA[") {
		return text
	}
	declaration, rest, ok := strings.Cut(text[at:], "?>")
	if !ok {
		return text
	}
	return text[:at] + strings.Repeat("\n", strings.Count(declaration, "\n")) + rest
}

// xmlRoot is the name of the outermost element, empty if none is found.
func xmlRoot(text string) xml.Name {
	dec := xml.NewDecoder(io.LimitReader(strings.NewReader(text), 1<<20))
	dec.Strict = false
	for {
		tok, err := dec.Token()
		if err != nil {
			return xml.Name{}
		}
		if e, ok := tok.(xml.StartElement); ok {
			return e.Name
		}
	}
}

// walkXMLText walks a decoded document, and knows the entities that it declares as plain text. One
// that is made of others or lies in another file stays as it is written.
func (j *job) walkXMLText(text string) (*xmlWalk, error) {
	w := j.newXMLWalk(strings.NewReader(text))
	w.dec.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	head := text[:min(len(text), sniffBytes)]
	if !strings.Contains(head, "<!ENTITY") {
		return w, nil
	}
	entities := map[string]string{}
	for _, m := range regexp.MustCompile(`<!ENTITY\s+([^\s%]+)\s+(?:"([^"]*)"|'([^']*)'|SYSTEM|PUBLIC)`).FindAllStringSubmatch(head, -1) {
		entities[m[1]] = firstOf(xmlEntityText(m[2]+m[3]), "&"+m[1]+";")
	}
	size := 0
	for piece := range strings.SplitSeq(text, "&") {
		name, _, _ := strings.Cut(piece, ";")
		if size += len(entities[name]); size > j.lim.TextBytes {
			return nil, textTooLarge(j.lim)
		}
	}
	for name, value := range xml.HTMLEntity {
		entities[name] = firstOf(entities[name], value)
	}
	w.dec.Entity = entities
	return w, nil
}

// xmlEntityText is the text of an entity's value, without its tags.
func xmlEntityText(value string) string {
	dec := xml.NewDecoder(strings.NewReader(value))
	dec.Strict, dec.Entity = false, xml.HTMLEntity
	var text strings.Builder
	for tok, err := dec.Token(); err == nil; tok, err = dec.Token() {
		if data, ok := tok.(xml.CharData); ok {
			text.Write(data)
		}
	}
	return text.String()
}

// escapedText writes character data again, for XML or HTML.
func escapedText(data xml.CharData) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ReplaceAll(string(data), "&", "&amp;"), "<", "&lt;"), "]]>", "]]&gt;")
}

// doneText makes the result of a text format whose text was built.
func (b *builder) doneText(mediaType string, t decoded, title string) *pipeline.Parsed {
	out := b.done(mediaType)
	out.Charset, out.Warnings = t.charset, t.warnings
	out.Title = collapse(stripControl(strings.ToValidUTF8(title, "\uFFFD")))
	return out
}
