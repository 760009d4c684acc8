package htmldoc

import (
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// htmlWalk converts a DOM tree into blocks. Inline text accumulates until a block element begins or ends.
type htmlWalk struct {
	b      *core.Builder // if nil, all text accumulates in inline, as for a heading or cell
	inline core.Line
	style  core.RunStyle
	href   string   // of the open link
	item   bool     // the next flush is the first text of a list item
	number string   // pending marker of that item, after those of items that begin with it
	list   htmlList // the innermost open list
	quote  int      // nesting depth of block quotes
	level  int      // of the last heading element
	inNav  bool

	figures *pageFigures // nil if the page has no pictures of its own
}

// blocks walks the children of n; nesting is bounded by parseDOM.
func (w *htmlWalk) blocks(n *html.Node) error {
	if err := w.children(n); err != nil {
		return err
	}
	return w.flush()
}

func (w *htmlWalk) children(n *html.Node) error {
	for c := n.FirstChild; c != nil; c = c.NextSibling {
		var err error
		switch c.Type {
		case html.TextNode:
			w.write(c.Data)
		case html.ElementNode:
			err = w.element(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// write appends inline text, preceded by the pending list marker, if any.
func (w *htmlWalk) write(text string) {
	if w.number != "" && strings.TrimSpace(text) != "" {
		w.inline.WriteString(w.number)
		w.number = ""
	}
	w.inline.AddLinked(text, w.style, w.href)
}

func (w *htmlWalk) space() { w.inline.Add(" ", core.RunStyle{}) }

// element handles one element by its role.
func (w *htmlWalk) element(n *html.Node) error {
	defer func(outer core.RunStyle) { w.style = outer }(w.style)
	w.style = runStyle(n, w.style)
	switch {
	case isDropped(n):
		w.space()
		return nil
	case !IsBlockElement(n.DataAtom):
		return w.inlineElement(n)
	}
	if err := w.flush(); err != nil {
		return err
	}
	if done, err := w.addWholeBlock(n); done || err != nil {
		w.figures.visitInside(n)
		return err
	}
	switch n.DataAtom {
	case atom.Blockquote:
		w.quote++
		defer func() { w.quote-- }()
	case atom.Nav:
		defer func(outer bool) { w.inNav = outer }(w.inNav)
		w.inNav = true
	case atom.Ol, atom.Ul, atom.Menu, atom.Dir:
		defer func(outer htmlList) { w.list = outer }(w.list)
		w.list = htmlListOf(n, w.inNav)
	case atom.Li, atom.Dt:
		defer func() { w.item, w.number = false, "" }()
		w.item = true
		if n.DataAtom == atom.Li {
			w.number += w.list.nextMarker(n)
		}
	}
	return w.blocks(n)
}

func (w *htmlWalk) inlineElement(n *html.Node) error {
	switch {
	case n.DataAtom == atom.Br:
		w.inline.Add(lineBreak, core.RunStyle{})
	case n.DataAtom == atom.A:
		defer func(outer string) { w.href = outer }(w.href)
		w.href = hrefOf(n)
	case n.DataAtom == atom.Img:
		w.figures.visit(n)
	case n.DataAtom == atom.Input, n.DataAtom == atom.Select:
		w.write(" " + enteredValue(n) + " ")
		return nil
	case n.DataAtom == atom.Button, n.Namespace == "svg" && n.Data == "text":
		w.space()
		defer w.space()
	}
	return w.children(n)
}

// addWholeBlock adds a heading, defined term, code block or data table as one block, and reports whether n was one.
func (w *htmlWalk) addWholeBlock(n *html.Node) (bool, error) {
	if w.b == nil {
		return false, nil
	}
	switch n.DataAtom {
	case atom.H1, atom.H2, atom.H3, atom.H4, atom.H5, atom.H6:
		text := textOf(n)
		if text != "" {
			text, w.item, w.number = w.number+text, false, ""
		}
		w.level = int(n.Data[1] - '0')
		defer w.b.LinkText(w.b.Text.Len(), linkedTextOf(n, w.href))
		return true, addHeading(w.b, w.level, text, headingAnchor(n))
	case atom.Dt:
		return w.addDefinition(n)
	case atom.Pre, atom.Listing, atom.Xmp, atom.Textarea:
		if err := w.flushMarker(); err != nil {
			return true, err
		}
		return true, w.b.Add(pipeline.BlockCode, 0, codeOf(n))
	case atom.Table:
		if t, ok := dataTable(n); ok {
			if err := w.flushMarker(); err != nil {
				return true, err
			}
			defer w.b.LinkTable(w.b.Text.Len(), linkedRows(n))
			return true, addTable(w.b, t)
		}
	}
	return false, nil
}

// flushMarker adds the pending list marker as a block of its own, for an item that begins with code or a table.
func (w *htmlWalk) flushMarker() error {
	number := w.number
	w.item, w.number = false, ""
	return w.b.Add(pipeline.BlockListItem, 0, number)
}

// lineBreak stands for <br> until white space has been collapsed.
const lineBreak = "\x00"

// flush makes a block of the inline text gathered so far.
func (w *htmlWalk) flush() error {
	if w.b == nil {
		w.space()
		return nil
	}
	defer w.figures.place()
	if w.inline.Len() == 0 {
		return nil
	}
	defer w.b.LinkText(w.b.Text.Len(), w.inline.Linked())
	text := core.Collapse(visibleText(w.inline.String()))
	w.inline.Reset()
	if strings.Contains(text, lineBreak) {
		parts := strings.Split(text, lineBreak)
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
		text = strings.TrimSpace(strings.Join(parts, "\n"))
	}
	if strings.Trim(text, " \n\u200C") == "" { // newsletters pad their previews with non-joiners
		return nil
	}
	kind := pipeline.BlockParagraph
	switch {
	case w.item:
		kind, w.item = pipeline.BlockListItem, false
	case w.quote > 0:
		kind = pipeline.BlockQuote
	}
	return w.b.Add(kind, 0, text)
}

// textOf is all text below n, on one line.
func textOf(n *html.Node) string {
	return core.Collapse(visibleText(strings.ReplaceAll(linkedTextOf(n, "").Text, lineBreak, " ")))
}

// visibleText removes soft hyphens and zero-width characters, which would split words for search.
func visibleText(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\u00AD' || r == '\u200B' || r == '\uFEFF' || r == '\u034F' {
			return -1
		}
		return r
	}, s)
}

// firstText returns the text of the first child of n without leading dashes, or "" if that is not a text node.
func firstText(n *html.Node) string {
	if n.FirstChild == nil || n.FirstChild.Type != html.TextNode {
		return ""
	}
	return strings.TrimLeft(n.FirstChild.Data, "−–")
}

// enteredValue returns the value of a form field.
func enteredValue(n *html.Node) string {
	if n.DataAtom == atom.Select {
		for c := range n.Descendants() {
			if c.DataAtom == atom.Option && hasAttribute(c, "selected") {
				return firstText(c)
			}
		}
		return ""
	}
	switch strings.ToLower(attribute(n, "type")) {
	case "", "text", "number", "date", "time", "email", "tel", "url":
		return attribute(n, "value")
	case "checkbox", "radio":
		if hasAttribute(n, "checked") && !hasAttribute(n, "class") { // styled ones switch tabs and menus
			return "[x]"
		}
	}
	return ""
}

// codeOf returns the text of a preformatted element. Some pages use a block element for each line instead of
// newlines.
func codeOf(n *html.Node) string {
	var b strings.Builder
	newLine := false // a newline is pending before the next text
	var walk func(*html.Node)
	walk = func(n *html.Node) {
		for c := range n.ChildNodes() {
			switch {
			case isDropped(c):
				continue
			case c.DataAtom == atom.Br:
				b.WriteByte('\n')
			case c.Type == html.ElementNode && IsBlockElement(c.DataAtom):
				newLine = b.Len() > 0 && !strings.HasSuffix(b.String(), "\n")
			case c.Type == html.TextNode:
				if newLine {
					b.WriteByte('\n')
					newLine = false
				}
				b.WriteString(c.Data)
			}
			walk(c)
		}
	}
	walk(n)
	return b.String()
}

// isDropped reports whether n is an element whose content is hidden or is not readable text.
func isDropped(n *html.Node) bool {
	if n.Type != html.ElementNode {
		return false
	}
	switch n.DataAtom {
	case atom.Head,
		atom.Title,
		atom.Desc,
		atom.Script,
		atom.Style,
		atom.Iframe,
		atom.Embed,
		atom.Canvas,
		atom.Audio,
		atom.Video,
		atom.Noframes,
		atom.Noembed,
		atom.Datalist,
		atom.Annotation,
		atom.AnnotationXml:
		return true
	case atom.Template:
		return !hasAttribute(n, "shadowrootmode") && !hasAttribute(n, "shadowmode")
	case atom.Noscript, atom.Object:
		return !hasMoreText(n, maxNoticeBytes)
	case atom.Button:
		return !isDisclosureButton(n)
	case atom.Html, atom.Body:
		return false // hidden until a script has run
	}
	if n.Namespace == "svg" && n.Data == "metadata" {
		return true
	}
	hidden := hasAttribute(n, "hidden") && attribute(n, "hidden") != "until-found" || styleOf(n, "display") == "none"
	return hidden && !isCollapsed(n)
}

// maxNoticeBytes is the maximum length of a notice that asks to enable scripts or plug-ins. Longer text in
// <noscript> or <object> is fallback content.
const maxNoticeBytes = 300

func hasMoreText(n *html.Node, limit int) bool {
	for c := range n.Descendants() {
		if c.Type == html.TextNode && c.Parent.DataAtom != atom.Style && c.Parent.DataAtom != atom.Script {
			limit -= len(strings.TrimSpace(c.Data))
			if limit < 0 {
				return true
			}
		}
	}
	return false
}

// isDisclosureButton reports whether a button is the title of a collapsible section, such as a question in a FAQ.
func isDisclosureButton(n *html.Node) bool {
	switch n.Parent.DataAtom {
	case atom.H1, atom.H2, atom.H3, atom.H4, atom.H5, atom.H6, atom.Dt, atom.Th:
		return !hasAttribute(n, "aria-label")
	}
	class := attribute(n, "class")
	return attribute(n, "role") == "tab" || strings.Contains(class, "accordion") ||
		strings.Contains(class, "collapsible") ||
		hasAttribute(n, "aria-expanded") && strings.HasSuffix(strings.TrimSpace(firstText(n)), "?")
}

// isCollapsed reports whether n is hidden only until its tab or title is clicked.
func isCollapsed(n *html.Node) bool {
	if role := attribute(n, "role"); role == "tabpanel" || role == "region" {
		return true
	}
	class := strings.ToLower(attribute(n, "class"))
	markers := []string{"accordion", "collaps", "tab-pane", "tab-content", "tabcontent", "answer", "expand", "spoiler"}
	return slices.ContainsFunc(markers, func(marker string) bool { return strings.Contains(class, marker) })
}

// IsBlockElement reports whether an element begins a new line.
func IsBlockElement(a atom.Atom) bool {
	switch a {
	case atom.Address,
		atom.Article,
		atom.Aside,
		atom.Blockquote,
		atom.Body,
		atom.Caption,
		atom.Center,
		atom.Dd,
		atom.Details,
		atom.Dialog,
		atom.Dir,
		atom.Div,
		atom.Dl,
		atom.Dt,
		atom.Fieldset,
		atom.Figcaption,
		atom.Figure,
		atom.Footer,
		atom.Form,
		atom.H1,
		atom.H2,
		atom.H3,
		atom.H4,
		atom.H5,
		atom.H6,
		atom.Header,
		atom.Hgroup,
		atom.Hr,
		atom.Html,
		atom.Legend,
		atom.Li,
		atom.Listing,
		atom.Main,
		atom.Menu,
		atom.Nav,
		atom.Ol,
		atom.Option,
		atom.P,
		atom.Pre,
		atom.Search,
		atom.Section,
		atom.Summary,
		atom.Table,
		atom.Tbody,
		atom.Td,
		atom.Textarea,
		atom.Tfoot,
		atom.Th,
		atom.Thead,
		atom.Tr,
		atom.Ul,
		atom.Xmp:
		return true
	}
	return false
}
