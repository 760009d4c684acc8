package slackbot

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	gfm "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// toMrkdwn converts an answer. Slack could render Markdown itself, but only mrkdwn has a documented way to rule out
// mentions.
func toMrkdwn(markdown string) string {
	c := converter{source: []byte(markdown)}
	parser := goldmark.New(goldmark.WithExtensions(extension.Table, extension.Linkify)).Parser()
	return strings.TrimSpace(c.blocks(parser.Parse(text.NewReader(c.source)), "\n\n"))
}

type converter struct {
	source  []byte
	isPlain bool // inline text gets neither markup nor escapes, because its container escapes it
}

func mapChildren(parent ast.Node, convert func(ast.Node) string) (out []string) {
	for child := parent.FirstChild(); child != nil; child = child.NextSibling() {
		out = append(out, convert(child))
	}
	return out
}

func (c converter) blocks(parent ast.Node, separator string) string {
	return strings.Join(mapChildren(parent, c.block), separator)
}

func (c converter) block(node ast.Node) string {
	switch n := node.(type) {
	case *ast.Heading:
		return "*" + escape(c.plain(n)) + "*"
	case *ast.FencedCodeBlock, *ast.CodeBlock, *ast.HTMLBlock:
		return codeBlock(string(n.Lines().Value(c.source)))
	case *ast.Blockquote:
		return "> " + strings.ReplaceAll(c.blocks(n, "\n"), "\n", "\n> ")
	case *ast.List:
		return c.list(n)
	case *gfm.Table:
		return c.table(n)
	}
	return c.inlines(node)
}

func codeBlock(code string) string {
	return fence + "\n" + escape(strings.TrimRight(code, "\n")) + "\n" + fence
}

func (c converter) list(list *ast.List) string {
	var indent string
	for parent := list.Parent(); parent != nil; parent = parent.Parent() {
		if parent.Kind() == ast.KindList {
			indent += "    "
		}
	}

	items := mapChildren(list, func(item ast.Node) string { return c.blocks(item, "\n") })
	for i, item := range items {
		marker := "• "
		if list.IsOrdered() {
			marker = fmt.Sprintf("%d. ", list.Start+i)
		}
		items[i] = indent + marker + item
	}
	return strings.Join(items, "\n")
}

// table aligns the columns in a code block, since mrkdwn has no tables.
func (c converter) table(table *gfm.Table) string {
	rows := mapChildren(table, func(row ast.Node) string { return strings.Join(mapChildren(row, c.plain), "\t") })

	var aligned strings.Builder
	columns := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	_, _ = columns.Write([]byte(strings.Join(rows, "\n"))) // a Builder never fails
	_ = columns.Flush()
	return codeBlock(aligned.String())
}

func (c converter) plain(parent ast.Node) string {
	return converter{source: c.source, isPlain: true}.inlines(parent)
}

func (c converter) inlines(parent ast.Node) string {
	return strings.Join(mapChildren(parent, c.inline), "")
}

func (c converter) inline(node ast.Node) string {
	switch n := node.(type) {
	case *ast.Text:
		value := n.Value(c.source)
		if !n.IsRaw() {
			value = resolveEscapes(value)
		}
		if n.SoftLineBreak() || n.HardLineBreak() {
			return c.literal(string(value)) + "\n"
		}
		return c.literal(string(value))
	case *ast.RawHTML:
		return c.literal(string(n.Segments.Value(c.source)))
	case *ast.CodeSpan:
		return c.styled(n, "`")
	case *ast.Emphasis:
		if n.Level == 1 {
			return c.styled(n, "_")
		}
		return c.styled(n, "*")
	case *ast.Link:
		return c.link(string(resolveEscapes(n.Destination)), c.plain(n))
	case *ast.AutoLink:
		return c.link(string(n.URL(c.source)), string(n.Label(c.source)))
	}
	return c.inlines(node)
}

func resolveEscapes(markdown []byte) []byte {
	return util.UnescapePunctuations(util.ResolveEntityNames(util.ResolveNumericReferences(markdown)))
}

func (c converter) literal(s string) string {
	if c.isPlain {
		return s
	}
	return escape(s)
}

func (c converter) styled(n ast.Node, marker string) string {
	if c.isPlain {
		return c.inlines(n)
	}
	return marker + c.inlines(n) + marker
}

func (c converter) link(address, label string) string {
	switch target := linkTarget(address); {
	case target == "" || c.isPlain && label == address:
		return c.literal(label)
	case c.isPlain:
		return label + " (" + address + ")"
	default:
		return "<" + target + "|" + escape(label) + ">"
	}
}
