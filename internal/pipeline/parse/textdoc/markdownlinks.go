package textdoc

import (
	"cmp"
	"strings"

	"github.com/yuin/goldmark/util"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// These expressions take linear time, which goldmark's inline parsers do not.
var (
	linkDefinition = lazyregexp.New(
		`(?m)^[ >]*\[([^\[\]^][^\[\]]*)\]:\s*(<[^<>\n]*>|\S+)(?:[ \t]+["'(].*)?[ \t\r]*$`,
	)
	// markdownLink has the groups text, destination and label. Code and escapes match without them.
	markdownLink = lazyregexp.New(codeSpan + `|\\.|!?\[([^\[\]]+)\]` +
		`(?:\(\s*(<[^<>\n]*>|(?:[^\s()]|\([^\s()]*\))+)(?:\s+"[^"]*"|\s+'[^']*')?\s*\)|\[([^\[\]]*)\])?`)
	// htmlLink has the groups href, with its quotes, and text.
	htmlLink = lazyregexp.New(`<a\s(?:[^<>]*\s)?href=("[^"<>]*"|'[^'<>]*')[^<>]*>([^<]+)</a>`)
)

// addMarkdownLinks finds the inline and reference links in a document's blocks. Their addresses are in its text, but
// may be relative, or defined in another chunk.
func addMarkdownLinks(doc *pipeline.Parsed) {
	definitions := linkDefinitions(doc)

	for i, b := range doc.Blocks {
		text := doc.Text[b.Start:b.End]
		if b.Kind == pipeline.BlockCode || !strings.Contains(text, "]") {
			continue
		}

		for _, match := range markdownLink.FindAllStringSubmatchIndex(text, pipeline.MaxLinks) {
			group := func(n int) string { return text[max(0, match[2*n]):max(0, match[2*n+1])] }
			startsLine := match[0] == 0 || text[match[0]-1] == '\n'
			isDefinition := startsLine && strings.HasPrefix(text[max(0, match[3]):], "]:")
			if text[match[0]] != '[' || isDefinition {
				continue
			}

			core.AttachLinks(doc.Blocks[i:i+1], pipeline.Link{
				Start: b.Start + match[2],
				End:   b.Start + match[3],
				URL:   cmp.Or(destinationURL(group(2)), definitions[linkLabel(cmp.Or(group(3), group(1)))]),
			})
		}
	}
}

// linkDefinitions returns the URLs of a document's link reference definitions by label.
func linkDefinitions(doc *pipeline.Parsed) map[string]string {
	urls := map[string]string{}
	for _, b := range doc.Blocks {
		text := doc.Text[b.Start:b.End]
		if b.Kind == pipeline.BlockCode || !strings.Contains(text, "]:") {
			continue
		}

		for _, match := range linkDefinition.FindAllStringSubmatch(text, pipeline.MaxLinks-len(urls)) {
			label := linkLabel(match[1])
			urls[label] = cmp.Or(urls[label], destinationURL(match[2]))
		}
	}
	return urls
}

func linkLabel(text string) string { return strings.ToLower(core.Collapse(text)) }

func destinationURL(destination string) string {
	return string(util.ResolveEntityNames(util.UnescapePunctuations([]byte(strings.Trim(destination, "<>")))))
}

// htmlLinks returns Markdown with the links of its <a> tags, which [withoutMarkup] removes.
func htmlLinks(src string) core.LinkedText {
	if !strings.Contains(src, "href=") {
		return core.LinkedText{}
	}

	var text core.Line
	copied := 0
	for _, match := range htmlLink.FindAllStringSubmatchIndex(src, pipeline.MaxLinks) {
		text.WriteString(src[copied:match[0]])
		text.AddLinked(src[match[4]:match[5]], core.RunStyle{}, destinationURL(src[match[2]+1:match[3]-1]))
		copied = match[1]
	}
	text.WriteString(src[copied:])
	return text.Linked()
}
