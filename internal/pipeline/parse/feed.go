package parse

import (
	"encoding/base64"
	"encoding/xml"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
)

// feedEntry is an item of a feed, or what the feed says of itself.
type feedEntry struct {
	title, date, link, language string
	authors, tags               []string
	bodies                      []feedText // summaries, contents, comments
}

// feedText is the value of a field.
type feedText struct {
	text   string
	isHTML bool
}

func (t feedText) plain() string {
	if t.isHTML {
		return withoutHTMLTags(t.text)
	}
	return collapse(t.text)
}

// feedWriter writes a feed's title as a heading, and those of its entries below it.
type feedWriter struct {
	b       *builder
	head    feedEntry
	started bool
}

// maxFeedValues bounds the authors, tags and bodies of an entry that are compared with one another.
const maxFeedValues = 16

func isRDFFeed(text string) bool {
	head := text[:min(len(text), sniffBytes)]
	return strings.Contains(head, "purl.org/rss/1.0") && strings.Contains(head, "channel") || strings.Contains(head, "netscape.com/rdf/simple")
}

// parseFeed reads RSS in its versions, and Atom.
func (j *job) parseFeed(t decoded) (*pipeline.Parsed, error) {
	w, err := j.walkXMLText(t.text)
	if err != nil {
		return nil, err
	}
	w.dec.Strict = false // readers of feeds forgive bare ampersands and unclosed tags, so feeds have them
	f := &feedWriter{b: j.newBuilder()}
	var entry *feedEntry
	err = w.each(func(tok xml.Token) error {
		switch e := tok.(type) {
		case xml.StartElement:
			switch {
			case w.depth == 1 || e.Name.Local == "channel":
				f.head.language = firstOf(attr(e, "lang"), f.head.language)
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
	out, err := f.done(typeXML, t)
	if err == nil && len(out.Blocks) == 0 {
		return j.parseAnyXML(t) // another vocabulary with the same outermost name
	}
	return out, err
}

// read takes in one field. Of those that only group others it leaves the content to the caller's walk.
func (f *feedEntry) read(w *xmlWalk, e xml.StartElement) error {
	name := e.Name.Local
	switch name {
	case "group", "comment":
		return nil
	case "image", "textinput", "textInput", "source", "generator", "postmeta":
		return w.skip()
	case "content":
		if attr(e, "url") != "" { // a picture or a film, with its description inside
			return nil
		}
	}
	value, err := w.feedValue(e)
	switch name {
	case "title":
		f.title = firstOf(f.title, value.plain())
	case "link":
		if rel := attr(e, "rel"); rel == "" || rel == "alternate" {
			f.link = firstOf(f.link, attr(e, "href"), collapse(value.text))
		}
	case "pubDate", "published", "issued":
		f.date = firstOf(value.plain(), f.date)
	case "date", "updated", "modified":
		f.date = firstOf(f.date, value.plain())
	case "language":
		f.language = value.plain()
	case "author", "creator", "contributor", "managingEditor":
		f.authors = appendFeedValue(f.authors, collapse(value.text))
	case "category", "subject", "keywords":
		f.tags = appendFeedValue(f.tags, firstOf(attr(e, "label"), attr(e, "term"), attr(e, "text"), value.plain()))
	case "description", "summary", "subtitle", "tagline", "content", "encoded", "body", "fullitem", "comment_content":
		f.bodies = append(f.bodies, value)
	default:
		if strings.Count(strings.TrimSpace(value.text), " ") >= 7 { // an extension that holds prose
			f.bodies = append(f.bodies, value)
		}
	}
	if len(f.bodies) > w.job.lim.Blocks {
		return textTooLarge(w.job.lim)
	}
	return err
}

func appendFeedValue(values []string, v string) []string {
	if v == "" || slices.Contains(values[:min(len(values), maxFeedValues)], v) {
		return values
	}
	return append(values, v)
}

// feedValue reads the rest of an element. HTML stands in feeds escaped or as elements; RSS does not say
// whether text is HTML, and readers take it to be.
func (w *xmlWalk) feedValue(e xml.StartElement) (feedText, error) {
	kind := attr(e, "type")
	inline := strings.Contains(kind, "xhtml") && attr(e, "mode") != "escaped" || e.Name.Local == "body"
	person := e.Name.Local == "author" || e.Name.Local == "contributor"
	isHTML := strings.Contains(kind, "html") || kind == "" && !strings.Contains(strings.ToLower(e.Name.Space), "atom")
	var text strings.Builder
	for level := w.depth; w.depth >= level; {
		tok, err := w.next()
		if err != nil {
			return feedText{}, err
		}
		switch tok := tok.(type) {
		case xml.StartElement:
			if !person {
				isHTML = true
				text.WriteString(feedTag(tok))
			} else if tok.Name.Local != "name" {
				err = w.skip()
			}
		case xml.EndElement:
			if !person && w.depth >= level && tok.Name.Local != "br" {
				text.WriteString("</" + tok.Name.Local + ">")
			}
		case xml.CharData:
			if inline {
				tok = []byte(escapedText(tok))
			}
			text.Write(tok)
		}
		if err != nil {
			return feedText{}, err
		}
		if int64(text.Len()) > w.job.lim.WholeBytes {
			return feedText{}, textTooLarge(w.job.lim)
		}
	}
	return feedDecoded(e, feedText{text.String(), isHTML || inline}), nil
}

// feedDecoded undoes base64, in which Atom allows content to be. What is no text then is left out.
func feedDecoded(e xml.StartElement, value feedText) feedText {
	kind := attr(e, "type")
	if attr(e, "mode") != "base64" && (!strings.Contains(kind, "/") || strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "xml")) {
		return value
	}
	data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(value.text), ""))
	switch {
	case err != nil:
		return value
	case !utf8.Valid(data):
		return feedText{}
	}
	return feedText{string(data), value.isHTML}
}

// feedTag writes a tag again, with the attributes that bear on the text.
func feedTag(e xml.StartElement) string {
	tag := "<" + e.Name.Local
	for _, name := range []string{"alt", "colspan", "rowspan", "start"} {
		if v := attr(e, name); v != "" {
			tag += " " + name + `="` + html.EscapeString(v) + `"`
		}
	}
	return tag + ">"
}

// withoutHTMLTags is the text of one line of HTML. What only looks like a tag, as in "List<T>", stays.
func withoutHTMLTags(s string) string {
	if !strings.ContainsAny(s, "<&") {
		return collapse(s)
	}
	var text strings.Builder
	for z, hidden := html.NewTokenizer(strings.NewReader(s)), false; ; {
		kind := z.Next()
		raw := string(z.Raw())
		switch tok := z.Token(); {
		case kind == html.ErrorToken:
			return collapse(text.String() + raw)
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

// start writes what the feed says of itself, once.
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
	if e.title == "" && len(e.bodies) > 0 { // else its text would stand under the title of the one before
		e.title, e.date = firstOf(e.date, "Untitled"), ""
	}
	return f.write(2, e)
}

func (f *feedWriter) write(level int, e *feedEntry) error {
	if err := f.b.heading(level, e.title); err != nil {
		return err
	}
	for _, body := range distinctFeedTexts(e.bodies) {
		if err := f.body(level, body); err != nil {
			return err
		}
	}
	var about []string
	for _, field := range [][2]string{{"Author", strings.Join(e.authors, ", ")}, {"Date", e.date}, {"Tags", strings.Join(e.tags, ", ")}, {"Link", e.link}} {
		if field[1] != "" {
			about = append(about, field[0]+": "+field[1])
		}
	}
	return f.b.paragraph(strings.Join(about, "; "))
}

// distinctFeedTexts leaves out a summary that is the start of the content, and what stands twice.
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
	if body.isHTML && strings.Contains(body.text, "<") {
		return f.b.includeHTML(body.text, level)
	}
	if body.isHTML {
		body.text = html.UnescapeString(body.text)
	}
	for paragraph := range strings.SplitSeq(strings.ReplaceAll(body.text, "\r", ""), "\n\n") {
		if err := f.b.paragraph(collapse(paragraph)); err != nil {
			return err
		}
	}
	return nil
}

// includeHTML adds a piece of HTML, its headings so many levels lower.
func (b *builder) includeHTML(markup string, lower int) error {
	p, err := b.job.parseInside("", typeHTML+"; charset=utf-8", []byte("<!doctype html><body>"+stripControl(markup)))
	if err != nil {
		return err
	}
	return b.include(p, lower)
}

func (f *feedWriter) done(mediaType string, t decoded) (*pipeline.Parsed, error) {
	if err := f.start(); err != nil {
		return nil, err
	}
	if err := f.write(1, &feedEntry{bodies: f.head.bodies}); err != nil { // what stood behind the entries
		return nil, err
	}
	out := f.b.doneText(mediaType, t, f.head.title)
	setMeta(out.Metadata, "author", strings.Join(f.head.authors, ", "))
	setMeta(out.Metadata, "modified", f.head.date)
	setMeta(out.Metadata, "keywords", strings.Join(f.head.tags, ", "))
	setMeta(out.Metadata, "link", f.head.link)
	out.Language = firstOf(languageTag(f.head.language), out.Language)
	return out, nil
}
