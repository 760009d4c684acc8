package htmldoc

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/pagerules"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Parse extracts a page without its site's navigation, or the parts that its media type selects.
func Parse(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	selected, err := selectionOf(j)
	if err != nil {
		return nil, err
	}
	if selected.mainContent && pagerules.HasRepeated(j.In.MediaType) {
		page, err := j.ReadAll()
		if err != nil {
			return nil, err
		}
		t.Text = pagerules.DropRepeated(j.In.MediaType, page, t.Text)
	}
	b := j.NewBuilder()
	b.Anchors = make(map[int]string)
	b.Pictures = &core.Pictures{}
	head, err := styledPage(b, t.Text, selected, nil)
	if err != nil {
		return nil, err
	}
	out := b.DoneText(core.TypeHTML, t, "")
	if len(b.Anchors) > 0 {
		out.Anchors = b.Anchors
	}
	if head.noMatch {
		out.Warnings = append(out.Warnings, warnNoMatch)
	}
	if head.needsScripts {
		out.Warnings = append(out.Warnings, warnNeedsScripts)
		if len(out.Blocks) == 1 && len(out.Text) <= maxPlaceholder && placeholder.MatchString(out.Text) {
			out.Text, out.Blocks = "", nil
		}
	}
	if len(out.Blocks) == len(b.Blocks) {
		b.Pictures.AddFigures(out, j.Limits)
	}
	head.Describe(out)
	return out, nil
}

// Page adds the text of an HTML page to b. With mainContent, it omits the site's navigation, unless the page
// has nothing else.
func Page(b *core.Builder, src string, mainContent bool) (Head, error) {
	return styledPage(b, src, selection{mainContent: mainContent}, nil)
}

func styledPage(b *core.Builder, src string, selected selection, styles classStyles) (Head, error) {
	doc, err := parseDOM(b.Job, src)
	if err != nil {
		return Head{}, err
	}
	styles.apply(doc)
	head, before := readHead(doc), len(b.Blocks)
	figures := findImages(b, doc, selected)
	pruned := selected.apply(doc, &head)
	if err := (&htmlWalk{b: b, figures: figures}).blocks(doc); err != nil {
		return Head{}, err
	}
	if pruned && len(b.Blocks) == before {
		selected.mainContent = false
		return styledPage(b, src, selected, styles)
	}
	resolveLinks(b.Blocks[before:], head.base)
	head.needsScripts = b.Job.Depth == 0 && needsScripts(doc, b.Text.String())
	return head, nil
}

// FromXHTML rewrites self-closing tags and CDATA sections as HTML. An HTML parser treats <script/> and <title/>
// as start tags that swallow the rest of the page, and CDATA as a comment. The rewrite applies to all pages,
// because files do not reliably declare XHTML, and HTML authors do not intend either effect.
func FromXHTML(src string) string {
	if !strings.Contains(src, "/>") && !strings.Contains(src, "<![CDATA[") {
		return src
	}
	var out strings.Builder
	out.Grow(len(src))
	z := html.NewTokenizer(strings.NewReader(src))
	z.AllowCDATA(true)
	for at := 0; ; {
		token := z.Next()
		if token == html.ErrorToken {
			return out.String() + src[at:]
		}
		raw := src[at : at+len(z.Raw())]
		at += len(raw)
		switch {
		case token == html.SelfClosingTagToken:
			z.NextIsNotRawText()
			if name, _ := z.TagName(); !isVoidElement(atom.Lookup(name)) {
				raw = strings.TrimSuffix(raw, "/>") + "></" + string(name) + ">"
			}
		case token == html.StartTagToken:
			if name, _ := z.TagName(); atom.Lookup(name) == atom.Noscript {
				z.NextIsNotRawText()
			}
		case token == html.TextToken && strings.HasPrefix(raw, "<![CDATA[") && strings.HasSuffix(raw, "]]>"):
			raw = html.EscapeString(raw[len("<![CDATA[") : len(raw)-len("]]>")])
		}
		out.WriteString(raw)
	}
}

// isVoidElement reports whether an element has no end tag, or an end tag that would end the page.
func isVoidElement(a atom.Atom) bool {
	switch a {
	case atom.Area, atom.Base, atom.Br, atom.Col, atom.Embed, atom.Hr, atom.Img, atom.Input, atom.Link, atom.Meta,
		atom.Param, atom.Source, atom.Track, atom.Wbr, atom.Html, atom.Body:
		return true
	}
	return false
}

// parseDOM parses HTML and checks its nesting.
func parseDOM(j *core.Job, src string) (*html.Node, error) {
	doc, err := html.ParseWithOptions(strings.NewReader(FromXHTML(src)), html.ParseOptionEnableScripting(false))
	if err != nil {
		// With input from memory, the parser's only error is its own nesting limit.
		return nil, core.Fail(core.ReasonTooDeep, "the page is nested too deeply", err)
	}
	if isDeeperThan(doc, j.Limits.Depth+2) { // the document node and <html> do not count
		return nil, core.TooDeep(j.Limits)
	}
	return doc, j.CheckContext()
}

// isDeeperThan reports whether a node lies more than the given number of levels below n. It descends no further
// than that.
func isDeeperThan(n *html.Node, levels int) bool {
	for c := n.FirstChild; c != nil; c = c.NextSibling {
		if levels <= 0 || isDeeperThan(c, levels-1) {
			return true
		}
	}
	return false
}

// Head holds the metadata of a page, and the conditions to warn about.
type Head struct {
	title, lang  string
	base         string // the URL of <base>
	meta         map[string]string
	needsScripts bool
	noMatch      bool // the include selector matched nothing
}

// Describe copies the page's title, language and metadata into out.
func (h Head) Describe(out *pipeline.Parsed) {
	out.Metadata = h.meta
	out.Title = cmp.Or(h.title, h.meta["title"])
	out.Language = cmp.Or(core.LanguageTag(h.lang), out.Language)
}

// readHead reads <title>, <meta> and the language of the page.
func readHead(doc *html.Node) Head {
	h := Head{meta: map[string]string{}}
	for n := range doc.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		switch n.DataAtom {
		case atom.Html:
			h.lang = cmp.Or(attribute(n, "lang"), attribute(n, "xml:lang"))
		case atom.Title:
			if h.title == "" && n.Namespace == "" && n.FirstChild != nil {
				h.title = core.Collapse(core.StripControl(n.FirstChild.Data))
			}
		case atom.Base:
			h.base = cmp.Or(h.base, hrefOf(n))
		case atom.Meta:
			name := strings.ToLower(cmp.Or(attribute(n, "name"), attribute(n, "property")))
			if key := metaKey(name); key != "" {
				core.SetMeta(h.meta, key, attribute(n, "content"))
			}
		case atom.Body:
			return h
		}
	}
	return h
}

func metaKey(name string) string {
	switch name {
	case "author", "description", "keywords":
		return name
	case "og:title":
		return "title"
	case "article:published_time", "date", "dc.date":
		return "created"
	case "article:modified_time":
		return "modified"
	}
	return ""
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func hasAttribute(n *html.Node, name string) bool {
	return slices.ContainsFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
}
