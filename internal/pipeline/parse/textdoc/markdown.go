package textdoc

import (
	"cmp"
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	extast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseMarkdown finds the blocks of Markdown in their source. The text is the source, except that
// front matter becomes plain lines, and Base64 data, anchors and the syntax of MDX are removed.
//
// Only goldmark's block parsers run: inline markup stays in the text, so that offsets stay valid, and the
// inline parsers are where hostile input costs quadratic time (unclosed brackets, runs of emphasis). Nesting of
// quotations and lists, which costs lines × depth, is capped before the parser sees it.
func ParseMarkdown(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	var pictures markdownPictures
	if t.Text = withoutEmbeddedData(pictures.mark(j, t.Text)); len(t.Text) > j.Limits.TextBytes {
		return nil, core.TextTooLarge(j.Limits)
	}

	front := frontmatter.Read(t.Text)
	fields := frontMatterText(front)
	body := strings.Repeat(" ", max(0, front.End-len(fields))) + t.Text[front.End:] // keeps the offsets of what follows
	t.Text = pictures.unmark(fields + withoutMarkup(body, j.Extension() == ".mdx"))

	m, err := markdownBlocks(j, t.Text, len(fields))
	if err != nil {
		return nil, err
	}
	out, err := sourceResult(j, t, core.TypeMarkdown, m.blocks)
	if err != nil {
		return nil, err
	}
	addMarkdownLinks(out)
	core.LinkPage(out.Text, out.Blocks, htmlLinks(body))
	pictures.addFigures(j, out)
	addFrontMatter(out, front)
	out.Title = cmp.Or(out.Metadata["title"], m.title)
	out.Language = cmp.Or(
		core.LanguageTag(out.Metadata["lang"]),
		core.LanguageTag(out.Metadata["language"]),
		out.Language,
	)
	return out, nil
}

// markdownBlocks reads src, whose first front bytes are front matter.
func markdownBlocks(j *core.Job, src string, front int) (*markdown, error) {
	if exceedsDepth(src, j.Limits.Depth) {
		return nil, core.TooDeep(j.Limits)
	}
	// The front matter is blanked, not cut, so that offsets stay.
	body := []byte(src)
	for i := range body[:front] {
		if body[i] != '\n' {
			body[i] = ' '
		}
	}
	doc := markdownParser().Parse(text.NewReader(body))
	m := &markdown{src: src}
	if front > 0 {
		m.add(pipeline.BlockParagraph, 0, 0, front-1)
	}
	if err := ast.Walk(doc, m.visit); err != nil {
		return nil, core.Fail(core.ReasonMalformed, "the Markdown could not be parsed", err)
	}
	m.addUncovered(len(src))
	return m, nil
}

// markdownParser makes a parser of blocks and tables.
func markdownParser() parser.Parser {
	return parser.NewParser(
		parser.WithBlockParsers(parser.DefaultBlockParsers()...),
		parser.WithParagraphTransformers(util.Prioritized(extension.NewTableParagraphTransformer(), 200)),
	)
}

// markdown collects the blocks while the tree is walked in source order.
type markdown struct {
	src    string
	blocks []pipeline.Block
	end    int // end of the last block
	title  string
	titled bool // the title comes from a level 1 heading
}

// visit handles the nodes that hold lines of text; containers are only descended into.
func (m *markdown) visit(n ast.Node, entering bool) (ast.WalkStatus, error) {
	if !entering || n.Type() == ast.TypeInline {
		return ast.WalkContinue, nil
	}
	switch n := n.(type) {
	case *ast.Heading:
		start, end := m.span(n)
		if n.Parent().Kind() != ast.KindDocument {
			m.add(leafKind(n), 0, start, end) // a nested heading does not start a section
			break
		}
		if after := nextLine(m.src, end); isSetextLine(after) &&
			!strings.HasPrefix(strings.TrimLeft(m.src[m.lineStart(start):end], " >\t"), "#") {
			end += 1 + len(after)
		}
		m.add(pipeline.BlockHeading, n.Level, start, end)
		if m.title == "" || n.Level == 1 && !m.titled {
			m.title, m.titled = plainMarkdown(linesText(n, m.src)), n.Level == 1
		}
	case *ast.FencedCodeBlock:
		start, end := m.span(n)
		if after := nextLine(m.src, end); isFence(after) && n.Lines().Len() > 0 {
			end += 1 + len(after)
		}
		m.add(pipeline.BlockCode, 0, start, end)
	case *ast.CodeBlock:
		start, end := m.span(n)
		m.add(pipeline.BlockCode, 0, start, end)
	case *extast.Table:
		start, end := m.span(n)
		if after := nextLine(m.src, end); isDelimiterRow(after) {
			end += 1 + len(after) // a table with only a header
		}
		m.add(pipeline.BlockTable, 0, start, end)
		if last := &m.blocks[len(m.blocks)-1]; last.Kind == pipeline.BlockTable {
			last.Header = headerEnd(m.src, *last)
		}
		return ast.WalkSkipChildren, nil
	case *ast.Paragraph, *ast.TextBlock, *ast.HTMLBlock:
		start, end := m.span(n)
		m.add(leafKind(n), 0, start, end)
	}
	return ast.WalkContinue, nil
}

// leafKind returns the block kind of a run of text, which depends on its container.
func leafKind(n ast.Node) pipeline.BlockKind {
	switch p := n.Parent(); {
	case p.Kind() == ast.KindListItem && n.PreviousSibling() == nil:
		return pipeline.BlockListItem
	case p.Kind() == ast.KindBlockquote:
		return pipeline.BlockQuote
	}
	return pipeline.BlockParagraph
}

// span returns the source range of n and its descendants.
func (m *markdown) span(n ast.Node) (start, end int) {
	start, end = len(m.src), 0
	if p := n.Pos(); p >= 0 {
		start, end = min(p, len(m.src)), min(p, len(m.src))
	}
	grow := func(n ast.Node) {
		for i := range n.Lines().Len() {
			seg := n.Lines().At(i)
			start, end = min(start, seg.Start), max(end, seg.Stop)
		}
	}
	grow(n)
	for c := n.FirstChild(); c != nil; c = c.NextSibling() {
		if c.Type() != ast.TypeBlock {
			continue
		}
		grow(c)
		for cc := c.FirstChild(); cc != nil; cc = cc.NextSibling() {
			if cc.Type() == ast.TypeBlock {
				grow(cc)
			}
		}
	}
	if end > start && end <= len(m.src) && m.src[end-1] == '\n' {
		end--
	}
	return start, max(start, end)
}

// add appends a block, extended to whole lines so that it includes its markers. Any text between it and the
// previous block becomes a paragraph, so that blocks cover the whole source.
func (m *markdown) add(kind pipeline.BlockKind, level, start, end int) {
	start = max(m.lineStart(start), m.end)
	if i := strings.IndexByte(m.src[min(end, len(m.src)):], '\n'); i >= 0 {
		end += i
	} else {
		end = len(m.src)
	}
	m.addUncovered(start)
	if end <= m.end {
		return // the previous block already covers this line
	}
	before := len(m.blocks)
	m.blocks = appendBlock(m.blocks, kind, m.src, start, end)
	if len(m.blocks) > before {
		m.blocks[before].Level = level
	}
	m.end = end
}

// addUncovered adds a paragraph for source that no node covers, such as thematic breaks and empty list items.
func (m *markdown) addUncovered(upTo int) {
	if upTo > m.end {
		m.blocks = appendBlock(m.blocks, pipeline.BlockParagraph, m.src, m.end, upTo)
		m.end = upTo
	}
}

func (m *markdown) lineStart(pos int) int { return strings.LastIndexByte(m.src[:pos], '\n') + 1 }

// nextLine is the line after the one that ends at pos, "" at the end of text.
func nextLine(src string, pos int) string {
	if pos >= len(src) || src[pos] != '\n' {
		return ""
	}
	line, _, _ := strings.Cut(src[pos+1:], "\n")
	return line
}

func isSetextLine(line string) bool {
	line = strings.Trim(line, " >\t\r")
	return line != "" && (strings.Trim(line, "=") == "" || strings.Trim(line, "-") == "")
}

func isFence(line string) bool {
	line = strings.Trim(line, " >\t\r")
	return len(line) >= 3 && (strings.Trim(line, "`") == "" || strings.Trim(line, "~") == "")
}

func isDelimiterRow(line string) bool {
	return strings.Contains(line, "-") && strings.Trim(line, " >\t\r|:-") == ""
}

// linesText joins the lines of a node.
func linesText(n ast.Node, src string) string {
	var b strings.Builder
	for i := range n.Lines().Len() {
		seg := n.Lines().At(i)
		b.WriteString(src[seg.Start:seg.Stop])
	}
	return b.String()
}

// plainMarkdown drops the commonest inline markup from a heading.
func plainMarkdown(s string) string {
	s = strings.NewReplacer("**", "", "__", "", "`", "", "*", "").Replace(s)
	if open, rest, ok := strings.Cut(s, "["); ok {
		if label, after, ok := strings.Cut(rest, "]("); ok {
			if _, tail, ok := strings.Cut(after, ")"); ok {
				s = open + label + tail
			}
		}
	}
	return core.Collapse(s)
}

// exceedsDepth reports whether any line is nested deeper than limit. Each ">" and list marker counts as one
// level, and so does every two columns of indentation before a marker.
func exceedsDepth(src string, limit int) bool {
	for _, line := range Lines(src) {
		depth, indent := 0, 0
		for i := 0; i < len(line); {
			switch n := markerLen(line[i:]); {
			case line[i] == ' ':
				indent++
				i++
			case line[i] == '\t':
				indent += 4
				i++
			case n > 0:
				depth++
				if depth+indent/2 > limit {
					return true
				}
				i += n
			default:
				i = len(line)
			}
		}
	}
	return false
}

// markerLen is the length of the container marker s starts with, 0 if none.
func markerLen(s string) int {
	n := 1
	switch c := s[0]; {
	case c == '>':
		return 1
	case c == '-' || c == '*' || c == '+':
	case c >= '0' && c <= '9':
		n = len(s) - len(strings.TrimLeft(s, "0123456789"))
		if n > 9 || n == len(s) || s[n] != '.' && s[n] != ')' {
			return 0
		}
		n++
	default:
		return 0
	}
	if n == len(s) || s[n] == ' ' || s[n] == '\t' {
		return n
	}
	return 0
}
