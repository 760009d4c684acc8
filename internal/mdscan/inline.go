package mdscan

import (
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// Kind is a kind of inline syntax.
type Kind int

// The kinds.
const (
	CodeSpan Kind = iota
	Link          // or an image
	Autolink      // a URL in angle brackets
)

// Inline is a code span or a link.
type Inline struct {
	Kind       Kind
	Start, End int    // in the line, with all delimiters
	Label      string // of a link, as Markdown
	URL        string // without escapes
}

// maxBrackets bounds the time for a line, because goldmark may read to its end for each bracket.
const maxBrackets = 256

var (
	inlinesKey = parser.NewContextKey()
	spanParser = newLineParser(parser.NewCodeSpanParser())
	lineParser = newLineParser(parser.NewCodeSpanParser(), parser.NewLinkParser(), parser.NewAutoLinkParser())
)

func newLineParser(inlines ...parser.InlineParser) parser.Parser {
	p := parser.NewParser(parser.WithBlockParsers(util.Prioritized(parser.NewParagraphParser(), 0)))
	for i, inline := range inlines {
		p.AddOptions(parser.WithInlineParsers(util.Prioritized(recorder{inline}, i)))
	}
	return p
}

// Inlines returns the code spans and links of a line, in the order in which they end.
func Inlines(line string) (found []Inline) {
	if !strings.ContainsAny(line, "`<") && !strings.Contains(line, "](") {
		return nil
	}

	p := lineParser
	if strings.Count(line, "[")+strings.Count(line, "<") > maxBrackets {
		p = spanParser
	}

	// goldmark starts no paragraph in an indented line.
	indent := len(indentOf(line))
	source := strings.Repeat("x", indent) + line[indent:]

	context := parser.NewContext()
	context.Set(inlinesKey, &found)
	p.Parse(text.NewReader([]byte(source)), parser.WithContext(context))
	return found
}

// recorder notes what a parser has read, because goldmark's tree does not say where a node ends.
type recorder struct{ parser.InlineParser }

// Parse implements [parser.InlineParser].
func (r recorder) Parse(parent ast.Node, reader text.Reader, context parser.Context) ast.Node {
	_, from := reader.Position()
	node := r.InlineParser.Parse(parent, reader, context)
	_, to := reader.Position()

	in := Inline{Start: from.Start, End: to.Start}
	setLink := func(opening string, destination []byte) { // a link is parsed at its closing bracket
		in.Kind, in.Start = Link, node.Pos()
		in.Label = strings.TrimPrefix(string(reader.Source()[in.Start:from.Start]), opening)
		in.URL = string(util.ResolveEntityNames(util.UnescapePunctuations(destination)))
	}

	switch n := node.(type) {
	case *ast.CodeSpan:
		in.Kind = CodeSpan
	case *ast.Link:
		setLink("[", n.Destination)
	case *ast.Image:
		setLink("![", n.Destination)
	case *ast.AutoLink:
		in.Kind, in.URL = Autolink, string(n.URL(reader.Source()))
	default:
		return node
	}

	if found, ok := context.Get(inlinesKey).(*[]Inline); ok {
		*found = append(*found, in)
	}
	return node
}
