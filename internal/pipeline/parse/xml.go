package parse

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
	"granary.dev/granary/internal/pipeline/parse/office"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// parseXML dispatches an XML document to a reader by its root element.
func parseXML(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	if core.LooksLikeHTML(core.FoldHead([]byte(t.Text[:min(len(t.Text), core.SniffBytes)]))) {
		return htmldoc.Parse(j, t)
	}
	t.Text = withoutXMLDeclaration(t.Text)
	out, err := xmlReader(t.Text)(j, t)
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		return nil, core.Fail(core.ReasonMalformed, fmt.Sprintf("the XML is not well-formed at line %d: %.100s",
			syntax.Line, syntax.Msg), syntax)
	}
	return out, err
}

func xmlReader(text string) func(*core.Job, core.Decoded) (*pipeline.Parsed, error) {
	switch root := xmlRoot(text); {
	case root.Local == "rss",
		root.Local == "feed" && (root.Space == "" || strings.Contains(strings.ToLower(root.Space), "atom")),
		root.Local == "RDF" && textdoc.IsRDFFeed(text):
		return textdoc.ParseFeed
	case root.Local == "opml":
		return textdoc.ParseOPML
	case root.Local == "en-export":
		return htmldoc.ParseEvernote
	case root.Local == "html":
		return htmldoc.Parse
	case root.Local == "document" && strings.Contains(root.Space, ":opendocument:"):
		return office.ParseFlatODF
	case root.Local == "Workbook" && strings.HasSuffix(root.Space, ":office:spreadsheet"):
		return office.ParseSpreadsheetML
	case root.Local == "wordDocument":
		return office.ParseWordML
	case root.Local == "package" && strings.HasSuffix(root.Space, "/xmlPackage"):
		return office.ParseFlatOPC
	}
	return textdoc.ParseAnyXML
}

// withoutXMLDeclaration removes the XML declaration, but keeps its newlines so that line numbers stay valid.
// The text is already decoded, and a decoder that saw the charset's name would decode it again.
func withoutXMLDeclaration(text string) string {
	at := strings.Index(text[:min(len(text), core.SniffBytes)], "<?xml")
	if at < 0 || len(text) <= at+5 || !core.IsSpaceByte(text[at+5]) || strings.Contains(text[:at], "<![CDATA[") {
		return text
	}
	declaration, rest, ok := strings.Cut(text[at:], "?>")
	if !ok {
		return text
	}
	return text[:at] + strings.Repeat("\n", strings.Count(declaration, "\n")) + rest
}

// xmlRoot returns the name of the root element, or the zero name.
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
