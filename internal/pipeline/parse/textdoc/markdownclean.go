package textdoc

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// embeddedMark stands for a removed data URL. Decoded text has no NUL.
	embeddedMark = "\x00"
	// minEmbedded is the shortest Base64 payload that is removed. Shorter ones are examples.
	minEmbedded = 64
	// maxCodeWithData is the size of the largest fenced block that keeps its payloads, so that it can be copied.
	maxCodeWithData = 4 << 10
	codeSpan        = "`[^`\n]*`"
	jsxAttrs        = `(?:\s(?:[^<>"'{}]|"[^"]*"|'[^']*'|\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\})*)?`
)

var (
	embeddedPicture = lazyregexp.New(
		`!\[([^\]\n]*)\]\(<?\x00[^)\n]*\)|(?m:^\[[^\]\n]+\]: *<?\x00.*)|<img\b[^<>]*\x00[^<>]*>|!\[\]\[[^\]\n]*\]`,
	)
	anchorTag = lazyregexp.New(
		codeSpan + `|<a\s[^<>]*>|</a>|<span id="[^"<>]*"></span>|(?m: \{#[\w:.-]+\}[ \r]*$)`,
	)
	mdxSyntax = lazyregexp.New(codeSpan + `|\{/\*[^*]*\*/\}|</?(?:[A-Z][\w.]*|div|span)` + jsxAttrs + `/?>`)
	mdxLabel  = lazyregexp.New(`\s(?:title|label|caption|description|summary|alt)="([^"]*)"`)
	mdxModule = lazyregexp.New(`^(import .*(['"];?|\{)|export (const|let|var|function|default|\{).*)\s*$`)
)

// withoutEmbeddedData removes Base64 data URLs. An embedded image is replaced by its alt text.
func withoutEmbeddedData(src string) string {
	if !strings.Contains(src, ";base64,") {
		return src
	}

	var out strings.Builder
	start, end := 0, 0
	for part, block := range mdscan.Parts(src) {
		if block != nil && len(part) <= maxCodeWithData && strings.Contains(part, ";base64,") {
			out.WriteString(removeDataURLs(src[start:end]) + part)
			start = end + len(part)
		}
		end += len(part)
	}
	return out.String() + removeDataURLs(src[start:])
}

func removeDataURLs(src string) string {
	const marker, alphabet = ";base64,", "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
	var out strings.Builder
	kept := 0
	for at := 0; ; {
		n := strings.Index(src[at:], marker)
		if n < 0 {
			break
		}
		from, payload := max(at, at+n-100), at+n+len(marker)
		scheme := strings.LastIndex(src[from:payload], "data:")
		if at = len(src) - len(strings.TrimLeft(src[payload:], alphabet)); scheme >= 0 && at-payload >= minEmbedded {
			out.WriteString(src[kept:from+scheme] + embeddedMark)
			kept = at
		}
	}
	if kept == 0 {
		return src
	}
	out.WriteString(src[kept:])
	return strings.ReplaceAll(embeddedPicture.ReplaceAllString(out.String(), "$1"), embeddedMark, "data:…")
}

// withoutMarkup removes anchors and, from MDX, modules, comments and the tags of components. Code stays as it is.
func withoutMarkup(src string, mdx bool) string {
	if !mdx && !strings.Contains(src, "<a ") && !strings.Contains(src, "<span id=") && !strings.Contains(src, " {#") {
		return src
	}
	var out, prose strings.Builder
	flush := func() {
		out.WriteString(cleanProse(prose.String(), mdx))
		prose.Reset()
	}
	fence, module := "", false
	indented := indentedCode{mayStart: true}
	for line := range strings.Lines(src) {
		start := strings.TrimLeft(line, " \t>")
		isIndentedCode := fence == "" && !mdx && indented.has(line) // MDX has none
		switch {
		case fence != "":
			out.WriteString(line)
			if strings.HasPrefix(start, fence) && isFence(strings.TrimSpace(line)) {
				fence = ""
			}
		case strings.HasPrefix(start, "```") && !strings.Contains(strings.TrimLeft(start, "`"), "`"),
			strings.HasPrefix(start, "~~~"):
			flush()
			out.WriteString(line)
			fence = start[:len(start)-len(strings.TrimLeft(start, start[:1]))]
		case isIndentedCode:
			flush()
			out.WriteString(line)
		case module || mdx && mdxModule.MatchString(line):
			module = core.HasText(line) // it ends at a blank line
		default:
			prose.WriteString(line)
		}
	}
	flush()
	return out.String()
}

// containerStart matches a line whose indented continuation is no code: a list item, a definition, a footnote, an HTML
// element, or an admonition or tab of MkDocs.
var containerStart = lazyregexp.New(`^ *(?:(?:[-*+:]|\d+[.)]|!!!|\?\?\?\+?|===)\s|<|\[\^)`)

// indentedCode recognizes the code blocks without fences, outside containers.
type indentedCode struct{ mayStart, inContainer bool }

// has reports whether the next line is code.
func (c *indentedCode) has(line string) bool {
	switch {
	case !core.HasText(line):
		c.mayStart = true
	case strings.HasPrefix(line, "    "), strings.HasPrefix(line, "\t"):
		return c.mayStart && !c.inContainer
	default:
		continues := c.inContainer && (!c.mayStart || line[0] == ' ')
		c.inContainer = continues || containerStart.MatchString(line)
		c.mayStart = false
	}
	return false
}

func cleanProse(text string, mdx bool) string {
	text = anchorTag.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '`' {
			return match
		}
		return ""
	})
	if !mdx {
		return text
	}
	return mdxSyntax.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '`' {
			return match
		}
		labels := ""
		for _, attribute := range mdxLabel.FindAllStringSubmatch(match, -1) {
			labels += attribute[1] + " "
		}
		return labels
	})
}
