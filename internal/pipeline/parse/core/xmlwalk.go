package core

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
)

// WalkXMLText starts a walk over a decoded document. It expands the declared entities that are plain text.
// Nested and external entities are left unexpanded.
func (j *Job) WalkXMLText(text string) (*XMLWalk, error) {
	w := j.NewXMLWalk(strings.NewReader(text))
	w.Dec.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	head := text[:min(len(text), SniffBytes)]
	if !strings.Contains(head, "<!ENTITY") {
		return w, nil
	}
	entities := map[string]string{}
	for _, m := range lazyregexp.New(`<!ENTITY\s+([^\s%]+)\s+(?:"([^"]*)"|'([^']*)'|SYSTEM|PUBLIC)`).FindAllStringSubmatch(head, -1) {
		entities[m[1]] = cmp.Or(xmlEntityText(m[2]+m[3]), "&"+m[1]+";")
	}
	size := 0
	for piece := range strings.SplitSeq(text, "&") {
		name, _, _ := strings.Cut(piece, ";")
		size += len(entities[name])
		if size > j.Limits.TextBytes {
			return nil, TextTooLarge(j.Limits)
		}
	}
	for name, value := range xml.HTMLEntity {
		entities[name] = cmp.Or(entities[name], value)
	}
	w.Dec.Entity = entities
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

// EscapedText escapes character data for use in XML or HTML.
func EscapedText(data xml.CharData) string {
	return strings.ReplaceAll(
		strings.ReplaceAll(strings.ReplaceAll(string(data), "&", "&amp;"), "<", "&lt;"),
		"]]>",
		"]]&gt;",
	)
}

// XMLWalk reads XML tokens, limits their nesting, and checks for cancellation. It knows the named entities of
// HTML. encoding/xml does not expand a document's own entities, so entity expansion attacks have no effect.
type XMLWalk struct {
	Job   *Job
	Dec   *xml.Decoder
	Depth int
	count int
}

// NewXMLWalk starts a walk over r.
func (j *Job) NewXMLWalk(r io.Reader) *XMLWalk {
	dec := xml.NewDecoder(r)
	dec.Entity = xml.HTMLEntity
	dec.CharsetReader = func(label string, in io.Reader) (io.Reader, error) {
		name := CanonicalCharset(label)
		if name == "" || name == CharsetUTF8 || len(name) > 6 && name[:6] == "utf-16" {
			return in, nil // decoded already, or mislabelled
		}
		return EncodingOf(name).NewDecoder().Reader(in), nil
	}
	return &XMLWalk{Job: j, Dec: dec}
}

// Next returns the next token, or io.EOF.
func (w *XMLWalk) Next() (xml.Token, error) {
	w.count++
	if w.count%4096 == 0 {
		if err := w.Job.CheckContext(); err != nil {
			return nil, err
		}
	}
	tok, err := w.Dec.Token()
	if err != nil {
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		if _, ok := errors.AsType[*pipeline.Error](err); ok {
			return nil, err // an error of the underlying reader
		}
		return nil, Fail(ReasonMalformed, "the XML is not well-formed", err)
	}
	switch tok.(type) {
	case xml.StartElement:
		w.Depth++
		if w.Depth > w.Job.Limits.Depth {
			return nil, TooDeep(w.Job.Limits)
		}
	case xml.EndElement:
		w.Depth--
	}
	return tok, nil
}

// Skip skips the rest of the current element.
func (w *XMLWalk) Skip() error {
	for level := w.Depth - 1; w.Depth > level; {
		if _, err := w.Next(); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
	return nil
}

// Each calls f for every token until the end of the document.
func (w *XMLWalk) Each(f func(xml.Token) error) error {
	for {
		tok, err := w.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := f(tok); err != nil {
			return err
		}
	}
}

// EachToken walks one entry of an archive.
func (a *Archive) EachToken(name string, f func(*XMLWalk, xml.Token) error) error {
	rc, err := a.Open(name)
	if err != nil {
		return err
	}
	w := a.Job.NewXMLWalk(rc)
	err = w.Each(func(t xml.Token) error { return f(w, t) })
	return errors.Join(err, rc.Close())
}

// EachElement calls f for the start of each element of an entry. It may read the rest of the element.
func (a *Archive) EachElement(name string, f func(*XMLWalk, xml.StartElement) error) error {
	return a.EachToken(name, func(w *XMLWalk, t xml.Token) error {
		if e, ok := t.(xml.StartElement); ok {
			return f(w, e)
		}
		return nil
	})
}

// Attr returns the value of the attribute with that local name, in any namespace.
func Attr(e xml.StartElement, local string) string {
	for _, a := range e.Attr {
		if a.Name.Local == local {
			return a.Value
		}
	}
	return ""
}
