package mdscan

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

const (
	// codeIndent is the indentation that makes code of a line, and keeps it from being a fence.
	codeIndent = 4
	// maxIndent and maxContextBytes bound the work for one block.
	maxIndent       = 24
	maxContextBytes = 8 << 10
)

var (
	openingFence = regexp.MustCompile(
		`^((?:[ \t]*(?:>|(?:[-*+]|\d{1,3}[.)])[ \t])){0,8}[ \t]*)` + "(?:(`{3,})([^`]*)|(~{3,})((?s).*))$",
	)
	// afterClosingFence allows citations, which LLMs sometimes put there.
	afterClosingFence = regexp.MustCompile(`^(?: *\[[\d, ]+\])*\s*$`)
	language          = regexp.MustCompile(`^[\w+#-]{0,20}`)
	listMarker        = regexp.MustCompile(`[^ \t>]`)
)

// blockParser knows no HTML, which an answer shows as text.
var blockParser = parser.NewParser(parser.WithBlockParsers(
	util.Prioritized(parser.NewThematicBreakParser(), 0),
	util.Prioritized(parser.NewListParser(), 1),
	util.Prioritized(parser.NewListItemParser(), 2),
	util.Prioritized(parser.NewCodeBlockParser(), 3),
	util.Prioritized(parser.NewATXHeadingParser(), 4),
	util.Prioritized(parser.NewFencedCodeBlockParser(), 5),
	util.Prioritized(parser.NewBlockquoteParser(), 6),
	util.Prioritized(parser.NewParagraphParser(), 7),
))

// Block is a code block.
type Block struct {
	Code     string // without the indentation and the markers of what contains the block
	Language string
	Prefix   string // the indentation and the markers before the opening fence

	Len      int  // of its source
	Closed   bool // something has ended it, other than the end of the text
	Indented bool // it has no fences
}

// BlockAt returns the code block at the start of markdown, or nil. before is the text that precedes it.
func BlockAt(before, markdown string) *Block {
	if b := fenced(markdown); b != nil {
		return b
	}
	return indented(before, markdown)
}

func fenced(markdown string) *Block {
	first := firstLine(markdown)
	if !strings.Contains(first, "```") && !strings.Contains(first, "~~~") {
		return nil
	}
	m := openingFence.FindStringSubmatch(first)
	if m == nil {
		return nil
	}

	b := &Block{Prefix: m[1], Language: language.FindString(strings.TrimSpace(m[3] + m[5])), Len: len(first)}
	fence, quotes := m[2]+m[4], strings.Count(b.Prefix, ">")
	indent, _ := unquote(continuation(b.Prefix), quotes)

	var lines []string
	for source := range strings.Lines(markdown[b.Len:]) {
		line, isInside := unquote(source, quotes)
		if !isInside {
			b.Closed = true
			break
		}
		b.Len += len(source)

		rest, isFence := strings.CutPrefix(strings.TrimLeft(line, " \t"), fence)
		rest = strings.TrimLeft(rest, fence[:1])
		if isFence && width(indentOf(line)) < width(indent)+codeIndent && afterClosingFence.MatchString(rest) {
			b.Closed = true
			if !isBlank(rest) {
				b.Len -= len(rest)
			}
			break
		}
		lines = append(lines, line)
	}

	b.Code = dedent(lines, indent)
	return b
}

// continuation returns the prefix of the lines that stay within the containers that prefix opens.
func continuation(prefix string) string { return listMarker.ReplaceAllString(prefix, " ") }

// unquote removes the markers of depth block quotes, and reports whether the line has them.
func unquote(line string, depth int) (rest string, ok bool) {
	for range depth {
		if line, ok = strings.CutPrefix(strings.TrimLeft(line, " \t"), ">"); !ok {
			return "", false
		}
	}
	return line, true
}

// dedent joins lines, without the part of indent that all of them have.
func dedent(lines []string, indent string) string {
	for _, line := range lines {
		for !isBlank(line) && !strings.HasPrefix(line, indent) {
			indent = indent[:len(indent)-1]
		}
	}

	var code strings.Builder
	for _, line := range lines {
		code.WriteString(line[min(len(indent), len(indentOf(line))):])
	}
	return code.String()
}

func indented(before, markdown string) *Block {
	first := firstLine(markdown)
	startsLine := before == "" || strings.HasSuffix(before, "\n")
	if !startsLine || isBlank(first) || width(indentOf(first)) < codeIndent {
		return nil
	}

	node := lastBlock(Context(before) + first)
	if node.Kind() != ast.KindCodeBlock {
		return nil
	}
	b := &Block{Indented: true}
	for ; node != nil; node = node.Parent() {
		if item, ok := node.(*ast.ListItem); ok {
			b.Prefix += strings.Repeat(" ", item.Offset)
		}
	}

	var code strings.Builder
	read := 0
	for line := range strings.Lines(markdown) {
		read += len(line)
		at, padding := util.IndentPosition([]byte(line), 0, len(b.Prefix)+codeIndent)
		if at < 0 && !isBlank(line) {
			b.Closed = true
			break
		}

		if at < 0 {
			code.WriteString("\n")
		} else {
			code.WriteString(strings.Repeat(" ", padding) + line[at:])
		}
		if !isBlank(line) { // blank lines at the end are not part of the block
			b.Code, b.Len = code.String(), read
		}
	}

	if b.Len == 0 { // the code begins after a marker
		return nil
	}
	return b
}

// Context returns the end of markdown that decides how the next line is nested: from its last line without indentation.
func Context(markdown string) string {
	markdown = markdown[max(0, len(markdown)-maxContextBytes):]
	for end := len(markdown); end > 0; {
		start := strings.LastIndexByte(markdown[:end-1], '\n') + 1
		line := markdown[start:end]

		if indentOf(line) == "" && !isBlank(line) {
			if strings.HasPrefix(line, "```") || strings.HasPrefix(line, "~~~") { // it has closed a block
				return markdown[end:]
			}
			return markdown[start:]
		}
		end = start
	}
	return markdown
}

// lastBlock returns the innermost block at the end of markdown.
func lastBlock(markdown string) ast.Node {
	node := blockParser.Parse(text.NewReader([]byte(markdown)))
	for node.HasChildren() && node.LastChild().Type() == ast.TypeBlock {
		node = node.LastChild()
	}
	return node
}

// Markdown returns the block with fences, to follow the text before. It is code even to a parser that nests lists
// differently: each line has the whole prefix, and no line can close the fence.
func (b *Block) Markdown(before string) string {
	fence := "```"
	for line := range strings.Lines(b.Code) {
		line = strings.TrimLeft(line, " \t>")
		if run := len(line) - len(strings.TrimLeft(line, "`")); run >= len(fence) {
			fence = strings.Repeat("`", run+1)
		}
	}

	var markers string
	for _, marker := range strings.Fields(strings.ReplaceAll(b.Prefix, ">", "> ")) {
		markers += marker + " "
	}
	indent := min(width(indentOf(b.Prefix)), maxIndent)

	var out strings.Builder
	if before != "" && !strings.HasSuffix(before, "\n") {
		out.WriteString("\n")
	}
	mayContinueParagraph := indent >= codeIndent || markers != ""
	if mayContinueParagraph && before != "" && !strings.HasSuffix(before, "\n\n") {
		out.WriteString("\n")
	}

	// A fence that is indented more than its list allows would be shown as part of the code.
	context := Context(before) + out.String()
	prefix := strings.Repeat(" ", indent) + markers
	for ; indent >= codeIndent && lastBlock(context+prefix+"```\n").Kind() != ast.KindFencedCodeBlock; indent-- {
		prefix = prefix[1:]
	}

	out.WriteString(prefix + fence + b.Language + "\n")
	prefix = continuation(prefix)
	for line := range strings.Lines(b.Code) {
		if line == "\n" {
			out.WriteString(strings.TrimRight(prefix, " ") + line)
		} else {
			out.WriteString(prefix + strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	return out.String() + prefix + fence + "\n"
}
