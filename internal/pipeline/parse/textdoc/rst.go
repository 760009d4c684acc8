package textdoc

import (
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
)

// rstReader reads reStructuredText.
type rstReader struct {
	*markupReader
	styles []string // heading adornments, whose order of first use gives their levels
}

func newRSTReader(m *markupReader) *rstReader {
	marked := lazyregexp.New("``([^`]+)``|:[a-z][a-z:]*:`([^`]+)`") // literals and roles
	m.inline = func(s string) string {
		if !strings.Contains(s, "`") {
			return s
		}
		return marked.ReplaceAllString(s, "$1$2")
	}
	return &rstReader{markupReader: m}
}

func (r *rstReader) read(line string) {
	if r.open.Len() == 0 && line != "" && r.title(line) {
		return
	}
	trimmed, indent := strings.TrimSpace(line), markupIndent(line)
	directive, isDirective := strings.CutPrefix(trimmed, ".. ")
	name, _, _ := strings.Cut(directive, "::")
	item, isItem := markupItem(line, "-+*")
	switch {
	case isDirective && slices.Contains([]string{"code", "code-block", "sourcecode", "parsed-literal", "testcode", "doctest"}, strings.TrimSpace(name)):
		r.flush()
		options := r.while(
			func(l string) bool { return markupIndent(l) > indent && strings.HasPrefix(strings.TrimSpace(l), ":") },
		)
		if _, caption, ok := strings.Cut(options, ":caption:"); ok {
			caption, _, _ = strings.Cut(caption, "\n")
			r.text(caption)
		}
		r.literal(indent)
		return
	case r.open.Len() == 0 && strings.HasPrefix(trimmed, ">>> "):
		r.code(line + "\n" + r.while(func(l string) bool { return l != "" }))
		return
	case isDirective && strings.HasPrefix(directive, "_") && strings.HasSuffix(directive, ":"): // a link target
		r.flush()
		return
	case r.open.Len() == 0 && len(line) > 3 && isRSTAdornment(line): // a transition
		return
	case isItem && (r.open.Len() == 0 || r.kind == pipeline.BlockListItem):
		r.item(item)
		indent += len(trimmed) - len(strings.TrimSpace(item))
	case trimmed != "::":
		r.text(line)
	}
	if !isDirective && strings.HasSuffix(line, "::") && r.peek(0) == "" {
		r.literal(indent)
	}
}

// literal adds the following lines that are indented more than indent as code.
func (r *rstReader) literal(indent int) {
	r.code(r.while(func(l string) bool { return l == "" || markupIndent(l) > indent }))
}

// title reads a heading, if line begins one.
func (r *rstReader) title(line string) bool {
	var style, text string
	switch next := r.peek(0); {
	case isRSTAdornment(line) && next != "" && r.peek(1) == line:
		style, text = line[:1]+line[:1], r.next()
	case markupIndent(line) == 0 && isRSTAdornment(next) && (len(next) > 3 || len(next) >= utf8.RuneCountInString(line)):
		style, text = next[:1], line
	default:
		return false
	}
	r.next()
	if !slices.Contains(r.styles, style) {
		r.styles = append(r.styles, style)
	}
	r.heading(slices.Index(r.styles, style)+1, text)
	return true
}

func isRSTAdornment(line string) bool {
	return line != "" && leadingRunLength(line) == len(line) &&
		strings.ContainsAny(line[:1], "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~")
}
