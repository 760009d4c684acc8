package textdoc

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// feedEntry is an item of a feed, or the feed's own metadata.
type feedEntry struct {
	title, date, link, language string
	authors, tags               []string
	bodies                      []feedText // summaries, contents, comments
}

// feedText is the value of a field.
type feedText struct {
	Text   string
	isHTML bool
}

func (t feedText) plain() string {
	if t.isHTML {
		return withoutHTMLTags(t.Text)
	}
	return core.Collapse(t.Text)
}

// feedWriter writes a feed's title as a heading, and those of its entries below it.
type feedWriter struct {
	b       *core.Builder
	head    feedEntry
	started bool
}

// maxFeedValues bounds the authors, tags and bodies of an entry that are compared with one another.
const maxFeedValues = 16

// IsRDFFeed reports whether an RDF document is an RSS 1.0 feed.
func IsRDFFeed(text string) bool {
	head := text[:min(len(text), core.SniffBytes)]
	return strings.Contains(head, "purl.org/rss/1.0") && strings.Contains(head, "channel") ||
		strings.Contains(head, "netscape.com/rdf/simple")
}

// ParseFeed reads RSS in its versions, and Atom.
func ParseFeed(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	w, err := j.WalkXMLText(t.Text)
	if err != nil {
		return nil, err
	}
	w.Dec.Strict = false // real feeds have bare ampersands and unclosed tags, which readers tolerate
	f := &feedWriter{b: j.NewBuilder()}
	var entry *feedEntry
	err = w.Each(func(tok xml.Token) error {
		switch e := tok.(type) {
		case xml.StartElement:
			switch {
			case w.Depth == 1 || e.Name.Local == "channel":
				f.head.language = cmp.Or(core.Attr(e, "lang"), f.head.language)
			case entry != nil:
				return entry.read(w, e)
			case e.Name.Local == "item" || e.Name.Local == "entry":
				entry = &feedEntry{}
			case e.Name.Local != "items":
				return f.head.read(w, e)
			}
		case xml.EndElement:
			if done := entry; done != nil && (e.Name.Local == "item" || e.Name.Local == "entry") {
				entry = nil
				return f.entry(done)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out, err := f.done(core.TypeXML, t)
	if err == nil && len(out.Blocks) == 0 {
		return ParseAnyXML(j, t) // another XML format with the same root element
	}
	return out, err
}

// read reads one field of an entry. It leaves the children of grouping elements to the caller's walk.
func (f *feedEntry) read(w *core.XMLWalk, e xml.StartElement) error {
	name := e.Name.Local
	switch name {
	case "group", "comment":
		return nil
	case "image", "textinput", "textInput", "source", "generator", "postmeta":
		return w.Skip()
	case "content":
		if core.Attr(e, "url") != "" { // an image or video, with its description inside
			return nil
		}
	}
	value, err := FeedValue(w, e)
	switch name {
	case "title":
		f.title = cmp.Or(f.title, value.plain())
	case "link":
		if rel := core.Attr(e, "rel"); rel == "" || rel == "alternate" {
			f.link = cmp.Or(f.link, core.Attr(e, "href"), core.Collapse(value.Text))
		}
	case "pubDate", "published", "issued":
		f.date = cmp.Or(value.plain(), f.date)
	case "date", "updated", "modified":
		f.date = cmp.Or(f.date, value.plain())
	case "language":
		f.language = value.plain()
	case "author", "creator", "contributor", "managingEditor":
		f.authors = appendFeedValue(f.authors, core.Collapse(value.Text))
	case "category", "subject", "keywords":
		f.tags = appendFeedValue(
			f.tags,
			cmp.Or(core.Attr(e, "label"), core.Attr(e, "term"), core.Attr(e, "text"), value.plain()),
		)
	case "description", "summary", "subtitle", "tagline", "content", "encoded", "body", "fullitem", "comment_content":
		f.bodies = append(f.bodies, value)
	default:
		if strings.Count(strings.TrimSpace(value.Text), " ") >= 7 { // an extension that holds prose
			f.bodies = append(f.bodies, value)
		}
	}
	if len(f.bodies) > w.Job.Limits.Blocks {
		return core.TextTooLarge(w.Job.Limits)
	}
	return err
}

func appendFeedValue(values []string, v string) []string {
	if v == "" || slices.Contains(values[:min(len(values), maxFeedValues)], v) {
		return values
	}
	return append(values, v)
}

// FeedValue reads the rest of an element as a field value. Feeds contain HTML either escaped or as elements.
// RSS does not declare whether text is HTML, and feed readers assume that it is.
func FeedValue(w *core.XMLWalk, e xml.StartElement) (feedText, error) {
	kind := core.Attr(e, "type")
	inline := strings.Contains(kind, "xhtml") && core.Attr(e, "mode") != "escaped" || e.Name.Local == "body"
	person := e.Name.Local == "author" || e.Name.Local == "contributor"
	isHTML := strings.Contains(kind, "html") || kind == "" && !strings.Contains(strings.ToLower(e.Name.Space), "atom")
	var text strings.Builder
	for level := w.Depth; w.Depth >= level; {
		tok, err := w.Next()
		if err != nil {
			return feedText{}, err
		}
		switch tok := tok.(type) {
		case xml.StartElement:
			if !person {
				isHTML = true
				text.WriteString(feedTag(tok))
			} else if tok.Name.Local != "name" {
				err = w.Skip()
			}
		case xml.EndElement:
			if !person && w.Depth >= level && tok.Name.Local != "br" {
				text.WriteString("</" + tok.Name.Local + ">")
			}
		case xml.CharData:
			if inline {
				tok = []byte(core.EscapedText(tok))
			}
			text.Write(tok)
		}
		if err != nil {
			return feedText{}, err
		}
		if int64(text.Len()) > w.Job.Limits.WholeBytes {
			return feedText{}, core.TextTooLarge(w.Job.Limits)
		}
	}
	return feedDecoded(e, feedText{text.String(), isHTML || inline}), nil
}

// feedDecoded decodes Base64 content, which Atom allows. It drops content that is not text.
func feedDecoded(e xml.StartElement, value feedText) feedText {
	kind := core.Attr(e, "type")
	if core.Attr(e, "mode") != "base64" &&
		(!strings.Contains(kind, "/") || strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "xml")) {
		return value
	}
	data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(value.Text), ""))
	switch {
	case err != nil:
		return value
	case !utf8.Valid(data):
		return feedText{}
	}
	return feedText{string(data), value.isHTML}
}

// feedTag serializes a start tag, with only the attributes that affect the text.
func feedTag(e xml.StartElement) string {
	tag := "<" + e.Name.Local
	for _, name := range []string{"alt", "colspan", "rowspan", "start"} {
		if v := core.Attr(e, name); v != "" {
			tag += " " + name + `="` + html.EscapeString(v) + `"`
		}
	}
	return tag + ">"
}

// withoutHTMLTags returns the text of an HTML snippet on one line. It keeps text that only looks like a tag,
// such as "List<T>".
func withoutHTMLTags(s string) string {
	if !strings.ContainsAny(s, "<&") {
		return core.Collapse(s)
	}
	var text strings.Builder
	for z, hidden := html.NewTokenizer(strings.NewReader(s)), false; ; {
		kind := z.Next()
		raw := string(z.Raw())
		switch tok := z.Token(); {
		case kind == html.ErrorToken:
			return core.Collapse(text.String() + raw)
		case tok.DataAtom == atom.Script || tok.DataAtom == atom.Style:
			hidden = kind == html.StartTagToken
		case hidden || kind == html.CommentToken:
		case kind == html.TextToken:
			text.WriteString(tok.Data)
		case tok.DataAtom == 0:
			text.WriteString(raw)
		case slices.Contains([]atom.Atom{atom.Br, atom.P, atom.Div, atom.Li, atom.Td, atom.Th}, tok.DataAtom):
			text.WriteByte(' ')
		}
	}
}

// start writes the feed's own title and description, on its first call.
func (f *feedWriter) start() error {
	if f.started {
		return nil
	}
	f.started = true
	err := f.write(1, &feedEntry{title: f.head.title, bodies: f.head.bodies})
	f.head.bodies = nil
	return err
}

func (f *feedWriter) entry(e *feedEntry) error {
	if err := f.start(); err != nil {
		return err
	}
	if e.title == "" && len(e.bodies) > 0 { // otherwise it would be in the previous section
		e.title, e.date = cmp.Or(e.date, "Untitled"), ""
	}
	return f.write(2, e)
}

func (f *feedWriter) write(level int, e *feedEntry) error {
	if err := f.b.Heading(level, e.title); err != nil {
		return err
	}
	for _, body := range distinctFeedTexts(e.bodies) {
		if err := f.body(level, body); err != nil {
			return err
		}
	}
	var about []string
	for _, field := range [][2]string{{"Author", strings.Join(e.authors,
		", ")}, {"Date", e.date}, {"Tags", strings.Join(e.tags, ", ")}, {"Link", e.link}} {
		if field[1] != "" {
			about = append(about, field[0]+": "+field[1])
		}
	}
	return f.b.Paragraph(strings.Join(about, "; "))
}

// distinctFeedTexts removes duplicate bodies, and summaries that are a prefix of the content.
func distinctFeedTexts(bodies []feedText) []feedText {
	if len(bodies) < 2 {
		return bodies
	}
	plain := make([]string, min(len(bodies), maxFeedValues))
	for i := range plain {
		plain[i] = strings.Join(strings.Fields(bodies[i].plain()), "")
	}
	var kept []feedText
	for i, body := range bodies {
		repeated := false
		for k := 0; i < len(plain) && k < len(plain) && !repeated; k++ {
			longer := len(plain[k]) > len(plain[i]) || len(plain[k]) == len(plain[i]) && k > i
			repeated = longer && strings.HasPrefix(plain[k], strings.TrimRight(plain[i], "[.…]"))
		}
		if !repeated {
			kept = append(kept, body)
		}
	}
	return kept
}

func (f *feedWriter) body(level int, body feedText) error {
	if body.isHTML && strings.Contains(body.Text, "<") {
		return includeHTML(f.b, body.Text, level)
	}
	if body.isHTML {
		body.Text = html.UnescapeString(body.Text)
	}
	for paragraph := range strings.SplitSeq(strings.ReplaceAll(body.Text, "\r", ""), "\n\n") {
		if err := f.b.Paragraph(core.Collapse(paragraph)); err != nil {
			return err
		}
	}
	return nil
}

// includeHTML adds an HTML fragment, and demotes its headings by the given number of levels.
func includeHTML(b *core.Builder, markup string, demote int) error {
	p, err := b.Job.ParseEmbedded(
		"",
		core.TypeHTML+"; charset=utf-8",
		[]byte("<!doctype html><body>"+core.StripControl(markup)),
	)
	if err != nil {
		return err
	}
	return b.Include(p, demote)
}

func (f *feedWriter) done(mediaType string, t core.Decoded) (*pipeline.Parsed, error) {
	if err := f.start(); err != nil {
		return nil, err
	}
	if err := f.write(1, &feedEntry{bodies: f.head.bodies}); err != nil { // text after the entries
		return nil, err
	}
	out := f.b.DoneText(mediaType, t, f.head.title)
	core.SetMeta(out.Metadata, "author", strings.Join(f.head.authors, ", "))
	core.SetMeta(out.Metadata, "modified", f.head.date)
	core.SetMeta(out.Metadata, "keywords", strings.Join(f.head.tags, ", "))
	core.SetMeta(out.Metadata, "link", f.head.link)
	out.Language = cmp.Or(core.LanguageTag(f.head.language), out.Language)
	return out, nil
}
