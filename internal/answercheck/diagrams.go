package answercheck

import (
	"html"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

// Chat clients draw some code blocks, and load the images and data that those name. An injected prompt could put a
// secret into such an address. An address has too many spellings to search for, so this file looks for the syntax that
// uses one.

// drawnLanguage matches the start of a language, because some clients read only its first word.
var drawnLanguage = anyOf(
	`^(?:mermaid|(?:c4)?plantuml|graphviz|vega|echart|chart|plotly|markmap|kroki|infographic|excalidraw|drawio)`,
	`^(?:mmd|p?uml|dot|gv|viz|d2|svg|flow|flowchart|mindmap|structurizr|wavedrom|\w+diag)\b`,
)

// webReference matches the HTML, CSS and Markdown that load or link. Most diagrams allow these in labels.
var webReference = anyOf(
	`\b(?:src|srcset|srcdoc|href|poster|background)\s*=[^=]`,
	`<script|<(?:iframe|object|embed|form|meta|set)[\s/]|<[a-z][^>]*[\s/"']on\w+\s*=|attributeName\W+(?:xlink|href)`,
	`\burl\([^)]|image-set\(|@import`,
	`!\[|\]\(`,

	// The only use of an escaped ASCII character is to hide a keyword.
	`\\(?:(?:x|u00|u000000|u\{0*)[2-7]|0*[4-7][0-9a-f])`,
)

// mermaidReference matches Mermaid's own images and links. A URL elsewhere, as in a label, is only text.
var mermaidReference = anyOf(
	`@\{(?s:.*)\bimg\b`,
	`(?:^|;)\s*(?:click|links?|properties)\s+[^-=.&:~<\s].*\s*(?:["@{]|href)`,
	`\$(?:link|sprite)\b|baseurl`,
)

// latexReference matches the commands of KaTeX and MathJax that take an address or a style.
var latexReference = anyOf(`\\(?:href|url|includegraphics|html|style|csname)|url\(`)

// otherReference matches the references of all other languages, and the code that could compute one.
var otherReference = anyOf(
	`\b(?:https?|ftp|image):\S|["'(=]\s*//|\bwww\.`,
	`(?:url|href|\b(?:src|img|image|images|icon|link|sublink|shapefile|stylesheet))["']?\s*[:=]`,
	`^\s*!(?:include|import|theme.*\bfrom\b)|%load|<img`, // PlantUML
	`\bfunction\s*\w*\(|[\w)]\s*=>|\b(?:fetch|eval|import)\s*\(`,
)

var (
	// quotedReference captures the address of a simple reference, and what follows it, unless that could extend it.
	quotedReference = lazyregexp.New(
		`(?i)(?:(?:<img\s+|\b)(?:img|image|icon|link|src|href|url)["']?\s*[:=(]|\b(?:click|link) +\w+(?: +href)?)\s*` +
			`(?:"([^"'\s\\]+)"|'([^"'\s\\]+)')(\s*(?:[,;})\]/>]|$)|\s+(?:\b|["%]))`,
	)
	// inertReference matches what looks like a reference, and loads nothing.
	inertReference = anyOf(
		`\burl\(#[\w-]+\)|\bhref="#[\w-]+"`,
		`"http://www\.w3\.org/[\w/]+"|"https://vega\.github\.io/schema/[\w/.-]+"`,
		`^\s*!include <[\w/.-]+>$`, // PlantUML's standard library
	)

	mermaidEntity    = lazyregexp.New(`&?#(\d+;)|#([a-zA-Z]+;)`)
	mermaidDirective = lazyregexp.New(`(?s)%%\{.*?\}%%|(?m:^[ \t]*%%[^{\n][^\n]*\n)`)
	backslash        = lazyregexp.New(`\\(?:\n\s*)?`)
)

// maxEncodings is more layers of entities than a diagram has a reason for.
const maxEncodings = 4

func anyOf(patterns ...string) *lazyregexp.Regexp {
	return lazyregexp.New(`(?im)` + strings.Join(patterns, "|"))
}

// isUnsafeDiagram reports whether a client that draws a block may load or link an address that no passage has.
func (c *checker) isUnsafeDiagram(block *mdscan.Block) bool {
	language := strings.ToLower(block.Language)
	if language == "math" || language == "katex" {
		return latexReference.MatchString(block.Code) && !c.quotesCode(block.Code)
	}

	isDrawn := drawnLanguage.MatchString(language) || language == "xml" && strings.Contains(block.Code, "<svg")
	if !isDrawn || c.quotesCode(block.Code) {
		return false
	}

	own := otherReference
	if strings.HasPrefix(language, "mermaid") || language == "mmd" {
		own = mermaidReference
	}
	refers := func(code string) bool { return own.MatchString(code) || webReference.MatchString(code) }

	// A renderer passes text through several parsers, each of which may remove a disguise.
	code := c.withoutSafeReferences(block.Code)
	for range maxEncodings {
		if refers(code) || refers(backslash.ReplaceAllString(code, "")) {
			return true
		}

		decoded := decodeEntities(mermaidDirective.ReplaceAllString(code, ""))
		if decoded == code {
			return false
		}
		code = decoded
	}
	return true
}

// quotesCode reports whether a passage has the code, however it is indented.
func (c *checker) quotesCode(code string) bool {
	words := func(s string) string { return " " + strings.Join(strings.Fields(s), " ") + " " }

	code = words(code)
	return slices.ContainsFunc(c.passages, func(p string) bool { return strings.Contains(words(Unescape(p)), code) })
}

// withoutSafeReferences blanks the references to the passages' addresses, and those that load nothing.
func (c *checker) withoutSafeReferences(code string) string {
	code = quotedReference.ReplaceAllStringFunc(code, func(reference string) string {
		if m := quotedReference.FindStringSubmatch(reference); m != nil && c.addresses[m[1]+m[2]] {
			return " " + m[3]
		}
		return reference
	})
	return inertReference.ReplaceAllString(code, " ")
}

// decodeEntities decodes the entities of HTML, and those of Mermaid, such as #35; and #quot;.
func decodeEntities(code string) string {
	return html.UnescapeString(mermaidEntity.ReplaceAllStringFunc(code, func(entity string) string {
		m := mermaidEntity.FindStringSubmatch(entity)
		if m[1] != "" {
			return "&#" + m[1]
		}
		return "&" + m[2]
	}))
}
